package kube

import (
	"context"
	"encoding/json"
	"errors"
	"net/netip"
	"strings"

	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/rtt"
	"suffrage/internal/base/text"
	"suffrage/membership"
)

// Obstacles says what in Kubernetes would undo a change that takes a K3s server's API server, or returns "".
// leaving is its member, or nil if the host keeps its vote. It changes nothing, and leaves out what it cannot read.
func (n *Nodes) Obstacles(ctx context.Context, h membership.Host, leaving *membership.Member, drains bool) string {
	ctx, cancel := rtt.WithTimeout(ctx, callTimeout, rtt.Connect+4*rtt.Quorum)
	defer cancel()
	var obstacles, forbidden []string
	if why := n.describeNodeFault(ctx, h, leaving); why != "" {
		obstacles = append(obstacles, why)
	}
	if n.isForbidden(ctx, "patch", "nodes", "") {
		forbidden = append(forbidden, "change Nodes")
	}
	if drains && n.isForbidden(ctx, "create", "pods", "eviction") {
		forbidden = append(forbidden, "evict pods")
	}
	if len(forbidden) > 0 {
		obstacles = append(obstacles, advice.Textf("Suffrage lacks the permission to %s: run %s",
			strings.Join(forbidden, " and to "), advice.Sudo("suffrage init").On("a server")).Plain())
	}
	return text.Line(strings.Join(obstacles, "; "))
}

// describeNodeFault says why the host's Node would not let Suffrage drain it, or K3s remove its member.
func (n *Nodes) describeNodeFault(ctx context.Context, h membership.Host, leaving *membership.Member) string {
	node, err := n.readMetadata(ctx, h.Name)
	if err == nil && leaving != nil {
		if err := checkNodeMatchesMember(node, *leaving); err != nil {
			return err.Error()
		}
	}
	if !errors.Is(err, errNoNode) {
		return ""
	}
	check := advice.Sudo("suffrage standby check").On(h.Name).Plain()
	address, _ := netip.ParseAddr(h.Address) // without it, only the name can match
	if other, _, _ := n.findOtherName(ctx, h.Name, address); other != "" {
		return "its Node is called " + other + ", but Suffrage needs a Node with the host's name: run " + check
	}
	if leaving != nil {
		return "it has no Node, and K3s removes a member only through its Node: run " + check
	}
	return ""
}

// isForbidden reports whether the API server says that this client may not do something. Every user may ask that.
func (n *Nodes) isForbidden(ctx context.Context, verb, resource, subresource string) bool {
	const api = "authorization.k8s.io/v1"
	question, err := json.Marshal(struct {
		meta.TypeMeta
		Spec map[string]any `json:"spec"`
	}{meta.TypeMeta{APIVersion: api, Kind: "SelfSubjectAccessReview"},
		map[string]any{"resourceAttributes": map[string]string{"verb": verb, "resource": resource, "subresource": subresource}}})
	if err != nil {
		return false
	}
	body, err := n.api.Verb("POST").AbsPath("/apis", api, "selfsubjectaccessreviews").
		SetHeader("Content-Type", "application/json").SetHeader("Accept", fullObjects).Body(question).DoRaw(ctx)
	var answer struct {
		Status struct {
			Allowed *bool `json:"allowed"`
		} `json:"status"`
	}
	return err == nil && json.Unmarshal(body, &answer) == nil && answer.Status.Allowed != nil && !*answer.Status.Allowed
}
