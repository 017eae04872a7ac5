package founding

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strings"
	"sync"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/rtt"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

// Sight is the result of a survey of all hosts in the roster.
type Sight struct {
	// Here is this host's name, and Local is its state.
	Here  string
	Local host.Standing
	// Others are the other hosts, in the roster's order.
	Others []Seen
}

// Seen is what was found out about another host.
type Seen struct {
	Host string
	// Standing is nil if the host's agent did not answer. Silence then says why.
	Standing *host.Standing
	Silence  string
	// Etcd describes what answers at the host's etcd ports. It is empty if nothing does.
	Etcd string
	// Starting is whether that etcd has ever seen this host's member start.
	Starting Started
}

// Started is whether a member has ever started, as far as its cluster knows.
type Started int

const (
	NotKnown Started = iota
	NeverStarted
	HasStarted
)

// Place has the name and the etcd URLs of another host.
type Place struct {
	Host         string
	Peer, Client string // URLs of its etcd
}

// Look finds out what other hosts have of a cluster.
type Look struct {
	// Standing asks a host's agent.
	Standing func(ctx context.Context, name string) (host.Standing, error)
	// Etcd has the certificates, and the timeout of each question.
	Etcd etcd.Config
	// Self is this host's peer URL.
	Self string
}

// Ask surveys all hosts at once. It takes no longer than two timeouts.
func (l Look) Ask(ctx context.Context, places []Place) []Seen {
	out := make([]Seen, len(places))
	var asking sync.WaitGroup
	for i, p := range places {
		asking.Go(func() { out[i] = l.surveyHost(ctx, p) })
	}
	asking.Wait()
	return out
}

// surveyHost asks a host's agent, and probes both of its etcd ports. If one answers, it also asks that
// etcd whether this host's member has ever started.
func (l Look) surveyHost(ctx context.Context, p Place) Seen {
	s := Seen{Host: p.Host}
	var asking sync.WaitGroup
	asking.Go(func() {
		ctx, cancel := rtt.WithTimeout(ctx, l.Etcd.Timeout.Std(), rtt.Connect+rtt.Request)
		defer cancel()
		if st, err := l.Standing(ctx, p.Host); err != nil {
			s.Silence = err.Error()
		} else {
			s.Standing = &st
		}
	})
	var peer, client string
	asking.Go(func() { peer = l.probePort(ctx, p.Peer) })
	asking.Go(func() { client = l.probePort(ctx, p.Client) })
	asking.Wait()
	switch {
	case peer != "":
		s.Etcd = p.Peer + " " + peer
	case client != "":
		s.Etcd = p.Client + " " + client
	}
	if s.Etcd != "" {
		s.Starting = l.askIfSelfStarted(ctx, p.Client)
	}
	return s
}

// probePort describes what listens at a URL, or returns "" if nothing does. A connection that is
// accepted and closed at once counts as nothing: that is a relay or load balancer without a server
// behind it. A connection that is accepted and stays silent counts: that is a frozen process.
func (l Look) probePort(ctx context.Context, at string) string {
	u, err := url.Parse(at)
	if err != nil {
		return ""
	}
	ctx, cancel := rtt.WithTimeout(ctx, l.Etcd.Timeout.Std(), rtt.Connect+rtt.Request)
	defer cancel()
	raw, err := rtt.Dial(ctx, u.Host)
	if err != nil {
		return ""
	}
	defer raw.Close()
	if u.Scheme != "https" {
		return "accepts connections"
	}
	cfg, err := l.Etcd.TLS()
	if err != nil || cfg == nil {
		return "accepts connections"
	}
	cfg.ServerName = u.Hostname()
	switch err := tls.Client(raw, cfg).HandshakeContext(ctx); {
	case err == nil:
		return "answers"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
		return ""
	case errors.Is(err, context.DeadlineExceeded):
		return "accepts connections and does not answer"
	default:
		return fmt.Sprintf("answers (%v)", err)
	}
}

// askIfSelfStarted asks the etcd at a client URL whether this host's member has ever started. A member
// publishes its client URLs when it starts. The question needs no quorum.
func (l Look) askIfSelfStarted(ctx context.Context, at string) Started {
	cfg := l.Etcd
	cfg.Endpoints = []string{at}
	client, err := cfg.Client()
	if err != nil {
		return NotKnown
	}
	defer client.Close()
	ctx, cancel := rtt.WithTimeout(ctx, l.Etcd.Timeout.Std(), rtt.Connect+rtt.Request)
	defer cancel()
	list, err := client.MemberList(ctx, clientv3.WithSerializable())
	if err != nil {
		return NotKnown
	}
	for _, m := range list.Members {
		if strings.Join(m.PeerURLs, ",") == l.Self {
			if len(m.ClientURLs) > 0 {
				return HasStarted
			}
			return NeverStarted
		}
	}
	return NotKnown
}

// lockTimeout is how long a founding waits for another command on this host.
const lockTimeout = 30 * time.Second
