// Package fleet connects a host to its fleet. A Client reads the current State, holds the Lease, and
// builds the parts that membership/control needs. Commands, daemons and the web UI all use it.
package fleet

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/rtt"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/address"
	"suffrage/internal/service/agent"
	"suffrage/lease/kubernetes"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
	"suffrage/membership/kube"
)

// Client connects this host to etcd, the agents and the Lease.
type Client struct {
	Settings settings.Settings
	// Key is this host's key. It is nil in a fleet without agents.
	Key *identity.Key
	// Roster returns the current hosts. A controller replaces it to follow changes.
	Roster func() *identity.Roster
	// Limits returns the current limits. It is nil unless a service follows their changes.
	Limits func() control.LimitHistory
	KV     *clientv3.Client
	Agents *agent.Client
	Lease  etcd.Lease
	// Nodes is nil unless the Lease is in Kubernetes.
	Nodes *kube.Nodes
	// Progress gets warnings and slow waits. It is nil in daemons.
	Progress Progress
	// Pool has open connections to etcd for State. It is usually nil.
	Pool *etcd.Pool
	// Model replaces the look at etcd's members and the agents. Only tests set it.
	Model *membership.Inputs

	sharedLease     *kubernetes.Store // nil unless the Lease is in Kubernetes
	closeKubernetes func()
	delegates       bool
	splitCheck      sync.Once  // a command warns of a split once
	mu              sync.Mutex // guards the fields below: the web UI serves requests in parallel
	holder          address.Looker
	oldHosts        []string // the last answer of oldHostsRunning
}

// Open loads a settings file and returns a client. It does not connect yet.
func Open(path string, progress Progress) (*Client, error) {
	s, err := settings.Load(path)
	var key *identity.Key
	var roster *identity.Roster // nil without agents
	if err == nil && !s.Agentless() {
		s, key, roster, err = settings.LoadHost(path)
	}
	if err != nil {
		return nil, err
	}
	return New(s, key, roster, progress)
}

// New is Open for loaded settings. Without a key and a roster the client cannot reach agents.
func New(s settings.Settings, key *identity.Key, roster *identity.Roster, progress Progress) (*Client, error) {
	if err := config.Under("etcd", s.Etcd.Validate()); err != nil {
		return nil, config.Invalid(fmt.Errorf("%s: %w", s.Path, err))
	}
	client, err := s.Etcd.Client()
	if err != nil && s.LacksEtcdCertificates() {
		return nil, config.Invalid(fmt.Errorf("%s is no K3s server, and has no certificate for etcd (%s): run this on a server", s.Host, s.Etcd.Cert))
	}
	if err != nil {
		return nil, config.Invalid(advice.Errorf("%w; %s looks at all of it", err, advice.Run("suffrage config check")))
	}
	f := &Client{Settings: s, Key: key, Roster: func() *identity.Roster { return roster }, KV: client, Progress: progress}
	if err := f.openLease(); err != nil {
		return nil, config.Invalid(errors.Join(err, client.Close()))
	}
	f.Agents = agent.NewClient(key, func() *identity.Roster { return f.Roster() })
	return f, nil
}

// Close closes all connections.
func (f *Client) Close() error {
	f.Agents.Close()
	if f.Delegates() {
		return nil
	}
	f.closeKubernetes()
	return f.KV.Close()
}

// Begin starts a read, so that it runs side by side with others. The result waits for its end.
func Begin[T any](read func() (T, error)) (result func() (T, error)) {
	result = sync.OnceValues(read)
	go result()
	return result
}

// Progress receives lines for a person who waits. A nil Progress discards them.
type Progress func(line string)

// Printf reports one line.
func (p Progress) Printf(format string, args ...any) {
	if p != nil {
		p(fmt.Sprintf(format, args...))
	}
}

// IfSlow reports the line unless stop is called within SlowAfter. stop waits for a line that is being
// reported, so that the line comes before the command's result.
func (p Progress) IfSlow(line string) (stop func() bool) {
	reported := make(chan struct{})
	timer := time.AfterFunc(SlowAfter, func() {
		defer close(reported)
		p.Printf("%s", line)
	})
	return sync.OnceValue(func() bool {
		stopped := timer.Stop()
		if !stopped {
			<-reported
		}
		return stopped
	})
}

// SlowAfter is how long a wait lasts before it is reported.
const SlowAfter = 2 * time.Second

// callTrips is what a slow link adds to a few reads or writes.
const callTrips = rtt.Connect + 4*rtt.Quorum

// requestTimeout is etcd's own, 5 s + 2·E. A write that was forwarded to a frozen leader waits that long.
func (f *Client) requestTimeout() time.Duration {
	return 5*time.Second + 2*f.Settings.Member.ElectionTimeout.Std()
}

// CallTimeout bounds a few reads or writes, by the round trips that were measured so far.
func (f *Client) CallTimeout() time.Duration { return f.requestTimeout() + callTrips.Duration() }

// Limit bounds a few reads or writes by CallTimeout. Round trips that they measure count too.
func (f *Client) Limit(ctx context.Context) (context.Context, context.CancelFunc) {
	return rtt.WithTimeout(ctx, f.requestTimeout(), callTrips)
}

// WithTimeout is Limit for a command: it reports a slow etcd. It checks for a split side by side
// with the calls, and warns when the context is cancelled. Cancel it before waiting for anything else.
func (f *Client) WithTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	warn := f.beginSplitCheck(ctx)
	ctx, cancel := f.Limit(ctx)
	stop := f.Progress.IfSlow(fmt.Sprintf("Waiting for etcd (timeout %v)", f.CallTimeout().Round(time.Second)))
	return ctx, func() { stop(); cancel(); warn() }
}

// Call runs a few reads or writes within CallTimeout, and explains their error.
func (f *Client) Call(ctx context.Context, call func(context.Context) error) error {
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	return f.Explain(call(ctx))
}

// UnavailableError means that etcd could not serve a call. For a write, see OutcomeUnknownError.
type UnavailableError struct{ error }

// Explain adds the likely cause and the next step to an error from etcd. It returns nil for nil.
func (f *Client) Explain(err error) error {
	if _, ok := errors.AsType[*apiserver.Error](err); ok || err == nil || errors.Is(err, errReadOnly) {
		return err // it says all
	}
	if isTimeout(err) {
		if cause := f.Settings.ExplainTimeout(); cause != nil {
			return UnavailableError{cause}
		}
		// The client tries every endpoint, so that no address is to blame.
		return UnavailableError{advice.Errorf("etcd did not answer in time at any of %s: most often there is no quorum; %s shows which voters answer",
			strings.Join(f.Settings.Etcd.Endpoints, ", "), advice.Run("suffrage status"))}
	}
	what, next := etcd.Explain(err, f.Settings.Etcd.Endpoints[0])
	explained := fmt.Errorf("%s; %s", what, next)
	if isUnavailable(err) {
		return UnavailableError{explained}
	}
	return explained
}

func isTimeout(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || status.Code(err) == codes.DeadlineExceeded
}

func isUnavailable(err error) bool {
	e, _ := errors.AsType[rpctypes.EtcdError](err)
	return e.Code() == codes.Unavailable || status.Code(err) == codes.Unavailable
}

// Reword puts a few plain words in place of gRPC's text for an outage, where a view has its own advice. It returns
// other errors, and nil, as they are.
func Reword(err error) error {
	switch {
	case errors.As(err, new(*apiserver.Error)):
	case isTimeout(err):
		return rewordedError{"no answer came in time", err}
	case isUnavailable(err):
		return rewordedError{"etcd cannot be reached, or has no leader", err}
	}
	return err
}

type rewordedError struct {
	text  string
	cause error
}

func (e rewordedError) Error() string { return e.text }

func (e rewordedError) Unwrap() error { return e.cause }

// CheckSplit warns if several clusters answer, because the client then uses any one of them.
// A silent endpoint delays the command by at most the default timeout.
func (f *Client) CheckSplit(ctx context.Context) { f.beginSplitCheck(ctx)() }

// beginSplitCheck returns a function that waits for the check and warns. Only a client's first call checks.
func (f *Client) beginSplitCheck(ctx context.Context) (warn func()) {
	warn = func() {}
	if f.Progress == nil {
		return warn
	}
	f.splitCheck.Do(func() {
		cfg := f.Settings.Etcd
		cfg.Timeout = min(cfg.Timeout, etcd.DefaultConfig().Timeout)
		found := make(chan string, 1)
		go func() { found <- etcd.NewObserver(cfg, etcd.Options{HostOf: f.hostOf, ReadOnly: true}).Split(ctx) }()
		warn = sync.OnceFunc(func() {
			if split := <-found; split != "" {
				f.warnSplit(split)
			}
		})
	})
	return warn
}

func (f *Client) warnSplit(split string) {
	f.Progress.Printf("%s\n  → this command may reach any of them: docs/reference/refusals.md#many-clusters\n", text.Wrap(80, "warning: "+split, ""))
}

// CheckHosts refuses a host that is not in the fleet, before anything is changed. A name that was typed
// with capitals becomes the fleet's.
func (f *Client) CheckHosts(hosts []string) error {
	if f.Settings.Agentless() {
		return nil // the members are the hosts, and only etcd knows them
	}
	for i, host := range hosts {
		if err := f.Settings.CheckHost(f.Roster(), strings.ToLower(host)); err != nil {
			return err
		}
		hosts[i] = strings.ToLower(host)
	}
	return nil
}

func (f *Client) hostOf(address string) string { return HostOf(f.Roster())(address) }

// HostOf returns a function that maps a mesh address to its host.
func HostOf(roster *identity.Roster) func(address string) string {
	return func(address string) string {
		a, err := netip.ParseAddr(address)
		if err != nil {
			return "" // a name; members are found by address
		}
		h, _ := roster.ByAddress(a)
		return h.Name
	}
}

// PeerURL returns the etcd peer URL of a host.
func (f *Client) PeerURL(host string) string { return settings.PeerURL(f.Roster(), host) }

// OutcomeUnknownError means that a change got no answer. It may have been made, or may still be made.
// Read the state before you repeat it.
type OutcomeUnknownError struct{ error }

func (e OutcomeUnknownError) Unwrap() error { return e.error }

// ExplainWrite is Explain for a call that writes. It returns an OutcomeUnknownError if etcd was
// unavailable, or if the caller stopped waiting.
func (f *Client) ExplainWrite(err error) error {
	explained := f.Explain(err)
	if errors.As(explained, new(UnavailableError)) || errors.Is(err, context.Canceled) {
		return OutcomeUnknownError{explained}
	}
	return explained
}
