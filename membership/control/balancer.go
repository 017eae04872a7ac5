package control

import (
	"context"

	"suffrage/fitness"
	"suffrage/membership"
)

// balancerBook is a Book that knows the hosts' static load balancers.
type balancerBook interface {
	// LastBalancer names those that a host has, and the remaining servers lack.
	LastBalancer(ctx context.Context, host string, remaining []string) string
}

// readLastBalancer names the static load balancers that would have no API server on their hosts after a plan.
func (g *Gatherer) readLastBalancer(ctx context.Context, v membership.View, p *membership.Plan) string {
	book, ok := g.Book.(balancerBook)
	if !ok {
		return ""
	}
	var remaining []string
	for _, m := range v.Voters() {
		if h, listed := v.HostNamed(m.Host); listed && h.Name != p.LosesAPIServer() && h.Grade() != fitness.EtcdOnly {
			remaining = append(remaining, h.Name)
		}
	}
	if p.In != "" {
		remaining = append(remaining, p.In)
	}
	return book.LastBalancer(ctx, p.LosesAPIServer(), remaining)
}
