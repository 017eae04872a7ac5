package scenarios

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
	"suffrage/mesh-tests/lab"
	"suffrage/mesh-tests/part"
)

// It turns slow once it votes, and before the old voter is removed. The soak is
// long enough for a window of samples after the start of its etcd: with a shorter
// one nobody would know yet.
func TestNewVoterTurnsBad(t *testing.T) {
	part.In(part.MeshFaults)
	if ranBeside(t) {
		return
	}
	p := four
	p.Soak = fitness.Duration(4 * fitness.WindowSize * lab.Period)
	begin(t, p).turnsBad(fourVote, slow, func() error { return nil })
}

// Its disk has hardly any room left once it votes. Its etcd answers all the same, so only the
// agent's facts keep the old voter from being removed. With room again the swap goes on.
func TestNewVoterDiskFills(t *testing.T) {
	part.In(part.MeshFaults)
	if ranBeside(t) {
		return
	}
	p := four
	p.Spaces = []string{"h4"}
	p.Soak = fitness.Duration(4 * fitness.WindowSize * lab.Period) // the agent has to report the disk within the soak
	f := begin(t, p)
	done := f.during(fourVote, func(membership.Operation) error {
		if err := f.Space("h4").Leave(32 << 20); err != nil {
			return err
		}
		full := func(r membership.Refusal) bool { return r.Code == membership.NewVoterUnfit && r.Subject == "h4" }
		if err := f.decided("the disk of h4 is too full", func(d membership.Decision) bool { return slices.ContainsFunc(d.Refusals, full) }); err != nil {
			return err
		}
		// That is longer than the soak.
		for until := time.Now().Add(5 * f.window); time.Now().Before(until); time.Sleep(100 * time.Millisecond) {
			if op, err := f.Open(f.t.Context()); err == nil && (op == nil || !op.Asked.IsZero()) {
				return fmt.Errorf("the swap went on though the disk of the new voter is full: %+v", op)
			}
		}
		return f.Space("h4").Free()
	})
	op := f.ask("h3", "h4")
	if !done() {
		f.t.Fatal("it was over before the disk could be full")
	}
	f.fault("the disk of the new voter was full, and is free again", nil)
	f.well(f.after(f.completed(op))...)
}
