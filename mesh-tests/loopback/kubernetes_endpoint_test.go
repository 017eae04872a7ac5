package loopback

import (
	"context"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/mesh-tests/history"
	"suffrage/mesh-tests/kubetest"
)

// everyVoter makes TestKubernetesEndpoint swap all three voters, one after the
// other; one of them takes a minute, of which most is the cooldown.
const everyVoter = "SUFFRAGE_EVERY_VOTER"

const clock = "15:04:05.000"

// TestKubernetesEndpoint puts a Kubernetes API server behind a host's datastore
// endpoint, with the certificate that is issued for it, and swaps voters, the
// first of which leads and is the endpoint's own: no ConfigMap is lost and no write fails, though
// each is tried once.
func TestKubernetesEndpoint(t *testing.T) {
	if os.Getenv(kubetest.Variable) == "" {
		t.Skip("SKIPPED: make kube-test runs it")
	}
	if RanBeside(t) {
		return
	}
	f := newOwnersFleet(t)
	f.start("--slow", "h3=0s", "--mode", "active", "--until", "stopped", "--stall-time", "15s")
	addresses := f.endpoints()
	leader := f.until("somebody leads", "h1", func(s view.Status) bool { return s.Leader != "" }).Leader
	voters := f.voters()
	voters = append([]string{leader}, slices.DeleteFunc(voters, func(v string) bool { return v == leader })...)
	at, dir := addresses[leader], filepath.Join(f.dir, leader)
	near := netip.MustParseAddrPort(at)
	server := kubetest.Over(t, near.Addr(), kubetest.Below{Endpoints: []string{"https://" + at},
		CA: filepath.Join(dir, "ca.crt"), Cert: filepath.Join(dir, settings.DatastoreCert), Key: filepath.Join(dir, settings.DatastoreKey)})

	maps := server.ConfigMaps("endpoint")
	ctx, stop := context.WithCancel(context.Background())
	type result struct {
		history.History
		history.Writes
	}
	ended := make(chan result, 1)
	go func() {
		h, seen := maps.Run(ctx)
		ended <- result{h, seen}
	}()
	t.Cleanup(stop)
	swaps := 1
	if os.Getenv(everyVoter) != "" {
		swaps = 3
	}
	term := f.term()
	leaders := f.leaders(ctx)
	done := f.swapEach(voters[:swaps])
	stop()
	got := <-ended
	moves := uint64(0)
	for _, r := range done {
		t.Logf("%s → %s in %v, longest gap without a write %v", r.Out, r.In, r.Ended.Sub(r.Begun).Round(time.Millisecond), maps.Gap(r.Begun, r.Ended).Round(time.Millisecond))
		for _, s := range r.Steps {
			if s.Name == "step-down" {
				moves++
			}
			t.Logf("  %s %s %v %s", s.Begun.UTC().Format(clock), s.Name, s.Ended.Sub(s.Begun).Round(time.Millisecond), s.Note)
		}
	}
	// An election that takes the place of a step down is no busy machine.
	seen := <-leaders
	for _, r := range done {
		if unmoved(r, seen) {
			t.Errorf("%s led all through its swap, and its leadership was not moved before it was asked to go", r.Out)
		}
	}
	history.Judge(t, got.History, got.Writes, "")
	if failed := maps.Errors(); len(failed) > 0 {
		t.Errorf("writes failed, with %d unplanned elections: %q", f.term()-term-moves, failed)
	}
	for _, cached := range []bool{false, true} {
		f.wait("every ConfigMap that was made is listed", func() bool {
			missing, err := maps.Missing(t.Context(), cached)
			if err != nil {
				t.Fatal(err)
			}
			return len(missing) == 0
		})
	}
}

// endpoints gives every host a certificate and an endpoint, as an owner would, and
// their addresses by host.
func (f *ownersFleet) endpoints() map[string]string {
	f.t.Helper()
	addresses := map[string]string{}
	for _, h := range []string{"h1", "h2", "h3", "h4", "h5"} {
		if said, code := f.run(h, "identity", "datastore", "--dir", filepath.Join(f.dir, h)); code != exitOK || !strings.Contains(said, "--datastore-keyfile=") {
			f.t.Fatalf("exit %d: %s", code, said)
		}
		file := filepath.Join(f.dir, h, "suffrage.yaml")
		text := f.read(file)
		// The address is in the host's certificate, as 127.0.0.1 is, which is for one
		// host of this machine only.
		mesh, _, _ := strings.Cut(strings.TrimPrefix(f.settings(h).Member.ListenClient, "https://"), ":")
		at := mesh + ":2378"
		addresses[h] = at
		before, after, ok := strings.Cut(text, "endpoint:\n    listen: \"\"\n")
		if !ok {
			f.t.Fatalf("%s has other settings:\n%s", file, text)
		}
		if err := os.WriteFile(file, []byte(before+"endpoint:\n    listen: "+at+"\n"+after), 0o600); err != nil {
			f.t.Fatal(err)
		}
		f.restartAgent(h)
	}
	f.wait("every endpoint leads", func() bool {
		for i := range 5 {
			if e := f.leadsTo(string(rune('1' + i))); e == nil || e.Reads == "" || e.Error != "" {
				return false
			}
		}
		return true
	})
	return addresses
}

// restartAgent ends the demo's agent, which nobody starts again, and starts one.
func (f *ownersFleet) restartAgent(host string) {
	f.t.Helper()
	f.kill("agent", host, syscall.SIGTERM)
	f.wait("the agent of "+host+" ends", func() bool { return !f.runs("agent", host) })
	log, err := os.OpenFile(filepath.Join(f.dir, host, "agent.log"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		f.t.Fatal(err)
	}
	defer log.Close()
	agent := exec.Command(f.program, "agent", "--config", filepath.Join(f.dir, host, "suffrage.yaml"))
	agent.Stderr = log
	agent.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := Ahead(agent.Start); err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() {
		_ = agent.Process.Kill()
		_ = agent.Wait()
		if f.t.Failed() {
			f.t.Logf("log of the agent of %s:\n%s", host, f.read(log.Name()))
		}
	})
}

// leadsTo is where the endpoint of a host leads, nil while nobody knows.
func (f *ownersFleet) leadsTo(number string) *fitness.EndpointFacts {
	f.t.Helper()
	for _, h := range run1[view.Status](f, "h1", "status").Hosts {
		if h.Host == "h"+number {
			return h.Endpoint
		}
	}
	return nil
}

// term is etcd's, of which every election and every move of the leadership makes one.
func (f *ownersFleet) term() (term uint64) {
	f.t.Helper()
	client := f.client()
	f.wait("a member tells its term", func() bool {
		for _, e := range client.Endpoints() {
			ctx, cancel := context.WithTimeout(f.t.Context(), 5*time.Second)
			s, err := client.Status(ctx, e)
			cancel()
			if err == nil {
				term = max(term, s.RaftTerm)
			}
		}
		return term > 0
	})
	return term
}

// swapEach gives each voter's vote to a standby. Every swap has to complete.
func (f *ownersFleet) swapEach(voters []string) (done []membership.Operation) {
	f.t.Helper()
	for _, out := range voters {
		done = append(done, f.moved(f.swapped(out, f.standbys(done)[0])))
	}
	return done
}

// standbys are the hosts without a vote, those that never had one first.
func (f *ownersFleet) standbys(done []membership.Operation) (out []string) {
	f.t.Helper()
	voters := f.voters()
	had := func(h string) bool {
		return slices.ContainsFunc(done, func(r membership.Operation) bool { return r.Out == h })
	}
	for _, again := range []bool{false, true} {
		for _, h := range []string{"h1", "h2", "h3", "h4", "h5"} {
			if !slices.Contains(voters, h) && had(h) == again {
				out = append(out, h)
			}
		}
	}
	return out
}
