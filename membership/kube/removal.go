package kube

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"suffrage/internal/base/advice"
	"suffrage/membership"
	"suffrage/membership/control"
)

// K3s's annotations on the Node of a server (pkg/etcd in its source).
//
// k3sRemove asks K3s to remove the member that k3sName and k3sAddress identify. K3s deletes it after the
// removal, and also if etcd refuses because too few members have started. Versions from before
// September 2025 leave it. k3sRemoved names the removed member. While it is set, K3s ignores new requests.
const (
	k3sRemove  = "etcd.k3s.cattle.io/remove"
	k3sName    = "etcd.k3s.cattle.io/node-name"
	k3sAddress = "etcd.k3s.cattle.io/node-address"
	k3sRemoved = "etcd.k3s.cattle.io/removed-node-name"
	// removalAnnotation is Suffrage's own annotation beside k3sRemove. It names the operation and the
	// member.
	removalAnnotation = "suffrage.io/removal"
)

// removalRequest is the value of the annotation suffrage.io/removal.
type removalRequest struct {
	Member    string    `json:"member"`
	Operation string    `json:"operation"`
	Term      uint64    `json:"term"`
	At        time.Time `json:"at"`
}

// Removals reads the removal requests on all Nodes, for the View. A request without Suffrage's
// annotation belongs to no operation. A restored snapshot can bring back such a request.
//
// A request that K3s has carried out is listed only until Suffrage has cleared its own annotation. It
// has no refusal, and the member list shows that the member is gone.
func (n *Nodes) Removals(ctx context.Context) (out []membership.Removal, err error) {
	nodes, err := n.listMetadata(ctx)
	if err != nil {
		return nil, err
	}
	for _, node := range nodes {
		if r, found := parseRemoval(node); found {
			out = append(out, r)
		}
	}
	return out, nil
}

// isRemovalPending reports whether a Node's annotations make K3s remove its member, now or as soon as a
// server starts there. K3s accepts "true" in upper or lower case.
func isRemovalPending(annotations map[string]string) bool {
	return strings.EqualFold(annotations[k3sRemove], "true") && !isRemovalDone(annotations)
}

// isRemovalDone reports whether K3s says that it has removed a member.
func isRemovalDone(annotations map[string]string) bool { return annotations[k3sRemoved] != "" }

// parseRemoval returns the removal request on a Node, if it has one. Refused is set if Suffrage's
// annotation is unreadable, or if K3s's annotation has vanished without a removal.
func parseRemoval(node meta.PartialObjectMetadata) (r membership.Removal, found bool) {
	a := node.Annotations
	ours, hasOurs := a[removalAnnotation]
	r.Host = node.Name
	var q removalRequest
	switch err := json.Unmarshal([]byte(ours), &q); {
	case !hasOurs && !isRemovalPending(a):
		return r, false
	case !hasOurs:
		r.At = node.CreationTimestamp.Time
	case err != nil || q.Operation == "" || q.Member == "":
		r.Refused = fmt.Sprintf("annotation %s of Node %s cannot be read: %s", removalAnnotation, node.Name, clipLine(ours))
	default:
		r.Member, r.Operation, r.At, r.Term = q.Member, q.Operation, q.At, q.Term
		if !isRemovalPending(a) && !isRemovalDone(a) {
			r.Refused = "the annotation " + k3sRemove + " is gone and K3s has removed no member: somebody took it away, or etcd refused (then K3s's log has \"removal rejected\")"
		}
	}
	return r, true
}

// Requester requests and withdraws removals of members, through the annotation that K3s acts on.
//
// K3s does not check the Lease. So the Requester reads the Node, checks the Lease, and then writes only
// if the Node is unchanged. If the process freezes after the check, its late write fails once anybody
// else has written the Node. Withdrawing the request is such a write.
type Requester struct {
	Nodes *Nodes
	// Term is the term of the held Lease. Check returns an error if the Lease may be lost.
	Term  uint64
	Check func(context.Context) error
	// Members returns etcd's members from a linearizable read.
	Members func(context.Context) ([]membership.Member, error)
}

var _ control.Removals = (*Requester)(nil)

// requestAttempts bounds how often a request is written on a Node that others keep changing.
const requestAttempts = 5

// Request asks K3s to remove a member. The server has just restarted, so K3s and its kubelet often write
// the Node meanwhile. After such a conflict nothing was written, and the request begins again with all
// its checks.
func (q *Requester) Request(ctx context.Context, term uint64, r membership.Removal) (err error) {
	for range requestAttempts {
		if err = q.requestOnce(ctx, term, r); !apierrors.IsConflict(err) {
			break
		}
	}
	return err
}

// requestOnce checks that the removal is safe and the Lease is held, and writes the request on the Node.
// It compares the member with the name and the address on the Node first, because K3s reports success if
// no member has them.
func (q *Requester) requestOnce(ctx context.Context, term uint64, r membership.Removal) error {
	fail := func(err error) error { return fmt.Errorf("kube: request removal of %s: %w", r.Host, err) }
	switch {
	case term != q.Term:
		return fail(fmt.Errorf("asked with term %d, held with %d", term, q.Term))
	case r.Held:
		return fail(errors.New("K3s acts on a request at once, so none can be announced"))
	}
	members, err := q.Members(ctx)
	if err != nil {
		return fail(err)
	}
	node, err := q.Nodes.readMetadata(ctx, r.Host)
	if err != nil {
		return fail(err)
	}
	i := slices.IndexFunc(members, func(m membership.Member) bool { return m.ID == r.Member })
	if i < 0 {
		return fail(fmt.Errorf("member %s is not listed", r.Member))
	}
	if err := errors.Join(checkNodeMatchesMember(node, members[i]), checkVoterCanLeave(members, members[i].ID)); err != nil {
		return fail(err)
	}
	switch existing, found := parseRemoval(node); {
	case !found:
	case existing.Operation == r.Operation && existing.Member == r.Member && existing.Refused == "":
		return nil
	case existing.Operation != r.Operation:
		return fail(advice.Errorf("operation %q asked for it and did not take it back: %s",
			existing.Operation, advice.Run("suffrage operations withdraw %s", r.Host)))
	}
	text, err := json.Marshal(removalRequest{r.Member, r.Operation, term, r.At.UTC()})
	if err != nil {
		return fail(err)
	}
	if err := q.Check(ctx); err != nil {
		return fail(err)
	}
	if err := q.Nodes.patchMetadataIfUnchanged(ctx, node, map[string]any{k3sRemove: "true", k3sRemoved: nil, removalAnnotation: string(text)}); err != nil {
		return fail(err)
	}
	return nil
}

// checkVoterCanLeave returns an error if the voter leads, or if another voter does not answer. K3s
// itself checks only that it is not the last voter. A learner or a silent voter can always leave.
func checkVoterCanLeave(members []membership.Member, id string) error {
	leads, silent := membership.Spare(members, id)
	var errs []error
	if leads {
		errs = append(errs, errors.New("it leads etcd"))
	}
	for _, m := range silent {
		errs = append(errs, fmt.Errorf("voter %s would stay and does not answer: %s", m.Label(), m.Error))
	}
	return errors.Join(errs...)
}

// checkNodeMatchesMember returns an error unless the Node has the etcd role, and the member's name and
// address. K3s needs all three to remove the member.
func checkNodeMatchesMember(node meta.PartialObjectMetadata, m membership.Member) error {
	name, address := node.Annotations[k3sName], node.Annotations[k3sAddress]
	if _, is := node.Labels[etcdRole]; !is {
		return fmt.Errorf("its Node has no label %s, without which K3s does not act: restart K3s on it", etcdRole)
	}
	if name == "" || name != m.Name {
		return fmt.Errorf("its Node names the member %q (%s) and the member's name is %q: K3s would remove nothing and call it done; restart K3s on it", name, k3sName, m.Name)
	}
	if !slices.ContainsFunc(m.PeerURLs, func(peer string) bool {
		u, err := url.Parse(peer)
		return err == nil && net.ParseIP(u.Hostname()) != nil && net.ParseIP(u.Hostname()).Equal(net.ParseIP(address))
	}) {
		return fmt.Errorf("its Node has the address %q (%s) and the member's peer URLs are %q: K3s would remove nothing and call it done; look at node-ip of K3s there", address, k3sAddress, m.PeerURLs)
	}
	return nil
}

// Answers checks that the API server answers, by reading a host's Node. A missing Node is no error.
func (n *Nodes) Answers(ctx context.Context, host string) error {
	if _, err := n.readMetadata(ctx, host); !errors.Is(err, errNoNode) {
		return err
	}
	return nil
}

// errNoNode means that the host has no Node. If its Node was deleted, K3s removes its member.
var errNoNode = errors.New("there is no such Node")

// patchMetadataIfUnchanged sets annotations and removes labels. A nil value removes an annotation. It
// fails with a conflict if the Node has changed since it was read.
func (n *Nodes) patchMetadataIfUnchanged(ctx context.Context, node meta.PartialObjectMetadata, annotations map[string]any, removeLabels ...string) error {
	changes := map[string]any{"resourceVersion": node.ResourceVersion, "uid": node.UID, "annotations": annotations}
	if len(removeLabels) > 0 {
		gone := map[string]any{}
		for _, l := range removeLabels {
			gone[l] = nil
		}
		changes["labels"] = gone
	}
	return n.patchNode(ctx, node.Name, map[string]any{"metadata": changes})
}

// patchNode sends a merge patch for a Node.
func (n *Nodes) patchNode(ctx context.Context, node string, changes map[string]any) error {
	patch, err := json.Marshal(changes)
	if err != nil {
		return err
	}
	err = n.api.Verb("PATCH").Resource("nodes").Name(node).SetHeader("Content-Type", string(types.MergePatchType)).
		SetHeader("Accept", "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1").Param("fieldManager", "suffrage").Body(patch).Do(ctx).Error()
	if err != nil {
		return n.api.Failed("write Node "+node, err, "")
	}
	return nil
}

// Member returns the name of the etcd member that K3s has written on a Node, or "". K3s deletes the name
// once the member is removed. Prefer etcd's member list. This is for a host that cannot read that list,
// because K3s gives etcd's certificates only to servers.
func (n *Nodes) Member(ctx context.Context, host string) (string, error) {
	node, err := n.readMetadata(ctx, host)
	if err != nil {
		return "", err
	}
	if _, isServer := node.Labels[etcdRole]; !isServer { // DemoteLost has no permission to remove the name
		return "", nil
	}
	return node.Annotations[k3sName], nil
}
