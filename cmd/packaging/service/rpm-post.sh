if [ -d /run/systemd/system ]; then systemctl daemon-reload || true; fi
if [ "$1" = 1 ] && [ -x /usr/bin/systemctl ]; then systemctl --no-reload preset seqd.service || true; fi
if [ "$1" = 1 ]; then first_install; fi
