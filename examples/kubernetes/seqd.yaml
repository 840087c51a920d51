# A three-node seqd cluster. docs/install.md explains how to create the two TLS secrets. With cert-manager, apply
# cert-manager.yaml instead, and give clients ca.crt from the secret seqd-server.
#
# To apply a change to this file: follow docs/install.md#updating-kubernetes-pods. A rollout can restart a pod while
# another one is down, which stops the cluster.
#
# After renewing the node certificates: restart the pods, but only once all of them are ready.
#   kubectl rollout status statefulset/seqd && kubectl rollout restart statefulset/seqd
#
# To scale up: raise the replicas to an odd number. Then list all pods in SEQD_JOIN, and set SEQD_BOOTSTRAP_EXPECT
# to their number.
#
# To scale down: remove one pod at a time, starting with the highest number. Run
# "kubectl exec seqd-0 -- seqd cluster remove seqd-4", reduce the replicas by one, and run
# "kubectl delete pvc data-seqd-4". A removed node cannot start from its old data. Finally, list only the remaining
# pods in SEQD_JOIN, and set SEQD_BOOTSTRAP_EXPECT to their number. Otherwise empty pods would wait for the removed ones.
#
# To attach an archive, which production clusters should have: create the role and the database as in docs/archive.md,
# and run the following command. Then uncomment SEQD_ARCHIVE below, and apply this file.
#   kubectl create secret generic seqd-archive --from-literal=url='postgres://seqd:PASSWORD@HOST/seqd'
# To verify PostgreSQL's certificate, see docs/archive.md#tls.
# If a NetworkPolicy restricts egress, let every pod reach PostgreSQL. After changing the secret, restart the pods as
# above. To rehearse or detach, run the commands of docs/archive.md with "kubectl exec".
#
# After a loss of data, follow docs/backup-and-recovery.md#restore-procedure: stop the clients, start the new cluster in
# the way that its table chooses, repeat the lost changes, and end any hold with "seqd advance --resume".
#
# To restore from the archive:
# 1. Check that "seqd backup --archive URL FILE" can read the archive. Then start all pods with empty volumes.
#      kubectl scale statefulset/seqd --replicas=0
#      kubectl delete pvc -l app.kubernetes.io/name=seqd
#      kubectl scale statefulset/seqd --replicas=3
# 2. Find "--archive-restore ID" in the server log, and check that the archive's last write fits the time of the loss.
#      kubectl logs -l app.kubernetes.io/name=seqd
# 3. Set that ID, which works only once. Delete the pods, because a rollout would stall at the first one.
#      kubectl set env statefulset/seqd SEQD_ARCHIVE_RESTORE=ID
#      kubectl delete pod -l app.kubernetes.io/name=seqd
#
# To recover a node: scale the StatefulSet to 0. In a pod that mounts that node's volume, run
# "seqd cluster recover --hold --data-dir /var/lib/seqd/data". Move any data on the other volumes aside, and scale up.
#
# To restore a backup: scale to 0, and move any data on the volumes aside. In a pod that mounts the claim data-seqd-0,
# which you may have to create again, run
# "seqd restore FILE --hold --data-dir /var/lib/seqd/data --node-id seqd-0", and scale up again.

apiVersion: v1
kind: ConfigMap
metadata:
  name: seqd
  labels: {app.kubernetes.io/name: seqd}
data:
  # Authentication rules. The Unix socket, which "kubectl exec seqd-0 -- psql" uses, needs no password. It is on
  # the data volume. Do not trust 127.0.0.1: a sidecar proxy forwards every client from that address.
  # Only if the pods have no such proxy, you can let "kubectl port-forward" connect without a password. To do so, insert
  # "host all all 127.0.0.1/32 trust" before the last rule.
  pg_hba.conf: |
    local    all  all       trust
    hostssl  all  all  all  scram-sha-256
---
# The service for clients. It routes to any node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: seqd
  labels: {app.kubernetes.io/name: seqd}
spec:
  selector: {app.kubernetes.io/name: seqd}
  ports:
  - {name: postgresql, port: 5433, targetPort: postgresql}
---
# The headless service gives each node a DNS name, such as seqd-0.seqd-nodes. It includes pods that are
# not ready, because the nodes must find each other to become ready.
apiVersion: v1
kind: Service
metadata:
  name: seqd-nodes
  labels: {app.kubernetes.io/name: seqd}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: seqd}
  ports:
  - {name: cluster, port: 5533, targetPort: cluster}
---
# The cluster needs a majority of its nodes, so only one pod may be evicted at a time. Rollouts ignore this limit.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: seqd
  labels: {app.kubernetes.io/name: seqd}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: seqd}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: seqd
  labels: {app.kubernetes.io/name: seqd}
spec:
  replicas: 3
  serviceName: seqd-nodes
  # No node becomes ready until a majority is running, so OrderedReady would never start the second pod.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: seqd}
  template:
    metadata:
      labels: {app.kubernetes.io/name: seqd}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9433"}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false  # seqd would read the injected SEQD_* variables as settings.
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 100
            podAffinityTerm:
              topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: seqd}
      containers:
      - name: seqd
        image: registry.example.org/seqd  # Replace with the image in your registry.
        args: [serve]
        env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - {name: SEQD_DATA_DIR, value: /var/lib/seqd/data}
        # Without a host, each port accepts both IPv4 and IPv6, whichever the cluster uses.
        - {name: SEQD_LISTEN, value: ":5433"}
        - {name: SEQD_HBA_FILE, value: /etc/seqd/rules/pg_hba.conf}
        - {name: SEQD_TLS_CERT, value: /etc/seqd/server/tls.crt}
        - {name: SEQD_TLS_KEY, value: /etc/seqd/server/tls.key}
        - {name: SEQD_ADMIN_LISTEN, value: ":9433"}
        - {name: SEQD_ADMIN_REMOTE, value: "on"}
        - {name: SEQD_NODE_ID, value: "$(POD_NAME)"}
        - {name: SEQD_CLUSTER_LISTEN, value: ":5533"}
        - {name: SEQD_CLUSTER_ADVERTISE, value: "$(POD_NAME).seqd-nodes:5533"}
        - {name: SEQD_CLUSTER_CERT, value: /etc/seqd/nodes/tls.crt}
        - {name: SEQD_CLUSTER_KEY, value: /etc/seqd/nodes/tls.key}
        - {name: SEQD_CLUSTER_CA, value: /etc/seqd/nodes/ca.crt}
        # New nodes use these two settings to form or join a cluster. Existing members ignore them.
        - {name: SEQD_JOIN, value: "seqd-0.seqd-nodes:5533,seqd-1.seqd-nodes:5533,seqd-2.seqd-nodes:5533"}
        - {name: SEQD_BOOTSTRAP_EXPECT, value: "3"}
        # Do not make the secret optional: without it, empty pods would form a new cluster.
        #- {name: SEQD_ARCHIVE, valueFrom: {secretKeyRef: {name: seqd-archive, key: url}}}
        ports:
        - {name: postgresql, containerPort: 5433}
        - {name: cluster, containerPort: 5533}
        - {name: admin, containerPort: 9433}
        startupProbe:  # /healthz responds even while the node loads its Raft log or waits for the archive.
          httpGet: {path: /healthz, port: admin}
          periodSeconds: 1
          failureThreshold: 60
        livenessProbe:  # Must not depend on a leader. A restart discards the values that a node serves offline.
          httpGet: {path: /healthz, port: admin}
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 6
        # If clients use only offline sequences, set the path to "/readyz?offline", so that the service keeps a
        # node that has lost its leader. See docs/offline.md#clients-and-load-balancers.
        readinessProbe:
          httpGet: {path: /readyz, port: admin}
          periodSeconds: 2
          timeoutSeconds: 2
        # Keep accepting clients until the service has stopped routing them to this pod. In the image, sleep is a
        # command of the shell.
        lifecycle:
          preStop:
            exec: {command: [/bin/sh, -c, sleep 5]}
        resources:
          requests: {cpu: 100m, memory: 256Mi}
          limits: {memory: 1Gi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        volumeMounts:
        - {name: data, mountPath: /var/lib/seqd}
        - {name: rules, mountPath: /etc/seqd/rules, readOnly: true}
        - {name: server, mountPath: /etc/seqd/server, readOnly: true}
        - {name: nodes, mountPath: /etc/seqd/nodes, readOnly: true}
      volumes:
      - name: rules
        configMap: {name: seqd}
      - name: server
        secret: {secretName: seqd-server, defaultMode: 0440}
      - name: nodes
        secret: {secretName: seqd-nodes, defaultMode: 0440}
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes: [ReadWriteOnce]
      resources:
        requests: {storage: 2Gi}
