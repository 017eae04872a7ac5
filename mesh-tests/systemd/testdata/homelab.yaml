# The pods of a home lab that a drain cannot simply evict. The test replaces SERVER1 to SERVER3 by the names of hosts.
# ../pod is the image's program.

# Prometheus has an emptyDir volume.
apiVersion: apps/v1
kind: Deployment
metadata: {name: prometheus, namespace: default}
spec:
  selector: {matchLabels: {app: prometheus}}
  template:
    metadata: {labels: {app: prometheus}}
    spec:
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 100, preference: {matchFields: [{key: metadata.name, operator: In, values: [SERVER1]}]}}
      volumes: [{name: data, emptyDir: {}}]
      containers:
        - {name: prometheus, image: lab.invalid/pod:1, imagePullPolicy: Never, volumeMounts: [{name: data, mountPath: /data}]}
---
# Somebody has started this pod by hand.
apiVersion: v1
kind: Pod
metadata: {name: by-hand, namespace: default, labels: {app: by-hand}}
spec:
  nodeName: SERVER2
  containers: [{name: by-hand, image: lab.invalid/pod:1, imagePullPolicy: Never}]
---
# The budget of this single replica never opens.
apiVersion: apps/v1
kind: Deployment
metadata: {name: database, namespace: default}
spec:
  selector: {matchLabels: {app: database}}
  template:
    metadata: {labels: {app: database}}
    spec:
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 100, preference: {matchFields: [{key: metadata.name, operator: In, values: [SERVER3]}]}}
      containers: [{name: database, image: lab.invalid/pod:1, imagePullPolicy: Never}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: database, namespace: default}
spec: {minAvailable: 1, selector: {matchLabels: {app: database}}}
---
# This pod opens its budget once its Node is cordoned, as Longhorn does.
apiVersion: apps/v1
kind: Deployment
metadata: {name: storage, namespace: default}
spec:
  selector: {matchLabels: {app: storage}}
  template:
    metadata: {labels: {app: storage}}
    spec:
      affinity:
        nodeAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 100, preference: {matchFields: [{key: metadata.name, operator: In, values: [SERVER2]}]}}
      containers:
        - name: storage
          image: lab.invalid/pod:1
          imagePullPolicy: Never
          args: [storage]
          env: [{name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: storage, namespace: default}
spec: {minAvailable: 1, selector: {matchLabels: {app: storage}}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: storage}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
  - {apiGroups: [policy], resources: [poddisruptionbudgets], verbs: [patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: storage}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: storage}
subjects: [{kind: ServiceAccount, name: default, namespace: default}]
---
# A pod on each host asks CoreDNS.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: client-dns, namespace: default}
spec:
  selector: {matchLabels: {app: client-dns}}
  template:
    metadata: {labels: {app: client-dns}}
    spec:
      containers: [{name: client, image: lab.invalid/pod:1, imagePullPolicy: Never, args: [dns]}]
---
# Pods take connections only from their own namespace.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: own-namespace, namespace: default}
spec:
  podSelector: {}
  ingress: [{from: [{podSelector: {}}]}]
