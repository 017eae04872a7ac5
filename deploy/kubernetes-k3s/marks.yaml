# A host must not mark itself, because a vote brings K3s's token. A kubelet may edit its own Node. Each K3s agent is
# also system:k3s-controller, which may patch the status of any Node, and with it the annotations.
# The policy allows labels, because K3s would not start if one from its node-label were denied. A label gains no vote.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: suffrage-marks
spec:
  # Every kubelet's status passes here, so a fault of this policy must not block a request.
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [nodes, nodes/status]
  matchConditions:
    - name: by-a-host
      expression: >-
        request.userInfo.username == "system:k3s-controller"
        || has(request.userInfo.groups) && "system:nodes" in request.userInfo.groups
  variables:
    - name: before
      expression: "oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {}"
    - name: after
      expression: "has(object.metadata.annotations) ? object.metadata.annotations : {}"
  validations:
    - expression: >-
        ["suffrage.io/eligible", "suffrage.io/eligible-reason", "suffrage.io/pinned", "suffrage.io/pinned-reason"].all(n,
        n in variables.before ? n in variables.after && variables.after[n] == variables.before[n] : !(n in variables.after))
      reason: Forbidden
      message: a host may not change Suffrage's marks; use an administrator's kubeconfig
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: suffrage-marks
spec:
  policyName: suffrage-marks
  validationActions: [Deny]
---
# Suffrage checks that both exist before it accepts a new annotation. They are no secret, so this covers each of its
# accounts, in any namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: suffrage-marks
rules:
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingadmissionpolicies, validatingadmissionpolicybindings]
    resourceNames: [suffrage-marks]
    verbs: [list]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: suffrage-marks
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: suffrage-marks
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: Group
    name: system:authenticated
