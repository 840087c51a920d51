# A nightly backup of the cluster in seqd.yaml, which is checked before it replaces the previous one. See
# docs/kubernetes.md#backing-up.
#
# Never give these objects the servers' label. It selects the pods of the services and of the disruption budget, and the
# claims of the servers' data.

apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: seqd-backups
  labels: {app.kubernetes.io/name: seqd-backup}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 2Gi}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: seqd-backup
  labels: {app.kubernetes.io/name: seqd-backup}
spec:
  schedule: "0 2 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata:
      labels: {app.kubernetes.io/name: seqd-backup}
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: 3600  # A job whose pod cannot start must not block the next ones.
      template:
        metadata:
          labels: {app.kubernetes.io/name: seqd-backup}
        spec:
          restartPolicy: Never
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
          - name: backup
            image: registry.example.org/seqd:3.0.0  # Replace with the servers' image.
            workingDir: /var/lib/seqd
            command: [/bin/sh, -ec]
            args:
            - |
              # Every majority of three or five nodes includes one of these.
              seqd backup new --node seqd-0.seqd-nodes:5533 ||
                  seqd backup new --node seqd-1.seqd-nodes:5533 ||
                  seqd backup new --node seqd-2.seqd-nodes:5533
              report=$(seqd restore new --dry-run)
              echo "$report"

              # Each cluster has its own file, so a new cluster cannot replace the backup of a lost one.
              cluster=${report#*backup of cluster }
              file=${cluster%%,*}.backup
              mv new "$file"
              echo "The backup is saved as $file."
            env:
            - {name: SEQD_CLUSTER_CERT, value: /etc/seqd/nodes/tls.crt}
            - {name: SEQD_CLUSTER_KEY, value: /etc/seqd/nodes/tls.key}
            - {name: SEQD_CLUSTER_CA, value: /etc/seqd/nodes/ca.crt}
            resources:
              requests: {cpu: 100m, memory: 256Mi}
              limits: {memory: 2Gi}  # See docs/backup.md#memory.
            securityContext:
              allowPrivilegeEscalation: false
              readOnlyRootFilesystem: true
              capabilities: {drop: [ALL]}
            volumeMounts:
            - {name: backups, mountPath: /var/lib/seqd}
            - {name: nodes, mountPath: /etc/seqd/nodes, readOnly: true}
          volumes:
          - name: backups
            persistentVolumeClaim: {claimName: seqd-backups}
          - name: nodes
            secret: {secretName: seqd-nodes, defaultMode: 0440}
