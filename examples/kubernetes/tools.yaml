# A pod with the disk of cfg-0, for commands that need the replica to be stopped.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: data-cfg-0, labels: { app: cfg } }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 10Gi } } }
---
apiVersion: v1
kind: Pod
metadata: { name: tools }
spec:
  securityContext: { fsGroup: 1000 }
  terminationGracePeriodSeconds: 1
  containers:
    - name: tools
      image: cfg:1
      command: [sleep, infinity]
      volumeMounts: [{ name: data, mountPath: /data }]
  volumes: [{ name: data, persistentVolumeClaim: { claimName: data-cfg-0 } }]
