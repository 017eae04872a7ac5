package etcd

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"suffrage/internal/base/poll"
	"suffrage/internal/base/reuse"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership"
)

// routineRounds observes a real cluster as an idle controller does.
type routineRounds struct {
	*Observer
	t       *testing.T
	ctx     context.Context
	cluster *membertest.Cluster
	standby *membertest.Member
}

func newRoutineRounds(t *testing.T, voters int) *routineRounds {
	if voters > 1 && testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	t.Parallel()
	c := membertest.New(t, membertest.Options{Size: voters, TLS: true})
	cfg := DefaultConfig()
	cfg.Endpoints, cfg.CA, cfg.Cert, cfg.Key = c.Endpoints(), c.CA, c.Cert, c.Key
	standby := c.Another()
	cfg.Endpoints = append(cfg.Endpoints, standby.Config.AdvertiseClient)
	ctx, closeKept := reuse.Allow(t.Context())
	t.Cleanup(closeKept)
	return &routineRounds{NewObserver(cfg, Options{HostOf: c.HostOf}), t, ctx, c, standby}
}

func (r *routineRounds) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// kept returns what the last round has kept, or nil.
func (r *routineRounds) kept() *steadyCluster {
	s, ok := reuse.Take(r.ctx, steadyKey{}).(*steadyCluster)
	if ok {
		reuse.Keep(r.ctx, steadyKey{}, s)
	}
	return s
}

// waitConfirmed returns the first observation that reuses the connections.
func (r *routineRounds) waitConfirmed() (ob Observation) {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(r.ctx, membertest.Patience)
	defer cancel()
	for poll.Sleep(ctx, 20*time.Millisecond) {
		before := r.kept()
		if ob = r.Observe(ctx); before != nil && r.kept() == before {
			return ob
		}
	}
	r.t.Fatalf("no round has reused its connections; the last: %+v", ob)
	return ob
}

func (r *routineRounds) firstConn() *Conn { return r.kept().conns[r.cfg.Endpoints[0]] }

func (r *routineRounds) useCertificateUntil(end time.Time) {
	r.cfg.Cert = filepath.Join(r.t.TempDir(), "client.crt")
	r.must(os.WriteFile(r.cfg.Cert, r.cluster.EndsAt(r.t, end), 0o600))
}

func TestRoutineRoundSeesWhatAFullOneSees(t *testing.T) {
	r := newRoutineRounds(t, 1)
	confirmed := r.waitConfirmed()
	moving := cmpopts.IgnoreFields(membership.Member{}, "RaftIndex", "AppliedIndex", "DBSize", "DBInUse")
	if diff := cmp.Diff(r.Observe(t.Context()), confirmed, moving, cmpopts.IgnoreFields(Observation{}, "At")); diff != "" {
		t.Error(diff)
	}
	if a, b := r.waitConfirmed(), r.waitConfirmed(); b.Members[0].RaftIndex <= a.Members[0].RaftIndex {
		t.Error("a routine round made no write check")
	}
}

func TestRoutineRoundConnectsAnew(t *testing.T) {
	r := newRoutineRounds(t, 1)
	for reason, change := range map[string]func(){
		"a minute":               func() { r.firstConn().created = time.Now().Add(-time.Minute) },
		"an expired certificate": func() { r.firstConn().expires = time.Now() },
		"a renewed certificate":  func() { r.useCertificateUntil(time.Now().Add(time.Hour)) },
		"an election":            func() { r.kept().raft.term-- },
	} {
		r.waitConfirmed()
		old := r.kept()
		change()
		if r.Observe(r.ctx); r.kept() == old || old.conns[r.cfg.Endpoints[0]].Ping(r.ctx) == nil {
			t.Errorf("the old connection is still open after %s", reason)
		}
	}
	end := time.Now().Add(30 * time.Minute).Truncate(time.Second)
	r.useCertificateUntil(end)
	if r.waitConfirmed(); !r.firstConn().expires.Equal(end) {
		t.Errorf("the connection ends at %v, its certificate at %v", r.firstConn().expires, end)
	}
}

func TestNextRoutineRoundSeesAChange(t *testing.T) {
	third := func(ob Observation) bool {
		return slices.ContainsFunc(ob.Members, func(m membership.Member) bool { return m.Host == "h3" && !m.Responding })
	}
	signal := func(s syscall.Signal, members ...int) func(*routineRounds) {
		return func(r *routineRounds) {
			for _, i := range members {
				r.cluster.Members[i].Signal(s)
			}
			time.Sleep(200 * time.Millisecond) // signals arrive after the call returns
		}
	}
	for name, c := range map[string]struct {
		voters int
		change func(*routineRounds)
		seen   func(Observation) bool
	}{
		"a dead voter":   {3, signal(syscall.SIGKILL, 2), third},
		"a frozen voter": {3, signal(syscall.SIGSTOP, 2), third},
		"a voter alone":  {3, signal(syscall.SIGSTOP, 0, 1), third},
		"a learner": {1, func(r *routineRounds) {
			learner := &pb.MemberAddRequest{PeerURLs: []string{r.standby.Config.AdvertisePeer}, IsLearner: true}
			_, err := r.firstConn().cluster().MemberAdd(r.ctx, learner)
			r.must(err)
		}, func(ob Observation) bool { return len(ob.Members) == 2 }},
		"an alarm": {1, func(r *routineRounds) {
			alarm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: r.kept().raft.leader, Alarm: pb.AlarmType_NOSPACE}
			before := ReportsNoSpace(r.ctx, r.cfg, r.cfg.Endpoints[0])
			_, err := r.firstConn().maintenance().Alarm(r.ctx, alarm)
			if r.must(err); before || !ReportsNoSpace(r.ctx, r.cfg, r.cfg.Endpoints[0]) {
				r.t.Error("ReportsNoSpace does not follow the alarm")
			}
		}, func(ob Observation) bool { return len(ob.Alarms) == 1 }},
		"a second cluster": {1, func(r *routineRounds) {
			r.standby.Config.InitialCluster = map[string]string{r.standby.Config.Name: r.standby.Config.AdvertisePeer}
			r.standby.Start(true, false)
			r.standby.WaitServing()
		}, func(ob Observation) bool { return len(ob.Clusters) == 2 }},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRoutineRounds(t, c.voters)
			r.waitConfirmed()
			c.change(r)
			if ob := r.Observe(r.ctx); !c.seen(ob) || r.kept() != nil {
				t.Errorf("it has missed the change, or kept its connections: %+v", ob)
			}
		})
	}
}
