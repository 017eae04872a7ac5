package fleet

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/service/agent"
	"suffrage/membership/host"
)

// startAgents runs an agent for each of the options, and returns a client on one more host.
func startAgents(t *testing.T, agents ...agent.Options) *Client {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	hosts, text := append(agents, agent.Options{Host: "worker"}), "hosts:\n"
	for i := range hosts {
		key, err := identity.GenerateKey()
		must(err)
		address := netip.AddrFrom4([4]byte{127, 0, 0, byte(i + 1)})
		free, err := net.Listen("tcp", address.String()+":0")
		must(err)
		must(free.Close())
		hosts[i].Key = key
		text += identity.RosterHost{Name: hosts[i].Host, Address: address, Port: free.Addr().(*net.TCPAddr).AddrPort().Port(), Fingerprint: key.Fingerprint()}.Entry()
	}
	source := identity.Source{Roster: filepath.Join(t.TempDir(), "roster.yaml")}
	must(os.WriteFile(source.Roster, []byte(text), 0o644))
	roster, err := source.Load()
	must(err)
	f := &Client{Settings: settings.Default(), Roster: func() *identity.Roster { return roster }, delegates: true}
	f.Settings.Host, f.Settings.Controller.HostTimeout = "worker", fitness.Duration(membertest.Patience)
	f.Agents = agent.NewClient(hosts[len(agents)].Key, f.Roster)
	for _, o := range hosts[:len(agents)] {
		o.Config, o.Roster, o.Software, o.Log, o.Registry = agent.DefaultConfig(), source, "test", slog.New(slog.DiscardHandler), prometheus.NewRegistry()
		o.Config.Metrics, o.Config.Dir, o.Config.TailscaleSocket = "127.0.0.1:0", t.TempDir(), filepath.Join(t.TempDir(), "none")
		o.Config.MemberMetrics = "http://127.0.0.1:1/metrics"
		a, err := agent.New(o)
		must(err)
		ended := make(chan error, 1)
		go func() { ended <- a.Run(t.Context()) }()
		t.Cleanup(func() { f.Close(); <-ended })
		polltest.Until(t, membertest.Patience, o.Host+" answers", func() bool {
			_, err := f.Agents.Pull(t.Context(), o.Host, 0)
			return err == nil
		})
	}
	return f
}

// The voter says what it is only when both hosts have got the call for the state. So the client cannot
// have waited for that answer.
func TestStateIsAskedForWhileAVoterIsFound(t *testing.T) {
	voterAsked, standbyAsked, standbyCancelled := make(chan struct{}), make(chan struct{}), make(chan struct{})
	await := func(event chan struct{}) error {
		select {
		case <-event:
			return nil
		case <-t.Context().Done():
			return errors.New("the test has ended")
		}
	}
	f := startAgents(t, agent.Options{
		Host: "voter",
		Etcd: agent.EtcdOptions{Standing: func() (host.Standing, error) {
			return host.Standing{Datastore: true}, errors.Join(await(voterAsked), await(standbyAsked))
		}},
		Calls: agent.CallOptions{Delegate: func(context.Context, agent.Call) (any, error) {
			close(voterAsked) // a second call would panic
			return SharedState{ControllerNote: "from the voter"}, await(standbyCancelled)
		}},
	}, agent.Options{
		Host: "standby",
		Etcd: agent.EtcdOptions{Standing: func() (host.Standing, error) { return host.Standing{}, nil }},
		Calls: agent.CallOptions{Delegate: func(ctx context.Context, _ agent.Call) (any, error) {
			close(standbyAsked)
			<-ctx.Done()
			close(standbyCancelled)
			return nil, ctx.Err()
		}},
	})
	ctx, cancel := context.WithTimeout(t.Context(), membertest.Patience)
	defer cancel()
	if s, err := f.fetchState(ctx); err != nil || s.ControllerNote != "from the voter" {
		t.Errorf("%+v, %v", s, err)
	}
}
