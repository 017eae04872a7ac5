package membership

import (
	"fmt"
	"slices"
	"time"

	"suffrage/fitness"
)

// applySilence has the lines of a script about the replacement of a silent voter.
func (f *fleet) applySilence(w []string) error {
	duration := func(i int) fitness.Duration {
		d, err := time.ParseDuration(w[i])
		if err != nil {
			panic(err)
		}
		return fitness.Duration(d)
	}

	switch w[0] {
	case "replace-silent-after": // replace-silent-after TIME: the owner's order, in mode active
		f.in.Policy.ReplaceSilentAfter, f.in.Policy.Mode = duration(1), Active
		for _, h := range f.in.View.Hosts {
			if f.in.View.VoterOn(h.Name) != nil {
				f.server(h.Name, []string{"voter", "running", "datastore"})
			} else {
				f.server(h.Name, []string{"standby", "fenced"})
			}
		}
	case "unpaused":
		f.in.Policy.Paused = nil
	case "off": // off HOST FOR [UNBROKEN]: it has no power, and the controllers have watched that
		m, h := f.member(w[1]), f.host(w[1])
		m.Responding, m.Error, m.Since = false, "no answer in time", f.in.Now.Add(-duration(2).Std())
		h.Reachable, h.Error, h.Since = false, m.Error, m.Since
		for _, other := range f.in.View.Hosts {
			if other.Name != h.Name {
				f.series[reading{fitness.RTT, other.Name, h.Name}] = "300xlost"
			}
		}
		f.in.SilentTimes = slices.DeleteFunc(slices.Clone(f.in.SilentTimes), func(t SilentTime) bool { return t.Member == m.ID })
		f.in.SilentTimes = append(f.in.SilentTimes, SilentTime{Member: m.ID, For: duration(2), Unbroken: duration(len(w) - 1)})
	case "uncounted": // no controller has a time for the silent voter
		f.in.SilentTimes = nil
	case "last-software": // last-software HOST VERSION|untold: this controller has no report of it
		h := f.host(w[1])
		if h.Software, h.LastSoftware = "", w[2]; w[2] == "untold" {
			h.LastSoftware = ""
		}
	case "reads-from": // reads-from HOST VOTER: its datastore endpoint does
		f.host(w[1]).Facts.Endpoint = &fitness.EndpointFacts{Reads: f.member(w[2]).ID}
	case "in-quorum": // in-quorum HOST: its agent's newest quorum read has succeeded
		f.host(w[1]).Facts.InQuorum = true
	case "begin": // the present plan becomes the open operation, with its snapshot saved
		f.in.Term = 1
		d := Decide(f.inputs())
		if d.Plan == nil {
			return fmt.Errorf("there is no plan to begin: %s", d)
		}
		plan := *d.Plan
		op := Begin(f.inputs(), plan, 1, ByController, "https://"+plan.In+":2380")
		op.ID, op.Snapshot = "op-"+string(plan.Change()), &SnapshotRef{Host: "h2", File: "op.db"}
		f.in.Open = &op
	default:
		return f.applyPlacement(w)
	}
	return nil
}
