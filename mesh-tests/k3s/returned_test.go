package k3s_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/membership/host"
	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/part"
)

// TestReturned: a server dies and is removed, and comes back as it was. K3s goes on there
// without an etcd. Suffrage stops it and fences it, so that it does not join again, though
// its unit starts it again and again.
func TestReturned(t *testing.T) {
	part.In(part.K3s, part.RealK3sServers)
	if ranBeside(t) {
		return
	}
	f := &fleet{k3s.New(t, k3s.Options{Split: true, Env: k3s.Steady}), t}
	s := run(f)
	for _, h := range []string{"h1", "h2", "h3"} {
		if said, err := s.says("host", "eligible", h); err != nil {
			t.Fatal(said)
		}
	}
	h3 := f.Host("h3")
	members, err := f.Members(t.Context(), f.Host("h1"))
	must(t, err)
	id := ""
	for _, m := range members {
		if m.Name == f.member(t, "h3") {
			id = fmt.Sprintf("%x", m.ID)
		}
	}
	f.reason(t, "h3", "MemberNotLearner") // K3s removes no member whose Node it has not marked yet
	must(t, h3.Kill())
	f.Wait("it is removed", func(context.Context) error {
		if said, err := s.says("remove-dead", "h3", "--confirm", "remove h3 "+id, "--by", "anna"); err != nil {
			return errors.New(said)
		}
		return nil
	})
	f.untilMembers(t, "h1", "h1", "h2")

	// It was fenced, since its agent answered. A host whose agent is away too has no fence.
	must(t, h3.Stop(t.Context()))
	aside, err := filepath.Glob(h3.Datastore() + ".removed-*")
	if err != nil || len(aside) != 1 {
		t.Fatalf("datastores aside: %v, %v", aside, err)
	}
	// A playbook starts K3s without its unit. K3s itself obeys the fence in its data directory.
	if said := h3.RunWithoutUnit(t.Context(), "--cluster-init", "--server="); !strings.Contains(said, "invalid state for wal directory") {
		t.Fatalf("K3s starts on a former server:\n%s", said)
	}
	must(t, os.RemoveAll(h3.Datastore()))
	must(t, os.Rename(aside[0], h3.Datastore()))
	must(t, os.Remove(filepath.Join(h3.Fence, "fence.json")))
	f.Start(h3)
	f.Wait("it is stopped and fenced", func(context.Context) error {
		if h3.Running() || host.Fenced(h3.Fence) == nil {
			return fmt.Errorf("running %t, fence %v", h3.Running(), host.Fenced(h3.Fence))
		}
		return nil
	})
	time.Sleep(4 * h3.Restart) // long enough for what must not come
	f.untilMembers(t, "h1", "h1", "h2")
	if h3.Running() {
		t.Error("it was started again")
	}
}
