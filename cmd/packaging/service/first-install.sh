# A purge keeps the data, so even a first installation can find a cluster.
first_install() {
  [ ! -e /var/lib/seqd/identity.json ] || return 0
  echo "The seqd service waits until it has joined a cluster, or until you restore or create one."
  echo "A single server needs no settings. For several nodes or an archive, first complete /etc/seqd/seqd.yaml."
  echo "Only for a new cluster, run on one machine: sudo seqd init"
}
