# The marks of a fleet, for Git. Apply them with:
#
#   kubectl apply --server-side --field-manager=marks -f marks.yaml
#
# A server-side apply owns only these annotations, and leaves the rest of each Node alone. To remove a mark, delete its
# line, and apply the file again. Keep the Node in the file until then.
#
# Check the names: for an unknown one, kubectl creates an empty Node. With Flux or Argo CD, turn pruning off for this
# file, because that would delete a Node, and K3s would then remove its vote.
apiVersion: v1
kind: Node
metadata:
  name: h1
  annotations:
    suffrage.io/pinned: "true"
    suffrage.io/pinned-reason: the server in the rack
---
apiVersion: v1
kind: Node
metadata:
  name: h4
  annotations:
    suffrage.io/eligible: "true"
    suffrage.io/eligible-reason: wired, SSD
