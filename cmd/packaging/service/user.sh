getent group seqd >/dev/null || groupadd --system seqd
if ! getent passwd seqd >/dev/null; then
  useradd --system --gid seqd --home-dir /var/lib/seqd --no-create-home --shell /usr/sbin/nologin seqd
fi
