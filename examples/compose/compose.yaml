# A three-node seqd cluster on one machine, for development and failover tests. See docs/testing.md.
#
#   docker compose up -d
#   docker compose exec seqd1 seqd init
#   psql 'postgresql://postgres:secret@127.0.0.1:5433,127.0.0.1:5434,127.0.0.1:5435/ids?target_session_attrs=read-write'
#   docker compose kill seqd1
#   docker compose start seqd1
#   docker compose down --volumes
#
# The nodes wait, and are not healthy, until seqd init has created the cluster. Run it only once, by hand. A service
# that ran it would create a new cluster after a loss of the volumes, which repeats IDs. To restore a backup instead,
# see docs/containers.md#restoring.

name: seqd

x-node: &node
  image: localhost/seqd
  depends_on:
    certificates: {condition: service_completed_successfully}
  restart: unless-stopped
  stop_grace_period: 30s

# All nodes get the same settings, so seqd init can run on any one of them.
x-environment: &environment
  # The superuser's password takes effect only in seqd init. Set your own if other machines can reach the ports.
  SEQD_PASSWORD: ${SEQD_PASSWORD:-secret}
  SEQD_DATABASE: ids
  SEQD_CLUSTER_LISTEN: 0.0.0.0:5533
  SEQD_CLUSTER_CERT: /etc/seqd/seqd-tls/cluster/seqd1.pem
  SEQD_CLUSTER_KEY: /etc/seqd/seqd-tls/cluster/seqd1.key
  SEQD_CLUSTER_CA: /etc/seqd/seqd-tls/cluster/ca.pem
  SEQD_JOIN: seqd1:5533,seqd2:5533,seqd3:5533

services:
  # Creates a CA and one certificate that all three nodes use on the cluster port, and then exits.
  certificates:
    image: localhost/seqd
    command: [cert, --cluster-node, "seqd1,seqd2,seqd3"]
    volumes: ["certificates:/var/lib/seqd"]
    healthcheck: {disable: true}

  seqd1:
    <<: *node
    environment: {<<: *environment, SEQD_NODE_ID: one, SEQD_CLUSTER_ADVERTISE: "seqd1:5533"}
    ports: ["127.0.0.1:5433:5433"]
    volumes: ["data1:/var/lib/seqd", "certificates:/etc/seqd:ro"]

  seqd2:
    <<: *node
    environment: {<<: *environment, SEQD_NODE_ID: two, SEQD_CLUSTER_ADVERTISE: "seqd2:5533"}
    ports: ["127.0.0.1:5434:5433"]
    volumes: ["data2:/var/lib/seqd", "certificates:/etc/seqd:ro"]

  seqd3:
    <<: *node
    environment: {<<: *environment, SEQD_NODE_ID: three, SEQD_CLUSTER_ADVERTISE: "seqd3:5533"}
    ports: ["127.0.0.1:5435:5433"]
    volumes: ["data3:/var/lib/seqd", "certificates:/etc/seqd:ro"]

volumes:
  certificates:
  data1:
  data2:
  data3:
