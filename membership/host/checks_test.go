package host

import (
	"context"
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/ready"
	"suffrage/internal/base/rtt"
	"suffrage/internal/k3s/k3sconfig"
)

// parts are the API server and the kubelet of a machine.
type parts struct {
	api, kubelet error
	lease, asked string
}

func (p *parts) Ask(_ context.Context, at string) error { p.asked = at; return p.api }

func (p *parts) NodeLease(context.Context) (string, error) { return p.lease, p.kubelet }

// newChecked is a voter with a kubelet, whose agent checks it.
func newChecked(t *testing.T) (*machine, *Server, *parts) {
	m, p := newVoter(t), &parts{lease: "1"}
	m.config("05-kubelet.yaml", "")
	s := m.server()
	s.options.K3s.Probe, s.options.K3s.Address = p, "10.0.0.4"
	return m, s, p
}

func stepDown(term uint64) Order { return regrade(term, fitness.EtcdOnly) }

func TestChecks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, s, p := newChecked(t)
		finds := func(when string, want fitness.ServerChecks) {
			t.Helper()
			time.Sleep(checkInterval)
			if got := *factsOf(t, s).Checks; got != want {
				t.Errorf("%s: %+v, want %+v", when, got, want)
			}
		}
		const stale = "it has not renewed its Node's Lease"
		m.config("06-port.yaml", "https-listen-port: 7443\n")
		p.api = errors.New("503")
		finds("at the start", fitness.ServerChecks{APIServer: "503", Kubelet: stale})
		if p.asked != "10.0.0.4:7443" {
			t.Errorf("the API server was asked at %s", p.asked)
		}
		p.api, p.lease = nil, "2"
		finds("after a renewal", fitness.ServerChecks{})
		p.kubelet = errors.New("timeout")
		finds("after one failed request", fitness.ServerChecks{})
		p.kubelet = nil
		time.Sleep(nodeLeaseTime)
		finds("without renewals", fitness.ServerChecks{Kubelet: stale})
		p.lease = "3"
		finds("after another renewal", fitness.ServerChecks{})

		give(t, s, stepDown(2))
		p.lease = "4"
		finds("with the last renewal of the previous process", fitness.ServerChecks{Kubelet: stale})
		m.config("05-kubelet.yaml", "disable-agent: true\n")
		finds("without a kubelet", fitness.ServerChecks{})
	})
}

// slowAPI is an API server that needs some time to answer.
type slowAPI struct {
	*parts
	needs time.Duration
}

func (a slowAPI) Ask(ctx context.Context, _ string) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(a.needs):
		return nil
	}
}

func TestAPICheckWaitsForASlowQuorum(t *testing.T) {
	peer := netip.MustParseAddr("192.0.2.1") // nothing is sent there
	defer rtt.Record(peer, 0)
	for _, tt := range []struct {
		roundTrip, needs time.Duration
		ready            bool
	}{
		{0, 1900 * time.Millisecond, true},
		{0, 2100 * time.Millisecond, false},
		{300 * time.Millisecond, 3700 * time.Millisecond, true},
		{time.Second, 4100 * time.Millisecond, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			_, s, p := newChecked(t)
			s.options.K3s.Probe = slowAPI{p, tt.needs}
			rtt.Record(peer, tt.roundTrip)
			if got := factsOf(t, s).Checks.APIServer; (got == "") != tt.ready {
				t.Errorf("%+v: the check says %q", tt, got)
			}
		})
	}
}

func TestMisroutedKubeletIsRestarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, s, p := newChecked(t)
		restarts := func(when string, want int) {
			t.Helper()
			time.Sleep(checkInterval)
			before := m.starts
			if give(t, s, stepDown(2)); m.starts-before != want {
				t.Errorf("%s: %d restarts, want %d", when, m.starts-before, want)
			}
		}
		restarts("the step down", 1)
		p.kubelet = errors.New("connection refused")
		restarts("while K3s starts", 0)
		p.kubelet = ready.ErrAPIDisabled
		time.Sleep(checkInterval)
		if f := factsOf(t, s); !f.Checks.Misrouted || f.Grade != fitness.EtcdOnly {
			t.Errorf("%+v, %+v, want a misrouted kubelet", f, f.Checks)
		}
		restarts("with a misrouted kubelet", 1)
		p.kubelet = nil
		restarts("once it reaches an API server", 0)
	})
}

func TestClientsLeaveBeforeTheRestart(t *testing.T) {
	m, s, _ := newChecked(t)
	m.config("06-nat.yaml", "node-external-ip: 203.0.113.4,2001:db8::4\n")
	starts, calls, failure := m.starts, 0, errors.New("h2 does not answer")
	s.options.K3s.BeforeStepDown = func(_ context.Context, settings k3sconfig.Settings, term uint64) error {
		if term != 2 {
			t.Errorf("it would check the Lease for term %d", term)
		}
		if !settings.Advertises(netip.MustParseAddr("203.0.113.4")) || settings.Advertises(netip.MustParseAddr("203.0.113.44")) {
			t.Errorf("the external address is not found in %v", settings)
		}
		if calls++; !SteppedDown(s.options.K3s.Config) || m.starts != starts {
			t.Errorf("the address service sees a step down: %t, after %d restarts", SteppedDown(s.options.K3s.Config), m.starts-starts)
		}
		return failure
	}
	if r := s.Order(t.Context(), stepDown(2)); r.Outcome != Failed || m.starts != starts {
		t.Errorf("while another voter is silent: %+v, after %d restarts", r, m.starts-starts)
	}
	failure = nil
	give(t, s, stepDown(2))
	give(t, s, regrade(2, fitness.Full))
	if calls != 2 || m.starts != starts+2 || SteppedDown(s.options.K3s.Config) {
		t.Errorf("%d calls and %d restarts, want two each; still stepped down: %t", calls, m.starts-starts, SteppedDown(s.options.K3s.Config))
	}
}
