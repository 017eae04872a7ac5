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

	"suffrage/membership"
	"suffrage/membership/control"
)

// K3s's names on the Node of a server (pkg/etcd in its source). Remove asks its
// controller for the removal of the member that the other two name. Removed names the
// member that a removal was done for, and as long as it is there a new request is not
// carried out. K3s takes Remove away once it is done, and also where etcd refuses the
// removal because too few members have started; before September 2025 it left it.
const (
	k3sRemove  = "etcd.k3s.cattle.io/remove"
	k3sName    = "etcd.k3s.cattle.io/node-name"
	k3sAddress = "etcd.k3s.cattle.io/node-address"
	k3sRemoved = "etcd.k3s.cattle.io/removed-node-name"
	// removal stands beside k3sRemove and says who asks, and for which member.
	removal = "suffrage.io/removal"
)

// asked is the value of the annotation suffrage.io/removal.
type asked struct {
	Member    string    `json:"member"`
	Operation string    `json:"operation"`
	Term      uint64    `json:"term"`
	At        time.Time `json:"at"`
}

// Removals reads those that are asked for on Nodes, for the View. One that is not
// Suffrage's, such as one that a restored snapshot brought back, belongs to no
// operation. One that K3s has carried out is none, unless Suffrage has still to clear it
// away: then it is there without a refusal, and the member list tells the rest.
func (n *Nodes) Removals(ctx context.Context) (out []membership.Removal, err error) {
	nodes, err := n.all(ctx)
	if err != nil {
		return nil, err
	}
	for _, node := range nodes {
		if r, is := removalOf(node); is {
			out = append(out, r)
		}
	}
	return out, nil
}

// asks reports whether K3s will act on a Node, now or as soon as a server starts there. It
// takes the word in any case.
func asks(annotations map[string]string) bool {
	return strings.EqualFold(annotations[k3sRemove], "true") && !done(annotations)
}

// done reports whether K3s says that it has removed a member.
func done(annotations map[string]string) bool { return annotations[k3sRemoved] != "" }

func removalOf(node meta.PartialObjectMetadata) (r membership.Removal, is bool) {
	a := node.Annotations
	ours, said := a[removal]
	r.Host = node.Name
	var q asked
	switch err := json.Unmarshal([]byte(ours), &q); {
	case !said && !asks(a):
		return r, false
	case !said:
		r.At = node.CreationTimestamp.Time
	case err != nil || q.Operation == "" || q.Member == "":
		r.Refused = fmt.Sprintf("annotation %s of Node %s cannot be read: %s", removal, node.Name, line(ours))
	default:
		r.Member, r.Operation, r.At, r.Term = q.Member, q.Operation, q.At, q.Term
		if !asks(a) && !done(a) {
			r.Refused = "the annotation " + k3sRemove + " is gone and K3s has removed no member: somebody took it away, or etcd refused (then K3s's log has \"removal rejected\")"
		}
	}
	return r, true
}

// Requester asks K3s for removals, by the annotation that its controller acts on,
// and takes them back.
//
// K3s looks at no Lease. So a request is written only on the Node as it was read
// before the Lease was asked for the last time: a write of one that stood still
// since then comes too late once anybody else has written there, as whoever takes
// the request back does.
type Requester struct {
	Nodes *Nodes
	// Term is the Lease's under which it asks, and Check asks the Lease.
	Term  uint64
	Check func(context.Context) error
	// Members are those of etcd, of a linearizable read.
	Members func(context.Context) ([]membership.Member, error)
}

var _ control.Removals = (*Requester)(nil)

// requestAttempts bounds how often a request is written on a Node that others keep changing.
const requestAttempts = 5

// Request is control.Removals'. The server has just restarted, so K3s and its kubelet often write the Node
// meanwhile. After such a conflict nothing was written, and the request begins again with all its checks.
func (q *Requester) Request(ctx context.Context, term uint64, r membership.Removal) (err error) {
	for range requestAttempts {
		if err = q.requestOnce(ctx, term, r); !apierrors.IsConflict(err) {
			break
		}
	}
	return err
}

// requestOnce compares the member with the name and the address on the Node first, because K3s reports
// success if no member has them.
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
	node, err := q.Nodes.get(ctx, r.Host)
	if err != nil {
		return fail(err)
	}
	i := slices.IndexFunc(members, func(m membership.Member) bool { return m.ID == r.Member })
	if i < 0 {
		return fail(fmt.Errorf("member %s is not listed", r.Member))
	}
	if err := errors.Join(matches(node, members[i]), spared(members, members[i].ID)); err != nil {
		return fail(err)
	}
	switch there, is := removalOf(node); {
	case !is:
	case there.Operation == r.Operation && there.Member == r.Member && there.Refused == "":
		return nil
	case there.Operation != r.Operation:
		return fail(fmt.Errorf("operation %q asked for it and did not take it back: suffrage operations withdraw %s", there.Operation, r.Host))
	}
	text, err := json.Marshal(asked{r.Member, r.Operation, term, r.At.UTC()})
	if err != nil {
		return fail(err)
	}
	if err := q.Check(ctx); err != nil {
		return fail(err)
	}
	if err := q.Nodes.change(ctx, node, map[string]any{k3sRemove: "true", k3sRemoved: nil, removal: string(text)}); err != nil {
		return fail(err)
	}
	return nil
}

// spared is an error where the others cannot do without a voter now: K3s asks only
// whether it is the last one.
func spared(members []membership.Member, id string) error {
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

// matches compares what is on the Node with the member, as K3s will.
func matches(node meta.PartialObjectMetadata, m membership.Member) error {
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

// Answers asks the API server for the Node of a host; that there is none is an answer.
func (n *Nodes) Answers(ctx context.Context, host string) error {
	if _, err := n.get(ctx, host); !errors.Is(err, errNoNode) {
		return err
	}
	return nil
}

// errNoNode: K3s removes the member of a Node that is deleted.
var errNoNode = errors.New("there is no such Node")

// change changes annotations of a Node as it was read; nil takes one away. Labels are only
// taken away.
func (n *Nodes) change(ctx context.Context, node meta.PartialObjectMetadata, annotations map[string]any, labels ...string) error {
	changes := map[string]any{"resourceVersion": node.ResourceVersion, "uid": node.UID, "annotations": annotations}
	if len(labels) > 0 {
		gone := map[string]any{}
		for _, l := range labels {
			gone[l] = nil
		}
		changes["labels"] = gone
	}
	return n.patch(ctx, node.Name, map[string]any{"metadata": changes})
}

func (n *Nodes) patch(ctx context.Context, node string, changes map[string]any) error {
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
