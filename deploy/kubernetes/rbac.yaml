# What Suffrage may do with lease_store: kubernetes, and nothing more: with one of
# these verbs less a test fails.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: suffrage
  namespace: suffrage
# The hosts' processes have a token in their kubeconfig.
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: suffrage
  namespace: suffrage
rules:
  # The one Lease is written here. The ClusterRole reads it.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [fleet-regrade]
    verbs: [patch]
  # Made once. Kubernetes cannot tie this to a name, since there is none yet.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: suffrage
  namespace: suffrage
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: suffrage
subjects:
  - kind: ServiceAccount
    name: suffrage
    namespace: suffrage
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: suffrage
rules:
  # The owner's marks are annotations of Nodes; verdict, decision and operation are
  # written there as others. Kubernetes cannot tie this to annotations: nodes.yaml does.
  # Without watch the controller lists the Nodes in every round, which takes more traffic.
  - apiGroups: [""]
    resources: [nodes]
    verbs: [list, watch, patch]
  # The Lease is read by a list of its name, which tells etcd's revision too. Another program may
  # have a Lease of that name in another namespace.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [fleet-regrade]
    verbs: [list]
  # With K3s, a swap changes the roles by which system-upgrade-controller selects Nodes. If the cluster has
  # that controller, then without this a vote moves by itself only from a failing voter.
  - apiGroups: [upgrade.cattle.io]
    resources: [plans]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: suffrage
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: suffrage
subjects:
  - kind: ServiceAccount
    name: suffrage
    namespace: suffrage
---
# Events of Nodes have to be in the namespace default.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: suffrage-events
  namespace: default
rules:
  # Told, and counted when they repeat.
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: suffrage-events
  namespace: default
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: suffrage-events
subjects:
  - kind: ServiceAccount
    name: suffrage
    namespace: suffrage
