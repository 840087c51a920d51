# A three-node seqd cluster. docs/kubernetes.md has the commands for every task, beginning with the two TLS secrets.
#
# To apply a change to this file, follow docs/kubernetes.md#updating. A rollout can restart a pod while another one is
# down, which stops the cluster.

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
  replicas: 3  # Change SEQD_JOIN with it. See docs/kubernetes.md#scaling.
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
      # Each pod needs a machine of its own, because losing a machine with two pods stops the cluster. For a test
      # cluster with fewer than three machines, delete the six lines of this rule.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {app.kubernetes.io/name: seqd}
      containers:
      - name: seqd
        # Replace with the image in your registry. Name a version, so that a restart never upgrades a pod.
        image: registry.example.org/seqd:3.0.0
        imagePullPolicy: IfNotPresent
        args: [serve]
        env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - {name: SEQD_DATA_DIR, value: /var/lib/seqd/data}
        - {name: TMPDIR, value: /var/lib/seqd}  # For seqd advance, because the root file system is read-only.
        # Without a host, each port accepts both IPv4 and IPv6, whichever the cluster uses.
        - {name: SEQD_LISTEN, value: ":5433"}
        # Clients need TLS and their role's password. From 127.0.0.1, as through "kubectl port-forward", they need only
        # the password. "kubectl exec seqd-0 -- psql" needs neither, because it uses the Unix socket on the data volume.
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
        # An empty node looks for its cluster at these addresses, and waits if there is none.
        - {name: SEQD_JOIN, value: "seqd-0.seqd-nodes:5533,seqd-1.seqd-nodes:5533,seqd-2.seqd-nodes:5533"}
        # Do not make this reference optional, or pods would start without the archive if the secret is missing.
        #- {name: SEQD_ARCHIVE, valueFrom: {secretKeyRef: {name: seqd-archive, key: url}}}
        ports:
        - {name: postgresql, containerPort: 5433}
        - {name: cluster, containerPort: 5533}
        - {name: admin, containerPort: 9433}
        startupProbe:  # /healthz responds even while the node loads its Raft log or waits for a cluster.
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
        - {name: server, mountPath: /etc/seqd/server, readOnly: true}
        - {name: nodes, mountPath: /etc/seqd/nodes, readOnly: true}
        - {name: archive, mountPath: /etc/seqd/archive, readOnly: true}
      volumes:
      - name: server
        secret: {secretName: seqd-server, defaultMode: 0440}
      - name: nodes
        secret: {secretName: seqd-nodes, defaultMode: 0440}
      - name: archive  # For the password file, which Kubernetes updates without a restart.
        secret: {secretName: seqd-archive, defaultMode: 0440, optional: true}
  volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes: [ReadWriteOnce]
      resources:
        requests: {storage: 2Gi}
