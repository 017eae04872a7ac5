package loopback

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"suffrage/internal/demo"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

// TestLeadCost measures writes while a distant voter leads, while the leader moves, and after
// it, for docs/7-background/performance.md. It asserts nothing of the times. make bench-swap runs it.
func TestLeadCost(t *testing.T) {
	if os.Getenv("SUFFRAGE_BENCH_SWAP") == "" {
		t.Skip("measures for minutes; make bench-swap runs it")
	}
	program := Program(t)
	for _, election := range []time.Duration{time.Second, 5 * time.Second} {
		t.Run(fmt.Sprintf("E=%v", election), func(t *testing.T) { leadCost(t, program, election) })
	}
}

func leadCost(t *testing.T, program string, election time.Duration) {
	f := startCostFleet(t, program, election, func(o *demo.Options) {
		o.Hosts, o.Active, o.Slow = 3, false, map[string]time.Duration{"h3": 150 * time.Millisecond}
	})
	// With an election timeout of 5 s, 150 ms violate no limit: h3 stays fit.
	f.owner.until("h3 is slow", "h1", func(s view.Status) bool {
		l := s.Decision.Leadership
		return l != nil && slices.ContainsFunc(l.Writes, func(w membership.WriteTime) bool { return w.Leader == "h3" && w.Least > 0.1 })
	})
	f.lead("h3")
	before := f.watch(func() { time.Sleep(40 * time.Second) })
	during := f.watch(func() {
		f.owner.wait("h1 leads", func() bool { _, code := f.owner.run("h1", "lead", "h1"); return code == exitOK })
		time.Sleep(time.Second)
	})
	after := f.watch(func() { time.Sleep(10 * time.Second) })
	said := "| | median | p99 | slowest | failed |"
	for _, w := range []struct {
		what string
		writes
	}{{"h3 leads, 150 ms away", before}, {"the leader moves", during}, {"h1 leads", after}} {
		said += fmt.Sprintf("\n| %s | %v | %v | %v | %d of %d |", w.what, w.at(0.5), w.at(0.99), w.at(1), w.failed, w.wrote)
	}
	t.Log(said)
}
