# kubectl apply -k deploy/kubernetes-k3s, with flavour: k3s. Beside its own
# annotations Suffrage may then ask K3s for the removal of a server's etcd member,
# and clear away what the request leaves, and what says that a host is a server of K3s.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - ../kubernetes
  - marks.yaml
patches:
  - target:
      kind: ValidatingAdmissionPolicy
      name: suffrage-nodes
    patch: |
      - op: test
        path: /spec/variables/2/name
        value: own
      - op: replace
        path: /spec/variables/2/expression
        value: >-
          ["verdict", "verdict-reason", "role", "grade", "decision", "operation", "as-of", "cordoned", "removal"].map(n, "suffrage.io/" + n)
          + ["etcd.k3s.cattle.io/remove", "etcd.k3s.cattle.io/removed-node-name", "k3s.io/encryption-config-hash"]
      - op: test
        path: /spec/variables/3/name
        value: roles
      - op: replace
        path: /spec/variables/3/expression
        value: >-
          ["control-plane", "master", "etcd"].map(n, "node-role.kubernetes.io/" + n)
