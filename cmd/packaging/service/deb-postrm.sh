if [ "$1" = remove ] && [ -d /run/systemd/system ]; then
  systemctl --system daemon-reload >/dev/null || true
fi
if [ "$1" = remove ] && [ -x /usr/bin/deb-systemd-helper ]; then
  deb-systemd-helper mask seqd.service >/dev/null || true
fi
if [ "$1" = purge ]; then
  if [ -x /usr/bin/deb-systemd-helper ]; then
    deb-systemd-helper purge seqd.service >/dev/null || true
    deb-systemd-helper unmask seqd.service >/dev/null || true
  fi
  # Positions of sequences that are lost come again as values that are given twice. So the data
  # stays, and with it its user, until somebody says otherwise.
  if ! rmdir /var/lib/seqd 2>/dev/null && [ -d /var/lib/seqd ]; then
    echo "The data in /var/lib/seqd stays. To delete it, too: rm -r /var/lib/seqd; userdel seqd" >&2
  fi
fi
