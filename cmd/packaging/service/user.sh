if ! getent passwd seqd >/dev/null; then
  useradd --system --user-group --home-dir /var/lib/seqd --no-create-home --shell /usr/sbin/nologin seqd
fi
