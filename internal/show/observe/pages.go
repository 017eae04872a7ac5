package observe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/rtt"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/probes"
)

const pageTimeout = 5 * time.Second

// pages is one member's metrics page, read at the start and at the end.
type pages struct {
	url, member string // member is "" where the page does not tell
	first, last probes.EtcdMetrics
}

type foundPage struct {
	pages
	tried []etcd.Trouble
}

func walFsync(m probes.EtcdMetrics) probes.Histogram      { return m.WALFsync }
func backendCommit(m probes.EtcdMetrics) probes.Histogram { return m.BackendCommit }

// disk judges what was observed between the two readings.
func (p pages) disk(limit fitness.Figure, of func(probes.EtcdMetrics) probes.Histogram) Disk {
	d := Disk{Hi: fitness.Inf, Limit: limit, Says: NoMetrics}
	if p.url == "" || len(of(p.last).Buckets) == 0 {
		return d
	}
	h, ok := of(p.last).Since(of(p.first))
	if !ok {
		d.Says = TooFew // it restarted: the totals began again
		return d
	}
	d.Lo, d.Hi, d.Count = h.P99()
	switch {
	case d.Count < fitness.WindowSize:
		d.Says = TooFew
	case d.Hi <= limit:
		d.Says = Passes
	case d.Lo >= limit:
		d.Says = Fails
	default:
		d.Says = CannotSay
	}
	return d
}

// loopbackPage is where K3s and kubeadm serve the metrics of their own host, by the kind of
// address that its member has.
func loopbackPage(reached string) string {
	if u, err := url.Parse(reached); err == nil && strings.Contains(u.Hostname(), ":") {
		return "http://[::1]:2381/metrics"
	}
	return "http://127.0.0.1:2381/metrics"
}

func (o Options) findPage(ctx context.Context, m membership.Member, reached string, shared bool) foundPage {
	var f foundPage
	var tried []string
	candidates, loopback := o.candidates(reached), loopbackPage(reached)
	if shared && len(o.Metrics) == 0 {
		candidates = []string{loopback}
	}
	for _, page := range candidates {
		got, id, err := o.read(ctx, page)
		switch {
		case err == nil && id == m.ID:
			return foundPage{pages: pages{url: page, member: id, first: got, last: got}}
		case err == nil && id == "" && page != loopback && len(o.Metrics) == 0:
			// A page that does not name its member, at that member's own address.
			return foundPage{pages: pages{url: page, first: got, last: got}}
		case err != nil:
			tried = append(tried, fmt.Sprintf("%s: %s", page, explainPage(err)))
		case page != loopback && len(o.Metrics) == 0:
			tried = append(tried, fmt.Sprintf("%s: it is of another member (%s)", page, id))
		}
	}
	if shared {
		return f // the report says why, once for all members
	}
	what := "no metrics page, so no disk figures"
	for _, t := range tried {
		what += "; " + t
	}
	f.tried = []etcd.Trouble{{Subject: m.Label(), What: what,
		Next: "expose it (K3s: --etcd-expose-metrics on every server; etcd, kubeadm: --listen-metrics-urls=http://ADDRESS:2381), run this on that host, or name the page with --metrics"}}
	return f
}

func (o Options) candidates(reached string) []string {
	if len(o.Metrics) > 0 {
		return o.Metrics
	}
	u, err := url.Parse(reached)
	if err != nil {
		return nil
	}
	out := []string{reached + "/metrics", "http://" + net.JoinHostPort(u.Hostname(), "2381") + "/metrics"}
	if own := loopbackPage(reached); !slices.Contains(out, own) {
		out = append(out, own)
	}
	return out
}

// readAgain reads the page at the end of the run.
func (o Options) readAgain(ctx context.Context, p *pages) []etcd.Trouble {
	page := p.url
	got, id, err := o.read(ctx, page)
	if err != nil {
		return []etcd.Trouble{{Subject: page, What: "it could not be read again at the end: " + explainPage(err), Next: "run it again"}}
	}
	if id != p.member {
		*p = pages{}
		return []etcd.Trouble{{Subject: page, What: "it had one member's figures at the start and another's at the end, as behind a load balancer: no disk figures", Next: "name the members' own metrics pages with --metrics"}}
	}
	p.last = got
	if p.hasRestarted() {
		return []etcd.Trouble{{Subject: p.url, What: "its counters began again: the member restarted during the run", Next: "find out why, then run it again"}}
	}
	return nil
}

func (o Options) read(ctx context.Context, page string) (m probes.EtcdMetrics, id string, err error) {
	ctx, cancel := rtt.WithTimeout(ctx, pageTimeout, 2*(rtt.Connect+rtt.Request))
	defer cancel()
	body, id, err := o.Etcd.Page(ctx, page)
	if err != nil {
		return m, "", err
	}
	m, err = probes.ParseEtcdMetrics(bytes.NewReader(body))
	return m, id, err
}

func explainPage(err error) string {
	if errors.Is(err, etcd.ErrStatus) || errors.Is(err, probes.ErrNotEtcd) {
		return err.Error()
	}
	// etcd with a client port that speaks gRPC alone hangs up on HTTP.
	if errors.Is(err, io.EOF) {
		return "the connection was closed: no pages are served there"
	}
	if u := (*url.Error)(nil); errors.As(err, &u) {
		what, _ := etcd.Explain(u.Err, u.URL)
		return what
	}
	what, _ := etcd.Explain(err, "")
	return what
}
