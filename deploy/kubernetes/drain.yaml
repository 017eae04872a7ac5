# What Suffrage needs to move a host's pods away, and nothing more: with one of
# these verbs less a test fails. To keep these permissions from Suffrage, leave this file out,
# and take hosts down with --no-drain.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: suffrage-drain
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
  # Kubernetes ends a pod in this way only if its disruption budget allows it.
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  # A volume says which Nodes can mount it. Without this, a host that loses its vote keeps all
  # pods that have a volume claim.
  - apiGroups: [""]
    resources: [persistentvolumes]
    verbs: [list]
  # Without this, a plan cannot name the pods that a disruption budget keeps on their host.
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: suffrage-drain
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: suffrage-drain
subjects:
  - kind: ServiceAccount
    name: suffrage
    namespace: suffrage
