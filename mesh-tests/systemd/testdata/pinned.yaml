# A pod whose volume is on the laptop l1. K3s's local-path storage makes such volumes.
apiVersion: v1
kind: PersistentVolume
metadata: {name: pinned}
spec:
  storageClassName: local-path
  capacity: {storage: 1Mi}
  accessModes: [ReadWriteOnce]
  hostPath: {path: /var/lib/rancher/k3s/storage/pinned, type: DirectoryOrCreate}
  nodeAffinity:
    required:
      nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [l1]}]}]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: pinned, namespace: default}
spec:
  storageClassName: local-path
  volumeName: pinned
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Mi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: pinned, namespace: default}
spec:
  selector: {matchLabels: {app: pinned}}
  template:
    metadata: {labels: {app: pinned}}
    spec:
      volumes: [{name: data, persistentVolumeClaim: {claimName: pinned}}]
      containers:
        - name: pinned
          image: lab.invalid/pod:1
          imagePullPolicy: Never
          args: [web]
          volumeMounts: [{name: data, mountPath: /data}]
