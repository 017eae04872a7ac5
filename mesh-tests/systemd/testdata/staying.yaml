# Two workloads whose pods a swap has to leave on h3. ../pod is the image's program.
# Nothing but its data keeps this pod there.
apiVersion: apps/v1
kind: Deployment
metadata: {name: diary, namespace: default}
spec:
  selector: {matchLabels: {app: diary}}
  template:
    metadata: {labels: {app: diary}}
    spec:
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 100, preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [h3]}]}}
      volumes: [{name: data, hostPath: {path: /var/lib/diary, type: DirectoryOrCreate}}]
      containers:
        - name: diary
          image: lab.invalid/pod:1
          imagePullPolicy: Never
          args: [diary]
          volumeMounts: [{name: data, mountPath: /data}]
---
# The test asks for more than half of a Node's memory, so each of the four Nodes has room for one of these pods.
apiVersion: apps/v1
kind: Deployment
metadata: {name: large, namespace: default}
spec:
  replicas: 4
  selector: {matchLabels: {app: large}}
  template:
    metadata: {labels: {app: large}}
    spec:
      containers:
        - name: large
          image: lab.invalid/pod:1
          imagePullPolicy: Never
          resources: {requests: {memory: MEMORY}}
