# Creates the two TLS secrets for seqd.yaml with cert-manager. The client port and the cluster port use
# separate CAs, because any certificate from the cluster's CA gives full control of the cluster.
#
# The CAs keep their keys at a renewal, because nodes and clients would not trust a certificate signed by a new key.

apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: seqd-authorities
spec:
  selfSigned: {}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: seqd-nodes-authority
spec:
  isCA: true
  commonName: seqd nodes
  secretName: seqd-nodes-authority
  duration: 87600h
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  issuerRef: {name: seqd-authorities}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: seqd-nodes
spec:
  ca: {secretName: seqd-nodes-authority}
---
# Nodes load the cluster certificate at startup and on pg_reload_conf(). It is valid for five years and renewed after
# three, which leaves two years to restart or reload the nodes.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: seqd-nodes
spec:
  secretName: seqd-nodes
  dnsNames: ["*.seqd-nodes", localhost]
  ipAddresses: [127.0.0.1, "::1"]
  usages: [digital signature, server auth, client auth]
  duration: 43800h
  renewBefore: 17520h
  privateKey: {algorithm: ECDSA, size: 256}
  issuerRef: {name: seqd-nodes}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: seqd-clients-authority
spec:
  isCA: true
  commonName: seqd
  secretName: seqd-clients-authority
  duration: 87600h
  privateKey: {algorithm: ECDSA, size: 256, rotationPolicy: Never}
  issuerRef: {name: seqd-authorities}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: seqd-clients
spec:
  ca: {secretName: seqd-clients-authority}
---
# A running server reloads this certificate automatically when it is renewed.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: seqd-server
spec:
  secretName: seqd-server
  dnsNames: [seqd, seqd.default.svc, localhost]  # Replace "default" with your namespace.
  ipAddresses: [127.0.0.1, "::1"]
  usages: [digital signature, server auth]
  privateKey: {algorithm: ECDSA, size: 256}
  issuerRef: {name: seqd-clients}
