# A pod that mounts one volume claim and waits for "kubectl exec". This file is a template: docs/kubernetes.md replaces
# claim-name, so that each pod has the name of its claim.

apiVersion: v1
kind: Pod
metadata:
  name: claim-name
  # Never use the servers' label, which selects the pods of the services and of the disruption budget.
  labels: {app.kubernetes.io/name: seqd-maintenance}
spec:
  automountServiceAccountToken: false
  enableServiceLinks: false  # seqd would read the injected SEQD_* variables as settings.
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
  containers:
  - name: maintenance
    image: registry.example.org/seqd:3.0.0  # Replace with the servers' image.
    command: [/bin/sh, -c, "while sleep 3600; do :; done"]
    workingDir: /var/lib/seqd
    env:
    - {name: ARCHIVE_URL, valueFrom: {secretKeyRef: {name: seqd-archive, key: url, optional: true}}}
    resources:
      requests: {cpu: 100m, memory: 256Mi}
      limits: {memory: 3Gi}  # See docs/backup.md#memory.
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities: {drop: [ALL]}
    volumeMounts:
    - {name: claim, mountPath: /var/lib/seqd}
    - {name: archive, mountPath: /etc/seqd/archive, readOnly: true}
  volumes:
  - name: claim
    persistentVolumeClaim: {claimName: claim-name}
  - name: archive
    secret: {secretName: seqd-archive, defaultMode: 0440, optional: true}
  # This pod cannot start while a server runs on any Linux machine, and no server can start while this pod exists.
  # Keep the rule last, because docs/kubernetes.md cuts it off for the volume of the backups.
  affinity:
    podAntiAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
      - topologyKey: kubernetes.io/os
        labelSelector:
          matchLabels: {app.kubernetes.io/name: seqd}
