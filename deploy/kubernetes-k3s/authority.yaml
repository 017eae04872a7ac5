# `suffrage init` makes this with the other rules. The fleet's certificate authority (CA) makes
# a token for each host, and keeps the signed host list.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: suffrage-authority
  namespace: suffrage
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: suffrage-authority
  namespace: suffrage
rules:
  - apiGroups: [""]
    resources: [serviceaccounts/token]
    resourceNames: [suffrage, suffrage-standby, suffrage-authority, suffrage-authority-spare]
    verbs: [create]
  # Each host's token is bound to an empty Secret, and ends with it. The CA reads no Secret.
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create, delete]
  # A new CA makes the accounts anew, which ends all their tokens. It uses the spare
  # one while it renews its own.
  - apiGroups: [""]
    resources: [serviceaccounts]
    resourceNames: [suffrage, suffrage-standby, suffrage-authority, suffrage-authority-spare]
    verbs: [delete]
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [suffrage-authority]
    verbs: [get, update]
  # Kubernetes cannot tie this to names.
  - apiGroups: [""]
    resources: [serviceaccounts, configmaps]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: suffrage-authority
  namespace: suffrage
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: suffrage-authority
subjects:
  - kind: ServiceAccount
    name: suffrage-authority
    namespace: suffrage
  - kind: ServiceAccount
    name: suffrage-authority-spare
    namespace: suffrage
---
# A host that is no K3s server only reads, and its controller stays out of the election.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: suffrage-standby
  namespace: suffrage
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: suffrage-standby
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [list]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [fleet-regrade]
    verbs: [list]
  - apiGroups: [upgrade.cattle.io]
    resources: [plans]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: suffrage-standby
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: suffrage-standby
subjects:
  - kind: ServiceAccount
    name: suffrage-standby
    namespace: suffrage
  # The CA looks up which hosts are servers.
  - kind: ServiceAccount
    name: suffrage-authority
    namespace: suffrage
