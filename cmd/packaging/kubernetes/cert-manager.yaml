# The two secrets of seqd.yaml, if cert-manager is to make them. Clients and nodes have authorities of
# their own: who has a certificate from that of the nodes commands the cluster.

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
  privateKey: {algorithm: ECDSA, size: 256}
  issuerRef: {name: seqd-authorities}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: seqd-nodes
spec:
  ca: {secretName: seqd-nodes-authority}
---
# Nodes read it when they start. It is good for five years and renewed after three, so that two years
# are left for a restart.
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
  privateKey: {algorithm: ECDSA, size: 256}
  issuerRef: {name: seqd-authorities}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata:
  name: seqd-clients
spec:
  ca: {secretName: seqd-clients-authority}
---
# A running server reads it again when it is renewed.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: seqd-server
spec:
  secretName: seqd-server
  dnsNames: [seqd, seqd.default.svc, localhost]  # default is the namespace
  ipAddresses: [127.0.0.1, "::1"]
  usages: [digital signature, server auth]
  privateKey: {algorithm: ECDSA, size: 256}
  issuerRef: {name: seqd-clients}
