package member

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/etcd/server/v3/embed"
)

// ErrRemoved means that the cluster removed this member. Its ID is dead for
// ever; starting it again on the same data cannot help.
var ErrRemoved = errors.New("member: it was removed from the cluster")

// RemovedError is ErrRemoved for one member.
type RemovedError struct{ Member, DataDir string }

func (e *RemovedError) Error() string {
	return fmt.Sprintf("%v: member %s is gone for good; its data in %s is no longer part of the cluster: keep it aside, and add the host again as a new member if it is wanted",
		ErrRemoved, e.Member, e.DataDir)
}

func (e *RemovedError) Unwrap() error { return ErrRemoved }

// Start is how a member is started; the zero value is the ordinary way.
type Start struct {
	// Join starts on an empty data directory as a member that the cluster lists
	// already; Config.InitialCluster names all members, this one included. etcd
	// refuses it where the cluster does not list it.
	Join bool
	// Log gets etcd's warnings and errors; nil is slog's default.
	Log *slog.Logger
	// Registerer is where the timing is exported; nil is prometheus's default,
	// which is the one that etcd serves.
	Registerer prometheus.Registerer
	// Ready, if any, is called once the member has joined and serves.
	Ready func()
	// Leave, if any, is called before the member stops while it leads etcd.
	Leave func()
}

// Run runs a member until ctx ends, then closes it and returns nil. A member that stops by itself
// returns an error with etcd's reason.
func (s Start) Run(ctx context.Context, c Config) error {
	s.Log = cmp.Or(s.Log, slog.Default())
	s.Registerer = cmp.Or(s.Registerer, prometheus.DefaultRegisterer)
	if err := c.Validate(); err != nil {
		return fmt.Errorf("member: configuration: %w", err)
	}
	c = c.filled()
	if err := avoidProxies(); err != nil {
		return fmt.Errorf("member: %w", err)
	}
	for _, check := range []func() error{
		func() error { return checkDatastore(c, s) },
		func() error { return CheckCertificate(c, time.Now()) },
		func() error { return checkPorts(c) },
		func() error { return makeDataDir(c.DataDir) },
	} {
		if err := check(); err != nil {
			return err
		}
	}
	peers := &peerErrors{}
	unregister, err := registerMetrics(s.Registerer, c, peers)
	if err != nil {
		return err
	}
	defer unregister()
	var stop stopReason
	cfg, err := etcdConfig(c, &logCore{log: s.Log, stop: &stop, peers: peers})
	if err != nil {
		return err
	}
	var revoker *revoker
	if c.Cert != "" && c.Hosts.List != "" {
		if revoker, err = newRevoker(c.Hosts, s.Log); err != nil { // the CA notices, and asks for its own replacement
			s.Log.Warn("etcd runs without a revocation list, so it accepts removed hosts until the CA is replaced", "err", err)
		} else {
			defer revoker.crl.file.Close()
			revoker.configure(cfg)
		}
	}
	// While the other first members are not there yet, this waits for quorum
	// inside etcd, not here: StartEtcd returns before the member has joined.
	e, err := embed.StartEtcd(cfg)
	if err != nil {
		if next := afterEnd(err.Error()); next != "" {
			err = fmt.Errorf("%w: %s", err, next)
		}
		return fmt.Errorf("member: start etcd on %s: %w", c.DataDir, err)
	}
	defer shut(e)
	if revoker != nil {
		defer revoker.start(e)()
	}
	return s.wait(ctx, e, &stop)
}

func (s Start) wait(ctx context.Context, e *embed.Etcd, stop *stopReason) error {
	ready := e.Server.ReadyNotify()
	for {
		select {
		case <-ready:
			ready = nil
			s.Log.Info("member serves", "member", e.Server.MemberID().String())
			if s.Ready != nil {
				s.Ready()
			}
		case <-ctx.Done():
			if s.Leave != nil && e.Server.Leader() == e.Server.MemberID() {
				s.Leave()
			}
			return nil
		case err := <-e.Err():
			// When etcd's server stops by itself its listeners may be heard first.
			if removed(e, stop.get()) {
				return stopped(e, stop.get())
			}
			return fmt.Errorf("member: etcd stopped serving: %w", err)
		case <-e.Server.StopNotify():
			return stopped(e, stop.get())
		}
	}
}

// shut closes etcd. Its Close waits for the client servers, and those wait for
// the member to be ready or to stop: one that never joined has to be stopped first.
func shut(e *embed.Etcd) {
	select {
	case <-e.Server.ReadyNotify():
	default:
		e.Server.HardStop()
	}
	e.Close()
}

// removed: it applied its own removal, or a peer of its cluster said so.
func removed(e *embed.Etcd, why error) bool {
	return e.Server.IsIDRemoved(uint64(e.Server.MemberID())) || why != nil && strings.Contains(why.Error(), "permanently removed")
}

func stopped(e *embed.Etcd, why error) error {
	id := e.Server.MemberID().String()
	switch {
	case removed(e, why):
		return &RemovedError{id, e.Config().Dir}
	case why != nil:
		return fmt.Errorf("member: etcd of member %s stopped: %w", id, why)
	}
	return fmt.Errorf("member: etcd of member %s stopped without a reason: see the log before this", id)
}
