package standby

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/internal/host/manifest"

	"github.com/google/go-cmp/cmp"
)

func TestPrepareIsRefused(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	for _, tt := range []struct {
		why  string
		do   func(r *rig)
		want string
	}{
		{"no user", func(r *rig) { r.Put("/etc/passwd", "") }, "useradd"},
		{"a server elsewhere", func(r *rig) { r.Put(byHand.unitDir+"/"+memberUnit, "x"); r.Units.Running[memberUnit] = true },
			"look at member.data_dir"},
		{"no systemd", func(r *rig) { r.Units.Err = errors.New("no bus") }, "no bus"},
		{"no user namespaces", func(r *rig) { r.Put("/proc/sys/user/max_user_namespaces", "0\n") }, "sysctl user.max_user_namespaces"},
		{"a link for a unit", func(r *rig) {
			r.Must(os.MkdirAll(r.underRoot(byHand.unitDir), 0o755))
			r.Must(os.Symlink("/etc/passwd", r.underRoot(byHand.unitDir+"/"+agentUnit)))
		}, "neither a file nor a directory"},
		{"a manifest of another", func(r *rig) {
			r.Must(os.Mkdir(r.underRoot(manifest.Dir), 0o777))
			r.Must(os.Chmod(r.underRoot(manifest.Dir), 0o777))
		}, "with mode 0700"},
	} {
		r := newRig(t)
		tt.do(r)
		before := r.Tree()
		if _, err := r.Prepare(t.Context(), false); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v", tt.why, err)
		}
		if diff := cmp.Diff(before, r.Tree()); diff != "" {
			t.Errorf("%s: refused, it changed:\n%s", tt.why, diff)
		}
	}
}

// A member that has just started has no datastore yet. Its host still is no standby.
func TestPrepareBesideANewMember(t *testing.T) {
	r := newRig(t)
	r.Put(byHand.unitDir+"/"+memberUnit, "x")
	r.Units.Running[memberUnit] = true
	written := make(chan struct{})
	time.AfterFunc(300*time.Millisecond, func() { defer close(written); r.Put(r.Datastore+"/member/wal/0.wal", "x") })
	_, err := r.Prepare(t.Context(), false)
	<-written
	if s, serr := r.ReadStanding(); err != nil || serr != nil || s.Fence != "" {
		t.Errorf("%v; %+v, %v", err, s, serr)
	}
}

// Nothing that the services' user has put into his directory leads root out of it.
func TestPrepareFollowsNoLink(t *testing.T) {
	r := newRig(t)
	r.Must(os.Mkdir(r.underRoot(r.Data), 0o750))
	r.Put("/etc/precious", "x")
	for _, name := range []string{"fence.json.new", ".fence.json.new", ".fence.json.prepared"} {
		r.Must(os.Symlink("../../../etc/precious", filepath.Join(r.underRoot(r.Data), name)))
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
	todo, err := r.PlanPrepare(t.Context())
	r.Must(err)
	r.Must(os.MkdirAll(r.underRoot(r.Data), 0o700))
	r.Put(r.Data+"/role.json", `{"role":"voter"}`)
	tried := false
	for _, a := range todo {
		if strings.HasPrefix(a.Description, "put up the fence") {
			tried = true
			if err := a.Apply(t.Context()); err == nil || !strings.Contains(err.Error(), "an order was carried out") {
				t.Errorf("%s: %v", a.Description, err)
			}
		}
	}
	if _, err := os.Lstat(r.underRoot(r.Data + "/fence.json")); err == nil || !tried {
		t.Errorf("a voter is fenced (%v), or no fence was planned: %t", err, tried)
	}
}
