package notify

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
	"suffrage/internal/rules/distro"
)

var (
	crashing   = fitness.K3sProblem{Code: distro.K3sCrashing, FailsStart: true, Text: "its last error: no space", Next: "read the log"}
	wrongToken = fitness.K3sProblem{Code: distro.TokenWrong, FailsStart: true, Text: "the token is wrong", Next: "set the token"}
)

func crashes(host string) string       { return "K3s keeps crashing on " + host }
func wouldNotStart(host string) string { return "K3s would not start again on " + host }

func (h *host) setK3s(etcdDown bool, problems ...fitness.K3sProblem) {
	h.set(func() { h.etcdDown, h.k3s = etcdDown, problems })
}

func TestCrashLoopIsOneMessage(t *testing.T) {
	for name, c := range map[string]struct {
		etcdDown bool
		problems []fitness.K3sProblem
		wantNext string
	}{
		"etcd answers between the crashes": {false, []fitness.K3sProblem{crashing}, crashing.Next},
		"etcd never answers":               {true, []fitness.K3sProblem{crashing}, crashing.Next},
		"the reason is known":              {true, []fitness.K3sProblem{crashing, wrongToken}, wrongToken.Next},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, "a", "a", "a")
			w.hosts["h3"].setK3s(c.etcdDown, c.problems...)
			body := w.expect(3*time.Minute, crashes("h3"))[0].body
			if !strings.Contains(body, crashing.Text) || !strings.Contains(body, "Next: "+c.wantNext) {
				t.Errorf("%s: got %q", name, body)
			}
			w.expect(2 * time.Hour)

			w.hosts["h3"].setK3s(false)
			w.expect(time.Hour, resolved+crashes("h3"))
		})
	}
}

func TestShortCrashLoopIsNoMessage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "a")
		w.hosts["h3"].setK3s(true, crashing)
		w.expect(time.Minute)
		w.hosts["h3"].setK3s(false)
		w.expect(time.Hour)
	})
}

func TestVoterThatStaysDownAfterItsCrashesIsTold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "a")
		w.hosts["h3"].setK3s(true, crashing)
		w.expect(time.Hour, crashes("h3"))
		w.hosts["h3"].setK3s(true)
		w.expect(time.Hour, resolved+crashes("h3"), gone("h3"))
	})
}

func TestCrashesWithoutQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "a")
		setAll := func(etcdDown bool, problems ...fitness.K3sProblem) {
			w.hosts["h1"].setK3s(etcdDown)
			w.hosts["h2"].setK3s(etcdDown)
			w.hosts["h3"].setK3s(etcdDown, problems...)
		}

		// The message about the quorum is enough, also if the loop ends a little later.
		setAll(true, crashing)
		w.expect(time.Hour, lost)
		setAll(false, crashing)
		w.expect(90*time.Second, resolved+lost)
		setAll(false)
		w.expect(time.Hour)

		// A quorum that comes and goes with the crashes never lasts, as with a single server.
		for range 4 {
			setAll(true, crashing)
			time.Sleep(30 * time.Second)
			setAll(false, crashing)
			time.Sleep(30 * time.Second)
		}
		w.expect(time.Minute, crashes("h3"))

		setAll(true, crashing)
		w.expect(time.Hour, lost)
	})
}

func TestFailedStartIsOneMessageForAllHosts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, "a", "a", "a")
		w.hosts["h1"].setK3s(false, fitness.K3sProblem{Code: distro.TokenIgnored})
		w.hosts["h2"].setK3s(false, wrongToken)
		w.hosts["h3"].setK3s(false, wrongToken)
		if body := w.expect(2*time.Hour, wouldNotStart("h2"))[0].body; !strings.Contains(body, "The same holds for h3.") {
			t.Errorf("got %q", body)
		}

		// The owner has forgotten one host.
		w.hosts["h2"].setK3s(false)
		w.expect(time.Hour, resolved+wouldNotStart("h2"), wouldNotStart("h3"))
	})
}
