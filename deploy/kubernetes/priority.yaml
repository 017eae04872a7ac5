# The Lease's requests have the priority of other leader elections. Without this a busy API
# server lets them wait behind everybody's, and a holder whose renewal is late loses the Lease.
apiVersion: flowcontrol.apiserver.k8s.io/v1
kind: FlowSchema
metadata:
  name: suffrage-lease
spec:
  priorityLevelConfiguration:
    name: leader-election
  matchingPrecedence: 200
  distinguisherMethod:
    type: ByUser
  rules:
    - subjects:
        - kind: ServiceAccount
          serviceAccount:
            name: suffrage
            namespace: suffrage
      resourceRules:
        - apiGroups: [coordination.k8s.io]
          resources: [leases]
          verbs: ["*"]
          namespaces: [suffrage, kube-system] # the second one for docs/4-operate/shared-lease.md
