# Three nodes of seqd. docs/installing.md tells how to make the two secrets, and what to do when
# nodes come, go, or lose their volumes.

apiVersion: v1
kind: ConfigMap
metadata:
  name: seqd
  labels: {app.kubernetes.io/name: seqd}
data:
  # Who may log in. Connections from within the pod, such as those of kubectl port-forward, need no
  # password; all others need one, and TLS.
  pg_hba.conf: |
    local    all  all                trust
    host     all  all  127.0.0.1/32  trust
    host     all  all  ::1/128       trust
    hostssl  all  all  all           scram-sha-256
---
# For clients: any node that is ready.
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
# For the nodes: it gives each of them a name, such as seqd-0.seqd-nodes. They have to find each
# other before they are ready.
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
# A cluster works while more than half of its nodes do, so only one may be taken away at a time.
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
  podManagementPolicy: Parallel  # no node is ready before most of them run
  selector:
    matchLabels: {app.kubernetes.io/name: seqd}
  template:
    metadata:
      labels: {app.kubernetes.io/name: seqd}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9433"}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false  # SEQD_… variables are settings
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
        image: registry.example.org/seqd  # where your machines find it
        args: [serve]
        env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - {name: SEQD_DATA_DIR, value: /var/lib/seqd/data}
        - {name: SEQD_LISTEN, value: "0.0.0.0:5433"}
        - {name: SEQD_HBA_FILE, value: /etc/seqd/rules/pg_hba.conf}
        - {name: SEQD_TLS_CERT, value: /etc/seqd/server/tls.crt}
        - {name: SEQD_TLS_KEY, value: /etc/seqd/server/tls.key}
        - {name: SEQD_ADMIN_LISTEN, value: "0.0.0.0:9433"}
        - {name: SEQD_ADMIN_REMOTE, value: "on"}
        - {name: SEQD_NODE_ID, value: "$(POD_NAME)"}
        - {name: SEQD_CLUSTER_LISTEN, value: "0.0.0.0:5533"}
        - {name: SEQD_CLUSTER_ADVERTISE, value: "$(POD_NAME).seqd-nodes:5533"}
        - {name: SEQD_CLUSTER_CERT, value: /etc/seqd/nodes/tls.crt}
        - {name: SEQD_CLUSTER_KEY, value: /etc/seqd/nodes/tls.key}
        - {name: SEQD_CLUSTER_CA, value: /etc/seqd/nodes/ca.crt}
        # New nodes find each other, or a cluster that is there. Members need neither line.
        - {name: SEQD_JOIN, value: "seqd-0.seqd-nodes:5533,seqd-1.seqd-nodes:5533,seqd-2.seqd-nodes:5533"}
        - {name: SEQD_BOOTSTRAP_EXPECT, value: "3"}
        ports:
        - {name: postgresql, containerPort: 5433}
        - {name: cluster, containerPort: 5533}
        - {name: admin, containerPort: 9433}
        startupProbe:  # it answers before it has read its log
          httpGet: {path: /healthz, port: admin}
          periodSeconds: 1
          failureThreshold: 60
        livenessProbe:
          httpGet: {path: /healthz, port: admin}
          periodSeconds: 10
          timeoutSeconds: 5
          failureThreshold: 6
        readinessProbe:
          httpGet: {path: /readyz, port: admin}
          periodSeconds: 2
          timeoutSeconds: 2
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
