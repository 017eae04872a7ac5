# The marks of a fleet, for Git. Apply them with:
#
#   kubectl apply --server-side --field-manager=marks -f marks.yaml
#
# A server-side apply owns only these annotations, and leaves the rest of each Node alone. To remove a mark, delete its
# line, and apply the file again. Keep the Node in the file until then.
#
# Check the names: for an unknown one, kubectl creates an empty Node.
#
# K3s removes the vote of a deleted Node. So copy all three lines about pruning to each further Node: they keep K3s's
# manifests, Flux and Argo CD from deleting a Node that leaves this file. Never run kubectl delete with this file.
apiVersion: v1
kind: Node
metadata:
  name: h1
  labels:
    objectset.rio.cattle.io/prune: "false"
  annotations:
    kustomize.toolkit.fluxcd.io/prune: disabled
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    suffrage.io/pinned: "true"
    suffrage.io/pinned-reason: the server in the rack
---
apiVersion: v1
kind: Node
metadata:
  name: h4
  labels:
    objectset.rio.cattle.io/prune: "false"
  annotations:
    kustomize.toolkit.fluxcd.io/prune: disabled
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    suffrage.io/eligible: "true"
    suffrage.io/eligible-reason: wired, SSD
