# Three raft-kv servers. Applying this file never creates a cluster or restarts a server.
# See docs/operations/kubernetes.md.
apiVersion: v1
kind: Service
metadata: { name: kv-peers }
spec:
  clusterIP: None
  # The servers must find each other before they can become ready.
  publishNotReadyAddresses: true
  selector: { app: kv }
  ports: [{ name: raft, port: 7400 }, { name: http, port: 8400 }]
---
apiVersion: v1
kind: Service
metadata: { name: kv }
spec:
  selector: { app: kv }
  ports: [{ name: http, port: 80, targetPort: http }]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: kv }
spec:
  podSelector: { matchLabels: { app: kv } }
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 7400 }]
      from: [{ podSelector: { matchLabels: { app: kv } } }]
    # Every pod in this namespace. To admit clients from another one, add a namespaceSelector.
    - ports: [{ port: 8400 }]
      from: [{ podSelector: {} }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: { name: kv }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: kv } }
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: kv }
spec:
  serviceName: kv-peers
  # Must match --join. Before you lower it, remove the servers from the cluster, one at a time.
  replicas: 3
  # No server becomes ready without a quorum, so they must start together.
  podManagementPolicy: Parallel
  # A rolling update ignores the disruption budget, and can stop a server while another is down.
  updateStrategy: { type: OnDelete }
  selector: { matchLabels: { app: kv } }
  template:
    # Recovery from quorum loss changes `mode` and `command`. Keep both, so that this restores them.
    metadata: { labels: { app: kv, mode: serve } }
    spec:
      automountServiceAccountToken: false
      # A server whose disk hangs must kill itself, which PID 1 cannot do.
      shareProcessNamespace: true
      terminationGracePeriodSeconds: 40
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      affinity:
        podAntiAffinity:
          # One server per node. Remove this rule on a single-node cluster, such as kind.
          requiredDuringSchedulingIgnoredDuringExecution:
            - { topologyKey: kubernetes.io/hostname, labelSelector: { matchLabels: { app: kv } } }
      containers:
        - name: kv
          image: raft-kv:1
          env:
            - { name: POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NS, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
            - { name: PEERS, value: kv-peers.$(NS).svc.cluster.local }
            # HTTP clients send this as a bearer token.
            - name: RAFT_KV_TOKEN
              valueFrom: { secretKeyRef: { name: kv-token, key: token } }
          command: [node, raft-kv/server.ts]
          args:
            - --name=$(POD)
            - --data=/data/kv
            - --bind=0.0.0.0
            - --raft=$(POD).$(PEERS):7400
            - --http=$(POD).$(PEERS):8400
            # Name every pod. $(PEERS) alone omits a pending pod, whose data `init` would overlook.
            - --join=kv-0.$(PEERS):7400,kv-1.$(PEERS):7400,kv-2.$(PEERS):7400
            - --allow-host=kv,kv.$(NS),kv.$(NS).svc,kv.$(NS).svc.cluster.local
            - --tls-ca=/tls/raft-ca.pem
            - --tls-cert=/tls/kv.pem
            - --tls-key=/tls/kv-key.pem
          ports: [{ name: raft, containerPort: 7400 }, { name: http, containerPort: 8400 }]
          # Never use /ready as a liveness probe: it fails everywhere while there is no leader.
          readinessProbe:
            httpGet: { path: /ready, port: http }
            periodSeconds: 2
            timeoutSeconds: 5
          # Keep serving until the Service has stopped sending new connections.
          lifecycle: { preStop: { sleep: { seconds: 5 } } }
          # A server with 50 MB of data peaked at 480 MB. See "Size the memory" in the guide.
          resources: { requests: { cpu: 100m, memory: 1Gi } }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts: [{ name: data, mountPath: /data }, { name: tls, mountPath: /tls }]
      volumes: [{ name: tls, secret: { secretName: kv-tls } }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
