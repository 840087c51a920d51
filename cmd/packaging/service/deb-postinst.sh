case "$1" in configure|abort-upgrade|abort-deconfigure|abort-remove) ;; *) exit 0;; esac
deb-systemd-helper unmask seqd.service >/dev/null || true
if deb-systemd-helper --quiet was-enabled seqd.service; then
  deb-systemd-helper enable seqd.service >/dev/null || true
else
  deb-systemd-helper update-state seqd.service >/dev/null || true
fi
if [ -d /run/systemd/system ]; then
  systemctl --system daemon-reload >/dev/null || true
  if [ -n "$2" ]; then action=restart; else action=start; fi
  deb-systemd-invoke $action seqd.service >/dev/null || true
fi
if [ "$1" = configure ] && [ -z "$2" ]; then first_install; fi
