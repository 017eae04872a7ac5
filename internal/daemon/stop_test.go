package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/services"
	"suffrage/internal/host/stop"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/internal/service/agent"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

// watchedUnit is a server whose stops and restarts only call a function.
type watchedUnit struct {
	host.Unit
	isDown bool
	stop   func(context.Context) error
}

func (u watchedUnit) Stop(ctx context.Context) error       { return u.stop(ctx) }
func (u watchedUnit) StartAgain(ctx context.Context) error { return u.stop(ctx) }
func (u watchedUnit) State(context.Context) (host.UnitState, error) {
	return host.UnitState{Running: !u.isDown}, nil
}

func orderContext(t *testing.T, o host.Order) context.Context {
	return agent.WithOrder(host.WithEnvelope(t.Context(), host.Envelope{Left: func() time.Duration { return time.Minute }}), o)
}

// These settings have no host list and no etcd, so every attempt to move clients would fail.
func TestFenceAndUndoWaitForNoClients(t *testing.T) {
	var s settings.Settings
	s.Data = t.TempDir()
	stops := 0
	watched := watchedUnit{stop: func(context.Context) error { stops++; return nil }}
	unit := serverUnit{watched, stopper{s: s}}
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		if err := unit.Stop(t.Context()); err == nil || stops > 0 {
			t.Fatalf("a server without a fence was stopped: %v", err)
		}
		stepUp := unit.StartAgain(orderContext(t, host.Order{Verb: membership.Regrade, To: fitness.Full}))
		watched.isDown = true
		revive := serverUnit{watched, unit.stopper}.StartAgain(orderContext(t, host.Order{Verb: membership.Regrade, To: fitness.EtcdOnly}))
		err := errors.Join(stepUp, revive, os.WriteFile(filepath.Join(s.Data, "fence.json"), nil, 0o600), unit.Stop(t.Context()))
		if err != nil || stops != 3 || time.Now().After(began) {
			t.Errorf("%d of 3 stops after %s: %v", stops, time.Since(began), err)
		}
	})
}

func codeOf(err error) membership.Code {
	if e, ok := errors.AsType[*host.OrderError](err); ok {
		return e.Result.Code
	}
	return ""
}

func TestLateRestartHasItsCode(t *testing.T) {
	unit := serverUnit{watchedUnit{stop: func(context.Context) error { return nil }}, stopper{}}
	late := host.WithEnvelope(t.Context(), host.Envelope{Left: func() time.Duration { return -time.Second }})
	err := unit.StartAgain(agent.WithOrder(late, host.Order{Verb: membership.Regrade, To: fitness.Full}))
	if codeOf(err) != host.LateOrder {
		t.Errorf("%v, want %s", err, host.LateOrder)
	}
}

// stopRig is a K3s server that does not lead, among three voters. Its API server renews its key all the time.
type stopRig struct {
	stopper
	t         *testing.T
	client    *clientv3.Client
	other     *membertest.Member
	deletions atomic.Int32
}

const ownAPIServer, otherAPIServer = "/registry/masterleases/127.0.0.1", "/registry/masterleases/203.0.113.77"

func newStopRig(t *testing.T) *stopRig {
	c, dir := membertest.New(t, membertest.Options{Set: membertest.SlowElections}), t.TempDir()
	r := &stopRig{stopper: stopper{settings.Default(), slog.New(slog.NewTextHandler(t.Output(), nil))}, t: t}
	machinetest.UseManager(t, machinetest.Services{})
	roster := "hosts:\n"
	for _, m := range c.Members {
		key, err := identity.GenerateKey()
		r.must(err)
		roster += identity.RosterHost{Name: m.Name, Address: m.Address, Port: identity.DefaultPort, Fingerprint: key.Fingerprint()}.Entry()
	}
	endpoints, _ := json.Marshal(c.Endpoints())
	path := filepath.Join(dir, "suffrage.yaml")
	r.must(os.WriteFile(dir+"/roster.yaml", []byte(roster), 0o644))
	r.must(os.WriteFile(path, fmt.Appendf(nil, "host: %s\ndir: %s\ndata: %[2]s/data\netcd: {endpoints: %s}\n", c.Members[0].Name, dir, endpoints), 0o644))
	var err error
	r.s, err = settings.Load(path)
	r.must(err)
	r.s.Flavour, r.s.K3s.ConfigDir, r.s.K3s.DataDir, r.s.Agent.Reboot = membership.K3s, dir+"/config.yaml.d", dir+"/k3s", true

	hosts, err := r.s.HostList().Load()
	r.must(err)
	var followers []*membertest.Member
	polltest.Every(t, 100*time.Millisecond, time.Minute, "etcd has a leader", func() error {
		followers = nil
		for _, m := range fleet.Observe(t.Context(), r.s.Etcd, hosts).Members {
			for _, process := range c.Members {
				if m.Leader != "" && m.Leader != m.ID && m.Host == process.Name {
					followers = append(followers, process)
				}
			}
		}
		if len(followers) != 2 {
			return fmt.Errorf("%d followers", len(followers))
		}
		return nil
	})
	r.s.Host, r.other = followers[0].Name, followers[1]

	// A client repeats no write that it has sent to a killed member. So the test asks only its own, as an API server does.
	own := r.s.Etcd
	own.Endpoints = []string{followers[0].Config.AdvertiseClient}
	r.client, err = own.Client()
	r.must(err)
	t.Cleanup(func() { r.client.Close() })

	r.put(otherAPIServer, "")
	r.put(ownAPIServer, "")
	changes := r.client.Watch(t.Context(), ownAPIServer, clientv3.WithFilterPut())
	go func() {
		for change := range changes {
			r.deletions.Add(int32(len(change.Events)))
		}
	}()
	go func() {
		for poll.Sleep(t.Context(), 50*time.Millisecond) {
			_, _ = r.client.Put(t.Context(), ownAPIServer, "")
		}
	}()
	return r
}

func (r *stopRig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *stopRig) put(key, value string) {
	r.t.Helper()
	_, err := r.client.Put(r.t.Context(), key, value)
	r.must(err)
}

// takeDown stores a maintenance of this host, and returns its ID.
func (r *stopRig) takeDown(task string) string {
	d := membership.Downtime{Host: r.s.Host, By: "anna", Task: task, Since: time.Now(), Until: time.Now().Add(time.Hour)}
	r.must(etcd.TakeDown(r.t.Context(), r.client, nil, d))
	return d.ID()
}

// awaitDeletions waits until this API server's key has been deleted five more times.
func (r *stopRig) awaitDeletions() {
	r.t.Helper()
	want := r.deletions.Load() + 5
	polltest.Every(r.t, 20*time.Millisecond, time.Minute, "the API server is kept out of the Service", func() error {
		if n := r.deletions.Load(); n < want {
			return fmt.Errorf("%d of %d deletions", n, want)
		}
		return nil
	})
}

func TestPlannedStopsMoveClientsFirst(t *testing.T) {
	if testing.Short() {
		t.Skip("starts etcd")
	}
	r := newStopRig(t)
	errStopped := errors.New("it was stopped") // an error ends the keeping out, so the next stop begins in the Service
	stop := func(context.Context) error { return errStopped }
	unit := serverUnit{watchedUnit{stop: stop}, r.stopper}
	for _, tc := range []struct {
		order host.Order
		do    func(context.Context) error
		want  string
	}{
		{host.Order{Verb: membership.Regrade, To: fitness.EtcdOnly}, unit.StartAgain, errStopped.Error()},
		{host.Order{Verb: membership.Restart}, unit.StartAgain, errStopped.Error()},
		{host.Order{Verb: membership.Reboot}, func(ctx context.Context) error { return r.rebooter(stop)(ctx, r.takeDown("reboot")) }, errStopped.Error()},
		{host.Order{Verb: membership.Run}, func(ctx context.Context) error { return r.runProgram(ctx, r.takeDown("run no-such-program")) }, "there is no "},
		{host.Order{Verb: "a root command"}, func(ctx context.Context) error {
			machinetest.UseManager(t, failingManager{err: errStopped})
			return action.StopInMaintenance(ctx, r.s, "", 0, host.JobStop, "k3s.service")
		}, errStopped.Error()},
	} {
		r.awaitKeyStays()
		before, err := r.client.Get(t.Context(), ownAPIServer)
		r.must(err)
		err = tc.do(orderContext(t, tc.order))
		after, readErr := r.client.Get(t.Context(), ownAPIServer)
		r.must(readErr)
		wasDeleted := after.Count == 0 || after.Kvs[0].CreateRevision != before.Kvs[0].CreateRevision
		if err == nil || !strings.Contains(err.Error(), tc.want) || !wasDeleted {
			t.Errorf("%s: it has left the Service: %t; %v, want %s", tc.order.Verb, wasDeleted, err, tc.want)
		}
	}

	t.Log("a server that stops later is kept out, unless it is the last API server")
	var hasEnded atomic.Bool
	isPending := func(context.Context) bool { return !hasEnded.Load() }
	r.awaitKeyStays()
	r.must(r.stopAsPlanned(orderContext(t, host.Order{Verb: membership.Run}), func(context.Context) error { return nil }, isPending))
	r.awaitDeletions()
	_, err := r.client.Delete(t.Context(), otherAPIServer)
	r.must(err)
	r.awaitKeyStays()
	r.put(otherAPIServer, "")
	r.awaitDeletions()
	hasEnded.Store(true)
	r.awaitKeyStays()

	t.Log("without the Lease the API server stays in the Service")
	before, err := r.client.Get(t.Context(), ownAPIServer)
	r.must(err)
	if err := unit.StartAgain(orderContext(t, host.Order{Verb: membership.Restart, Term: 7})); !errors.Is(err, lease.ErrLost) {
		t.Errorf("without the Lease: %v", err)
	}
	stepDown := host.Order{Verb: membership.Regrade, To: fitness.EtcdOnly, Term: 7}
	if err := unit.StartAgain(orderContext(t, stepDown)); codeOf(err) != membership.GradeNotProven {
		t.Errorf("a step down without the Lease: %v, want %s", err, membership.GradeNotProven)
	}
	after, err := r.client.Get(t.Context(), ownAPIServer)
	r.must(err)
	if after.Count == 0 || after.Kvs[0].CreateRevision != before.Kvs[0].CreateRevision {
		t.Error("it has left the Service")
	}

	r.checkLeavesWithSlowLease()

	t.Log("the guards are checked after the clients have moved")
	r.awaitKeyStays()
	r.put("k3s/apiaddresses", `["127.0.0.1:6443"]`)
	left := r.client.Watch(t.Context(), ownAPIServer, clientv3.WithFilterPut())
	result := make(chan error)
	go func() { result <- unit.StartAgain(orderContext(t, host.Order{Verb: membership.Restart})) }()
	<-left
	r.other.Signal(syscall.SIGKILL)
	_, _ = r.other.Wait()
	r.put("k3s/apiaddresses", `["203.0.113.77:6443"]`)
	if err := <-result; err == nil || !strings.Contains(err.Error(), "the voter "+r.other.Name+" does not answer") {
		t.Errorf("after another voter has died: %v", err)
	}
}

// checkLeavesWithSlowLease has the first look at the Lease take all the time that the clients have.
func (r *stopRig) checkLeavesWithSlowLease() {
	r.t.Helper()
	plan, done, err := action.PlanStop(r.t.Context(), r.s, "", 0, r.log)
	r.must(err)
	defer done()
	plan.Lease = func(ctx context.Context) (clientv3.Cmp, error) {
		<-ctx.Done()
		return clientv3.Cmp{}, ctx.Err()
	}
	order := host.WithEnvelope(r.t.Context(), host.Envelope{Left: func() time.Duration { return 4500 * time.Millisecond }})
	before := r.deletions.Load()
	polltest.Until(r.t, 30*time.Second, "the API server leaves the Service although the Lease is slow", func() bool {
		err := stop.Server(order, stop.Guarded(plan), func(context.Context) error { return nil })
		return err == nil && r.deletions.Load() > before
	})
}

// awaitKeyStays waits until this API server has renewed its key ten times without a deletion.
func (r *stopRig) awaitKeyStays() {
	r.t.Helper()
	polltest.Every(r.t, 20*time.Millisecond, time.Minute, "the API server stays in the Service", func() error {
		got, err := r.client.Get(r.t.Context(), ownAPIServer)
		if err == nil && (got.Count == 0 || got.Kvs[0].Version <= 10) {
			err = errors.New("its key is new")
		}
		return err
	})
}

// failingManager fails every job.
type failingManager struct {
	machinetest.Services
	err error
}

func (m failingManager) Do(context.Context, services.Job) error { return m.err }
