package backup

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/fitness"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/rules/retention"
	"suffrage/internal/service/agent"
	"suffrage/membership/etcd"
	"suffrage/snapshots"
)

func TestMain(m *testing.M) {
	membertest.Main()
	os.Exit(m.Run())
}

// voterLab saves real snapshots of a cluster's first member.
type voterLab struct {
	*lab
	cluster *membertest.Cluster
	config  etcd.Config
}

func newVoterLab(t *testing.T, voters int) voterLab {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	l := voterLab{newLab(t), membertest.New(t, membertest.Options{Size: voters}), etcd.DefaultConfig()}
	l.config.Endpoints, l.config.Timeout = l.cluster.Endpoints(), fitness.Duration(10*time.Second)
	l.Save = func(ctx context.Context, to snapshots.Archive, kind retention.Kind, claim func(int64) error) (snapshots.Saved, error) {
		if err := claim(l.size); err != nil {
			return snapshots.Saved{}, err
		}
		return to.Save(ctx, l.source(0), kind, nil)
	}
	l.PredictDoubt = func(ctx context.Context, in snapshots.Archive) (string, error) {
		return in.PredictDoubt(ctx, l.source(0))
	}
	return l
}

func (l voterLab) source(member int) snapshots.Source {
	l.t.Helper()
	ob := etcd.NewObserver(l.config, etcd.Options{HostOf: l.cluster.HostOf, ReadOnly: true}).Observe(l.t.Context())
	src, err := snapshots.SourceOf(ob, l.config, l.cluster.Members[member].Name)
	must(l.t, err)
	src.HashKeys = func(ctx context.Context, host string, revision int64) (string, error) {
		other, err := snapshots.SourceOf(ob, l.config, host)
		must(l.t, err)
		return etcd.HashKeys(ctx, other.Etcd, revision)
	}
	return src
}

func (l voterLab) scheduled(times int) {
	l.t.Helper()
	for range times {
		must(l.t, l.Scheduled(l.t.Context()))
		l.attempt(l.t.Context(), false)
	}
}

// backups returns the names of all snapshots and copies, each after its place.
func (l voterLab) backups() (names []string) {
	l.t.Helper()
	files, err := snapshots.List(l.Dir)
	must(l.t, err)
	for _, f := range files {
		names = append(names, f.Name())
	}
	for place, s := range map[string]*shelf{"h2:": l.h2, "bucket/": l.bucket} {
		for _, name := range s.names() {
			names = append(names, place+name)
		}
	}
	return names
}

// wantAlso checks that all earlier backups are there, and how many more each of the three places has.
func (l voterLab) wantAlso(earlier []string, more int) {
	l.t.Helper()
	now := l.backups()
	if slices.ContainsFunc(earlier, func(name string) bool { return !slices.Contains(now, name) }) || len(now) != len(earlier)+3*more {
		l.t.Errorf("it had %v, and has %v; want %d more in each place", earlier, now, more)
	}
}

func TestExtraBackupsDeleteNoOthers(t *testing.T) {
	l := newVoterLab(t, 1)
	_, err := snapshots.Archive{Dir: l.Dir}.Save(t.Context(), l.source(0), retention.Owner, nil)
	must(t, err)
	l.scheduled(keep)
	earlier := l.backups()
	for range 5 {
		if f, err := l.Now(t.Context()); err != nil || f.Failed != "" {
			t.Fatalf("%+v, %v", f, err)
		}
	}
	l.wantAlso(earlier, keep)
}

func TestDamagedVoterMakesNoProvenBackup(t *testing.T) {
	l := newVoterLab(t, 3)
	client, err := l.config.Client()
	must(t, err)
	defer func() { must(t, client.Close()) }()
	for i := range 9 {
		_, err := client.Put(t.Context(), fmt.Sprint("key", i%3), fmt.Sprint("the balance is 10", i))
		must(t, err)
	}
	l.scheduled(keep)
	good, earlier := *l.Facts(), l.backups()
	if good.Failed != "" || good.Proven == 0 {
		t.Fatalf("before the damage: %+v", good)
	}
	stop := func(m *membertest.Member) {
		m.Signal(syscall.SIGTERM)
		_, err := m.Wait()
		must(t, err)
	}
	saveElsewhere := func(why string, src snapshots.Source, want snapshots.Doubt, files int) {
		t.Helper()
		dir := t.TempDir()
		saved, err := snapshots.Save(t.Context(), src, dir, nil)
		all, globErr := filepath.Glob(dir + "/*")
		must(t, err, globErr)
		if saved.Doubt != want || snapshots.DoubtOf(saved.Path) != want || len(all) != files {
			t.Errorf("%s: the doubt is %q, want %q; it wrote %v", why, saved.Doubt, want, all)
		}
	}

	first := l.cluster.Members[0]
	stop(first)
	membertest.Damage(t, first.Config.DataDir, "the balance is 108", "the balance is 908")
	first.Start(false, false)
	first.WaitServing()
	_, err = client.Compact(t.Context(), 6, clientv3.WithCompactPhysical())
	must(t, err)

	l.scheduled(keep + 1)
	f, err := l.Now(t.Context())
	must(t, err)
	if f.Doubt != string(snapshots.DataDiffer) || !strings.Contains(f.Failed, "not proven") || f.Sent != good.Sent || f.Proven != good.Proven {
		t.Errorf("the facts went from %+v to %+v", good, f)
	}
	l.wantAlso(earlier, 2)
	if latest, err := snapshots.Latest(l.Dir); err == nil {
		t.Errorf("the latest snapshot is %+v", latest)
	}
	saveElsewhere("the damaged voter", l.source(0), snapshots.DataDiffer, 2)
	saveElsewhere("a sound voter", l.source(1), "", 1)

	stop(l.cluster.Members[2])
	saveElsewhere("one against one", l.source(1), snapshots.DataDiffer, 2)

	alone := l.source(0)
	alone.Cluster.Reached = nil
	if saved, err := l.archive().Save(t.Context(), alone, retention.Extra, nil); err != nil || saved.Doubt != snapshots.DataDiffer {
		t.Errorf("while no other voter can be asked: %+v, %v", saved, err)
	}
}

// No controller runs here, so only the save itself can find the damage.
func TestBigDamagedVoterDisplacesNothing(t *testing.T) {
	l := newVoterLab(t, 3)
	client, err := l.config.Client()
	must(t, err)
	defer func() { must(t, client.Close()) }()
	_, err = client.Put(t.Context(), "account", "the balance is 100")
	must(t, err)
	for i := range etcd.SmallDatabase>>20 + 2 {
		_, err := client.Put(t.Context(), fmt.Sprint("big", i), strings.Repeat("x", 1<<20))
		must(t, err)
	}
	l.scheduled(keep)
	good, earlier, roomy := *l.Facts(), l.backups(), l.Disk
	if good.Failed != "" || good.Proven == 0 {
		t.Fatalf("before the damage: %+v", good)
	}
	membertest.Damage(t, l.cluster.Members[0].Config.DataDir, "the balance is 100", "the balance is 900")

	l.size = l.state.Snapshot.Size
	l.Disk = newTestDisk(l.Dir, keep*l.size+l.size/2)
	l.Verify = func(context.Context, string) error { return nil }
	if err := l.Scheduled(t.Context()); err == nil || !strings.Contains(err.Error(), "has no room") {
		t.Errorf("on a full disk: %v", err)
	}
	l.wantAlso(earlier, 0)

	l.Disk = roomy
	f, err := l.Now(t.Context())
	must(t, err)
	if f.Doubt != string(snapshots.DataDiffer) || f.Sent != good.Sent || f.Proven != good.Proven {
		t.Errorf("the facts went from %+v to %+v", good, f)
	}
	l.wantAlso(earlier, 1)
	if saved, err := snapshots.Save(t.Context(), l.source(1), t.TempDir(), nil); err != nil || saved.Doubt != "" {
		t.Errorf("a sound voter: %+v, %v", saved, err)
	}
}

func TestAgentHashesItsVoter(t *testing.T) {
	l, hash := newLab(t), strings.Repeat("ab", 32)
	l.HashKeys = func(_ context.Context, revision int64) (string, error) {
		return map[int64]string{7: hash, 8: "no hash"}[revision], map[int64]error{9: errBroken}[revision]
	}
	_, as := startHostWith(t, func(s Server) agent.Backups {
		s.Worker = l.Worker
		return s
	})
	if !l.lock(t.Context()) { // its own backup must not hold the answer up
		t.Fatal("no lock")
	}
	if got, err := as["h1"].Agents.HashKeys(t.Context(), "h2", 7); err != nil || got != hash {
		t.Errorf("got %q, %v", got, err)
	}
	for revision, want := range map[int64]string{0: "is not a revision", 8: "no hash", 9: errBroken.Error()} {
		if got, err := as["h1"].Agents.HashKeys(t.Context(), "h2", revision); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("revision %d: got %q, %v; want %q", revision, got, err, want)
		}
	}
}
