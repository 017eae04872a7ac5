package standby

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/membership/host"

	"github.com/google/go-cmp/cmp"
)

func nobody(context.Context) (string, error) { return "", nil }

// tree is everything below a root but the clocks of directories.
func (r *rig) tree() (out []string) {
	r.t.Helper()
	r.must(filepath.WalkDir(r.Root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		st := info.Sys().(*syscall.Stat_t)
		line := fmt.Sprintf("%s %s %d:%d", strings.TrimPrefix(path, r.Root), info.Mode(), st.Uid, st.Gid)
		if info.Mode().IsRegular() {
			b, err := os.ReadFile(path)
			r.must(err)
			line += " " + checksum(b) + " " + info.ModTime().String()
		}
		out = append(out, line)
		return nil
	}))
	return out
}

func (r *rig) prepare() []string {
	r.t.Helper()
	did, err := r.Prepare(r.t.Context(), false)
	r.must(err)
	return did
}

func (r *rig) remove() []string {
	r.t.Helper()
	did, err := r.Remove(r.t.Context(), false, nobody)
	r.must(err)
	return did
}

// Dry, it changes nothing; then it does what it said; given again it changes no
// file; and removed, the host is what it was.
func TestPrepareAndRemove(t *testing.T) {
	for _, tt := range []struct {
		why string
		rig func(t *testing.T) *rig
	}{
		{"etcd", newRig},
		{"k3s", k3sRig},
		{"a data directory that is there, with a file of another", func(t *testing.T) *rig {
			r := newRig(t)
			r.put(r.Data+"/theirs", "x")
			return r
		}},
		{"a unit of another version, and a mode that is too wide", func(t *testing.T) *rig {
			r := newRig(t)
			r.put(byHand.unitDir+"/"+agentUnit, "[Unit]\nDescription=of last year\n")
			r.put(r.Data+"/theirs", "x")
			r.must(os.Chmod(r.underRoot(r.Data), 0o777))
			return r
		}},
		{"a package", packageRig},
		{"a package, with K3s", func(t *testing.T) *rig { return installPackage(k3sRig(t)) }},
	} {
		t.Run(tt.why, func(t *testing.T) {
			r := tt.rig(t)
			if r.K3s != nil && os.Geteuid() != 0 {
				t.Skip("SKIPPED: what K3s has is root's")
			}
			r.must(r.systemd.Reload(t.Context()))
			before := r.tree()
			would, err := r.Prepare(t.Context(), true)
			r.must(err)
			if diff := cmp.Diff(before, r.tree()); diff != "" {
				t.Fatalf("dry it changed:\n%s", diff)
			}
			did := r.prepare()
			if diff := cmp.Diff(would, did); diff != "" || len(did) == 0 {
				t.Errorf("said, and did:\n%s", diff)
			}
			if got := r.amiss(); len(got) > 0 {
				t.Errorf("prepared: %v", got)
			}
			after := r.tree()
			if again := r.prepare(); len(again) > 0 {
				t.Errorf("again: %q", again)
			}
			if diff := cmp.Diff(after, r.tree()); diff != "" {
				t.Errorf("again it changed:\n%s", diff)
			}

			r.put(r.Data+"/agent/probe", "x") // what its agent writes
			r.put(r.Datastore+".removed-1/member/wal/0.wal", "x")
			r.systemd.running[agentUnit] = true
			r.remove()
			aside, _ := filepath.Glob(r.underRoot(r.Data) + ".removed-*")
			if len(aside) != 1 {
				t.Fatalf("aside: %v", aside)
			}
			if _, err := os.Stat(filepath.Join(aside[0], "fence.json")); err != nil {
				t.Error(err)
			}
			r.must(os.RemoveAll(aside[0]))
			if r.K3s != nil {
				r.must(os.RemoveAll(r.underRoot("/var/lib/rancher")))
				// K3s's agent stays on: it is what a host without a vote runs.
				r.must(os.Remove(r.underRoot(dropInDir + "/multi-user.target.wants/" + r.K3s.AgentUnit)))
				r.must(os.Remove(r.underRoot(dropInDir + "/multi-user.target.wants")))
			}
			if diff := cmp.Diff(before, r.tree()); diff != "" {
				t.Errorf("removed:\n%s", diff)
			}
			_, fragment, _ := r.systemd.text(agentUnit)
			if r.systemd.running[agentUnit] != (fragment != "" && r.detectLayout() == byHand) {
				t.Error("an agent of ours was stopped, one that was there before was not")
			}
			if again := r.remove(); len(again) > 0 {
				t.Errorf("removed again: %q", again)
			}
		})
	}
}

// The owner enables the service that holds the virtual IP, also where the package brought it.
func TestRemoveStopsTheAddress(t *testing.T) {
	for why, r := range map[string]*rig{"by hand": newRig(t), "a package": packageRig(t)} {
		r.Address = true
		if r.detectLayout() == packaged {
			for _, unit := range []string{addressUnit, addressTarget} {
				r.put(packaged.unitDir+"/"+unit, strings.ReplaceAll(readEmbedded(unit), byHand.program, packaged.program))
			}
		}
		r.must(r.systemd.Reload(t.Context()))
		r.prepare()
		r.must(r.systemd.Enable(t.Context(), addressUnit, true))
		r.systemd.running[addressUnit] = true
		did := r.remove()
		if _, err := os.Lstat(r.systemd.link(addressUnit)); r.systemd.running[addressUnit] || !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("%s: %s runs: %v, enabled: %v; did %q", why, addressUnit, r.systemd.running[addressUnit], err == nil, did)
		}
	}
}

// The package took over a host that an earlier release had prepared. Neither command
// brings back the units that the package replaced.
func TestPackageTakesOver(t *testing.T) {
	r := newRig(t)
	r.put(byHand.unitDir+"/"+controllerUnit, "[Unit]\nDescription=of last year\n")
	r.prepare()
	for _, unit := range []string{agentUnit, memberUnit, controllerUnit, programUnit, HandoverUnit} {
		r.must(os.Remove(r.underRoot(byHand.unitDir + "/" + unit)))
	}
	installPackage(r)
	r.must(r.systemd.Reload(t.Context()))
	if did := r.prepare(); len(did) > 0 {
		t.Errorf("prepared again: %q", did)
	}
	if got := r.amiss(); len(got) > 0 {
		t.Errorf("prepared: %v", got)
	}
	r.remove()
	if left, _ := os.ReadDir(r.underRoot(byHand.unitDir)); len(left) > 0 {
		t.Errorf("removed: %v hides the package's units", left)
	}
	if _, err := os.Stat(r.underRoot(packaged.unitDir + "/" + agentUnit)); err != nil {
		t.Error(err)
	}
}

// Died anywhere, either command ends where it would have ended when given again.
func TestPrepareDiesAnywhere(t *testing.T) {
	for n := 0; ; n++ {
		r := newRig(t)
		before := r.tree()
		todo, err := r.planPrepare(t.Context())
		r.must(err)
		if n > len(todo) {
			break
		}
		m, err := r.newManifest()
		r.must(err)
		unlock, err := r.lockManifest()
		r.must(err)
		for i, a := range todo[:n] {
			if a.Kind != "" {
				m.recordChange(a.change)
			}
			r.must(r.saveManifest(m))
			if i < n-1 { // of the last one only the intent is on the disk
				r.must(a.apply(t.Context()))
			}
		}
		unlock()
		if n%2 == 0 {
			r.prepare()
			if got := r.amiss(); len(got) > 0 {
				t.Errorf("died before %d, prepared again: %v", n, got)
			}
		}
		r.remove()
		aside, _ := filepath.Glob(r.underRoot(r.Data) + ".removed-*")
		for _, a := range aside {
			r.must(os.RemoveAll(a))
		}
		_ = os.Remove(r.underRoot(manifestDir)) // of n == 0: the lock was taken and nothing done
		if diff := cmp.Diff(before, r.tree()); diff != "" {
			t.Errorf("died before %d, removed:\n%s", n, diff)
		}
	}
}

func TestRemoveIsRefused(t *testing.T) {
	for _, tt := range []struct {
		why   string
		do    func(r *rig)
		votes func(context.Context) (string, error)
		want  string
	}{
		{"it runs", func(r *rig) { r.systemd.running[memberUnit] = true }, nobody, "runs: move its vote"},
		{"its role file", func(r *rig) { r.put(r.Data+"/role.json", `{"role":"voter"}`) }, nobody, "role file says voter"},
		{"the list has it", func(*rig) {}, func(context.Context) (string, error) { return "learner", nil }, "as a learner"},
		{"nobody answers", func(*rig) {}, func(context.Context) (string, error) { return "", errors.New("no quorum") }, "no quorum"},
		{"no systemd", func(r *rig) { r.systemd.err = errors.New("no bus") }, nobody, "no bus"},
	} {
		r := newRig(t)
		r.prepare()
		tt.do(r)
		before := r.tree()
		_, err := r.Remove(t.Context(), false, tt.votes)
		if !errors.Is(err, ErrMember) || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v", tt.why, err)
		}
		if diff := cmp.Diff(before, r.tree()); diff != "" {
			t.Errorf("%s: refused, it changed:\n%s", tt.why, diff)
		}
	}
}

// What somebody changed since is his, and is left.
func TestRemoveLeavesWhatWasChanged(t *testing.T) {
	r := newRig(t)
	r.prepare()
	r.put(byHand.unitDir+"/"+agentUnit, "mine")
	did := r.remove()
	if got, err := os.ReadFile(r.underRoot(byHand.unitDir + "/" + agentUnit)); string(got) != "mine" || !slices.ContainsFunc(did, func(s string) bool { return strings.HasSuffix(s, "which was changed since") }) {
		t.Errorf("%q %v %q", got, err, did)
	}
}

func TestPrepareIsRefused(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	for _, tt := range []struct {
		why  string
		do   func(r *rig)
		want string
	}{
		{"no user", func(r *rig) { r.put("/etc/passwd", "") }, "useradd"},
		{"a server elsewhere", func(r *rig) { r.put(byHand.unitDir+"/"+memberUnit, "x"); r.systemd.running[memberUnit] = true }, "look at member.data_dir"},
		{"no systemd", func(r *rig) { r.systemd.err = errors.New("no bus") }, "no bus"},
		{"no user namespaces", func(r *rig) { r.put("/proc/sys/user/max_user_namespaces", "0\n") }, "sysctl user.max_user_namespaces"},
		{"a link for a unit", func(r *rig) {
			r.must(os.MkdirAll(r.underRoot(byHand.unitDir), 0o755))
			r.must(os.Symlink("/etc/passwd", r.underRoot(byHand.unitDir+"/"+agentUnit)))
		}, "neither a file nor a directory"},
		{"a manifest of another", func(r *rig) {
			r.must(os.Mkdir(r.underRoot(manifestDir), 0o777))
			r.must(os.Chmod(r.underRoot(manifestDir), 0o777))
		}, "with mode 0700"},
	} {
		r := newRig(t)
		tt.do(r)
		before := r.tree()
		if _, err := r.Prepare(t.Context(), false); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v", tt.why, err)
		}
		if diff := cmp.Diff(before, r.tree()); diff != "" {
			t.Errorf("%s: refused, it changed:\n%s", tt.why, diff)
		}
	}
}

// A member that has just started has no datastore yet. Its host still is no standby.
func TestPrepareBesideANewMember(t *testing.T) {
	r := newRig(t)
	r.put(byHand.unitDir+"/"+memberUnit, "x")
	r.systemd.running[memberUnit] = true
	written := make(chan struct{})
	time.AfterFunc(300*time.Millisecond, func() { defer close(written); r.put(r.Datastore+"/member/wal/0.wal", "x") })
	_, err := r.Prepare(t.Context(), false)
	<-written
	if s, serr := r.readStanding(); err != nil || serr != nil || s.Fence != "" {
		t.Errorf("%v; %+v, %v", err, s, serr)
	}
}

// Nothing that the services' user has put into his directory leads root out of it.
func TestPrepareFollowsNoLink(t *testing.T) {
	r := newRig(t)
	r.must(os.Mkdir(r.underRoot(r.Data), 0o750))
	r.put("/etc/precious", "x")
	for _, name := range []string{"fence.json.new", ".fence.json.new", ".fence.json.prepared"} {
		r.must(os.Symlink("../../../etc/precious", filepath.Join(r.underRoot(r.Data), name)))
	}
	r.prepare()
	if got, err := os.ReadFile(r.underRoot("/etc/precious")); string(got) != "x" {
		t.Errorf("%q %v", got, err)
	}
	if err := r.checkFence(); err.State != OK {
		t.Error(err)
	}
}

// An agent that runs may be given an order between the look and the fence.
func TestNoFenceForAHostThatWasGivenAVote(t *testing.T) {
	r := newRig(t)
	todo, err := r.planPrepare(t.Context())
	r.must(err)
	r.must(os.MkdirAll(r.underRoot(r.Data), 0o700))
	r.put(r.Data+"/role.json", `{"role":"voter"}`)
	tried := false
	for _, a := range todo {
		if strings.HasPrefix(a.description, "put up the fence") {
			tried = true
			if err := a.apply(t.Context()); err == nil || !strings.Contains(err.Error(), "an order was carried out") {
				t.Errorf("%s: %v", a.description, err)
			}
		}
	}
	if _, err := os.Lstat(r.underRoot(r.Data + "/fence.json")); err == nil || !tried {
		t.Errorf("a voter is fenced (%v), or no fence was planned: %t", err, tried)
	}
}

// From before the look whether the host votes no member can be started.
func TestNoStartWhileItIsRemoved(t *testing.T) {
	r := newRig(t)
	r.Founder = true // so that no fence keeps it from starting
	r.prepare()
	asked := false
	_, err := r.Remove(t.Context(), false, func(context.Context) (string, error) {
		asked = true
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		if err := host.Begin(ctx, r.underRoot(r.Data)); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a start: %v", err)
		}
		return "", nil
	})
	if err != nil || !asked {
		t.Errorf("%v, asked %t", err, asked)
	}
}

// ownersUnit is a server that stopping Suffrage's units does not stop.
type ownersUnit struct{ host.Unit }

func (ownersUnit) State(context.Context) (host.UnitState, error) {
	return host.UnitState{Running: true}, nil
}

func TestLastHostMovesNoDataWhileEtcdRuns(t *testing.T) {
	r := newRig(t)
	r.prepare()
	r.put(r.Datastore+"/member/wal/0.wal", "votes")
	r.EndsCluster, r.Socket = true, ownersUnit{}
	before := r.tree()
	if _, err := r.Remove(t.Context(), false, nil); err == nil || !strings.Contains(err.Error(), "still runs") {
		t.Errorf("it left beside a running etcd: %v", err)
	}
	if diff := cmp.Diff(before, r.tree()); diff != "" {
		t.Errorf("it changed:\n%s", diff)
	}
}
