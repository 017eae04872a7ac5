package k3s_test

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	core "k8s.io/api/core/v1"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/part"
	"suffrage/mesh-tests/scripted"
)

// reportMemory sets the available memory that a host's agent reports, in MiB of 8 GiB.
func reportMemory(t *testing.T, host string, mib int64) {
	t.Helper()
	scriptHost(t, host, scripted.Host{MemoryTotal: 8 << 30, MemoryAvailable: mib << 20})
}

// TestRegrade makes one voter's memory short, as its agent reads it: its server
// steps down to etcd-only, with the same member, and back up when its owner says so.
// Then it is swapped, and steps down before its member is removed. A client writes all the time.
func TestRegrade(t *testing.T) {
	part.In(part.K3s, part.RealK3sSwaps)
	if ranBeside(t) {
		return
	}
	// Two API servers, and a third voter without one by its owner's settings.
	f := &fleet{k3s.Empty(t, k3s.Options{Env: k3s.Steady}), t}
	etcdOnly := "disable-apiserver: true\ndisable-controller-manager: true\ndisable-scheduler: true\n"
	for _, name := range []string{"h1", "h2", "h3"} {
		h := f.Add(name)
		if name == "h3" {
			f.Configure(h, "server: "+f.Host("h1").ServerURL()+"\n"+etcdOnly)
		}
		f.Start(h)
		f.WaitVoting(h)
	}
	f.WaitAPI()
	f.Configure(f.Host("h1"), "server: "+f.Host("h2").ServerURL()+"\n")
	f.Wait("h2 has an API server", func(context.Context) error { return serves(f.Host("h2"), true) })
	f.Add("h4")

	reportMemory(t, "h2", 6<<10)
	s := run(f)
	for _, h := range []string{"h1", "h2", "h3"} {
		if said, err := s.says("host", "eligible", h); err != nil {
			t.Fatal(said)
		}
	}
	judge := f.written(t, "h1", "h3")
	member := f.member(t, "h2")

	reportMemory(t, "h2", 100) // of 8 GiB; the floor is 256 MiB
	down := s.regraded(t, "it steps down", fitness.EtcdOnly, nil)
	if down.By != membership.ByController {
		t.Errorf("it was asked for by %s", down.By)
	}
	f.Wait("h2 has no API server", func(context.Context) error { return serves(f.Host("h2"), false) })
	f.until(t, "its Node does not say so either", "h2", func(n *core.Node) bool { return n.Labels["node-role.kubernetes.io/control-plane"] == "" })
	s.grade(t, "h2", fitness.EtcdOnly)
	s.grade(t, "h3", fitness.EtcdOnly)
	s.grade(t, "h1", fitness.Full)
	said, err := s.says("plan")
	if err != nil || !strings.Contains(said, "grade-not-full(h2)") || strings.Contains(said, "grade-not-full(h3)") {
		t.Errorf("plan says (%v):\n%s", err, said)
	}

	reportMemory(t, "h2", 6<<10)
	s.regraded(t, "it steps up", fitness.Full, func() error {
		if said, err := s.says("regrade", "h2", "full", "--yes", "--by", "anna"); err != nil { // the cooldown holds
			return errors.New(said)
		}
		return nil
	})
	f.Wait("h2 has an API server again", func(context.Context) error { return serves(f.Host("h2"), true) })
	s.grade(t, "h2", fitness.Full)
	if now := f.member(t, "h2"); now != member {
		t.Errorf("the member of h2 is %s, and was %s", now, member)
	}
	f.untilMembers(t, "h1", "h1", "h2", "h3")

	if said, err := s.says("host", "eligible", "h4"); err != nil {
		t.Fatal(said)
	}
	swap := s.swap("h2", "h4")
	at := func(step string) int {
		return slices.IndexFunc(swap.Steps, func(r membership.StepRecord) bool { return r.Name == step })
	}
	if swap.Outcome != membership.Completed || at("regrade") < at("soak") || at("remove") < at("regrade") {
		t.Errorf("h2 did not step down between the soak and its removal: %+v", swap)
	}
	must(t, serves(f.Host("h4"), true))
	f.untilMembers(t, "h1", "h1", "h3", "h4")
	judge()
}

// serves is nil where the server leads to an API, or does not.
func serves(h *k3s.Host, want bool) error {
	c := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	r, err := c.Get(h.ServerURL() + "/version")
	if err != nil {
		return err
	}
	defer r.Body.Close()
	if got := r.StatusCode != http.StatusServiceUnavailable; got != want { // one that wants to know who asks is one
		return errors.New(r.Status)
	}
	return nil
}

// regraded waits for a regrade of h2, which is asked for unless it comes by itself.
func (s *suffrage) regraded(t *testing.T, what string, to fitness.Grade, ask func() error) (ended membership.Operation) {
	t.Helper()
	s.Wait(what, func(context.Context) error {
		if ask != nil {
			if err := ask(); err != nil {
				return err
			}
			ask = nil
		}
		all, err := s.listOperations()
		if err != nil {
			return err
		}
		if len(all) == 0 || all[0].To != to || all[0].Open() {
			said, _ := s.says("plan")
			return errors.New(said)
		}
		ended = all[0]
		return nil
	})
	t.Logf("%s: %s %s, %s", ended.Title(), ended.Outcome, ended.TurnedBack, ended.Ended.Sub(ended.Begun))
	if b, _ := json.MarshalIndent(ended, "", " "); ended.Outcome != membership.Completed || ended.Regrade != "h2" {
		t.Fatalf("%s", b)
	}
	return ended
}

// grade is that of a host by the status.
func (s *suffrage) grade(t *testing.T, host string, want fitness.Grade) {
	t.Helper()
	text, err := s.says("status", "-o", "json")
	var status struct {
		Hosts []struct {
			Host  string        `json:"host"`
			Grade fitness.Grade `json:"grade"`
		} `json:"hosts"`
	}
	if err != nil || json.Unmarshal([]byte(text), &status) != nil {
		t.Fatalf("status: %v: %s", err, text)
	}
	for _, h := range status.Hosts {
		if h.Host == host && h.Grade != want {
			t.Errorf("%s is told as %q, want %s", host, h.Grade, want)
		}
	}
}
