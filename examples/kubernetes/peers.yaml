apiVersion: v1
kind: Service
metadata: { name: cfg } # for the replicas
spec:
  clusterIP: None
  publishNotReadyAddresses: true # they must find each other before they are ready
  selector: { app: cfg }
  ports: [{ port: 7400 }]
---
apiVersion: v1
kind: Service
metadata: { name: cfg-http } # for your clients
spec:
  selector: { app: cfg }
  ports: [{ port: 80, targetPort: 8000 }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: { name: cfg }
spec:
  serviceName: cfg
  replicas: 3
  podManagementPolicy: Parallel # the first start needs all of them
  selector: { matchLabels: { app: cfg } }
  template:
    metadata: { labels: { app: cfg } }
    spec:
      securityContext: { fsGroup: 1000 } # so that the user "node" may write to the disk
      topologySpreadConstraints: # so that a machine that fails takes only one replica with it
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: DoNotSchedule
          labelSelector: { matchLabels: { app: cfg } }
      containers:
        - name: cfg
          image: cfg:1
          env:
            - { name: PEERS, value: 'cfg-0,cfg-1,cfg-2' }
          readinessProbe: { httpGet: { path: /ready, port: 8000 }, periodSeconds: 2 }
          lifecycle: { preStop: { exec: { command: [sleep, '5'] } } } # clients go elsewhere meanwhile
          volumeMounts: [{ name: data, mountPath: /data }, { name: tls, mountPath: /tls }]
      volumes: [{ name: tls, secret: { secretName: cfg-tls } }]
  volumeClaimTemplates:
    - metadata: { name: data }
      spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 10Gi } } }
---
apiVersion: policy/v1
kind: PodDisruptionBudget # machines are emptied one after the other
metadata: { name: cfg }
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: cfg } }
