# The pods of the lives' set-up installer. On each host one writes through the API server, and one asks CoreDNS.
# ../pod is the image's program.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: client-write, namespace: default}
spec:
  selector: {matchLabels: {app: client-write}}
  template:
    metadata: {labels: {app: client-write}}
    spec:
      containers: [{name: client, image: lab.invalid/pod:1, imagePullPolicy: Never, args: [write]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: client-write, namespace: default}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: edit}
subjects: [{kind: ServiceAccount, name: default, namespace: default}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: client-dns, namespace: default}
spec:
  selector: {matchLabels: {app: client-dns}}
  template:
    metadata: {labels: {app: client-dns}}
    spec:
      containers: [{name: client, image: lab.invalid/pod:1, imagePullPolicy: Never, args: [dns]}]
