package agent

import (
	"slices"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/poll/polltest"
)

func TestControllerChoosesThePeers(t *testing.T) {
	f := newTestFleet(t, "h1", "h2", "h3")
	a, controller := f.start(f.options("h1")), f.client("h2")
	awaitPings := func(what string, ask func(), want ...string) {
		t.Helper()
		polltest.Until(t, time.Minute, what, func() bool {
			ask()
			var pinged []string
			for _, s := range a.Report(0).Series {
				if s.Signal == fitness.RTT {
					pinged = append(pinged, s.Peer)
				}
			}
			return slices.Equal(pinged, want)
		})
	}
	choose := func(peers ...string) func() {
		return func() {
			if _, err := controller.PullPeers(t.Context(), "h1", 0, peers); err != nil {
				t.Fatal(err)
			}
		}
	}

	awaitPings("it pings all by itself", func() {}, "h2", "h3")
	awaitPings("it follows a choice", choose("h1", "h3", "stranger"), "h3")
	if _, err := controller.Pull(t.Context(), "h1", 0); err != nil || a.chosenPeers.Load() == nil {
		t.Errorf("a command's report has ended the choice: %v", err)
	}
	awaitPings("it pings all as a voter", choose(), "h2", "h3")
	awaitPings("it follows the next choice", choose("h2"), "h2")

	a.chosenPeers.Store(&peerChoice{names: []string{"h2"}, until: time.Now()})
	awaitPings("it pings all without a controller", func() {}, "h2", "h3")
}
