if [ "$1" = remove ] && [ -d /run/systemd/system ]; then
  systemctl --system daemon-reload >/dev/null || true
fi
if [ "$1" = remove ] && [ -x /usr/bin/deb-systemd-helper ]; then
  deb-systemd-helper mask seqd.service >/dev/null || true
fi
if [ "$1" = purge ]; then
  # dpkg then removes /etc/seqd, unless it holds other files, such as certificates.
  rm -f /etc/seqd/seqd.yaml /etc/seqd/seqd.yaml.dpkg-*
  if [ -x /usr/bin/deb-systemd-helper ]; then
    deb-systemd-helper purge seqd.service >/dev/null || true
    deb-systemd-helper unmask seqd.service >/dev/null || true
  fi
  # Losing the sequence positions would cause duplicate values, so even a purge keeps the data
  # directory and the user who owns it.
  if ! rmdir /var/lib/seqd 2>/dev/null && [ -d /var/lib/seqd ]; then
    echo "The data in /var/lib/seqd was kept. To delete it, run: sudo rm -r /var/lib/seqd; sudo userdel seqd" >&2
  fi
fi
