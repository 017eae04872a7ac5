package diagnosis

import (
	"fmt"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/rules/cause"
	"suffrage/membership"
)

// This file tells of reads that take much longer than the predicted writes.

// FindUnexplainedReads returns the slow reads for which no cause is known, the slowest first. A read needs its own voter, the
// leader and a quorum, so only a trouble of those explains it.
func FindUnexplainedReads(in membership.Inputs, d membership.Decision) []membership.ReadCheck {
	slow := d.SlowReads()
	if len(slow) == 0 {
		return nil
	}

	troubled, sound := findSlowingHosts(in, d), 0
	for _, m := range in.View.Voters() {
		if m.Responding && !troubled[m.Host] {
			sound++
		}
	}
	if troubled[leaderOf(in.View)] || sound <= d.Voters/2 {
		return nil
	}
	return slices.DeleteFunc(slow, func(c membership.ReadCheck) bool { return troubled[c.Host] })
}

// findSlowingHosts returns the hosts with a known trouble that can delay requests by more than the model says. Each of those
// troubles has an item. A limit that all hosts miss is none of them, because that is how the fleet always runs.
func findSlowingHosts(in membership.Inputs, d membership.Decision) map[string]bool {
	hosts := map[string]bool{}
	for _, v := range d.Verdicts {
		hosts[v.Host] = v.Status == fitness.Unfit && slices.ContainsFunc(v.Reasons, func(r fitness.Reason) bool {
			return r.Band == fitness.Over && r.Signal.Spec().Slows() && !slices.Contains(d.Shared, r.Signal)
		})
	}
	for _, f := range Find(in) {
		if !IsSlowness(f) && f.Cause != cause.Restarts {
			hosts[f.Host] = true
		}
	}
	for _, c := range d.Cautions {
		if c.Code == membership.NoteCode(fitness.CPUPressure) {
			hosts[c.Subject] = true
		}
	}
	return hosts
}

// describeSlowReads is the time of a write if reads have refuted the prediction. slow has the slowest first.
func describeSlowReads(slow []membership.ReadCheck) Write {
	var hosts subject
	for _, c := range slow {
		hosts = append(hosts, c.Host)
	}
	slices.Sort(hosts)
	took := slow[0].Read.Text("s")
	return Write{Time: took, Sentence: fmt.Sprintf("A read through %s takes %s%s, and a write at least as long.",
		hosts, hosts.choose("", "up to "), took)}
}

// DescribeUnexplainedReads makes an item of what FindUnexplainedReads has returned, which must not be empty.
func DescribeUnexplainedReads(slow []membership.ReadCheck) Item {
	item := Item{Severity: Warning}
	for _, c := range slow {
		item.Hosts = append(item.Hosts, c.Host)
	}
	slices.Sort(item.Hosts)

	worst := slow[0]
	item.tell(describeSlowReads(slow).Sentence, "The measurements predict only "+worst.Predicted.Text("s")+" for a write.")
	item.respond("Suffrage found no cause, and moves nothing for this.")
	item.addStep(advice.From("check whether a firewall or a traffic shaper delays etcd's port 2380"))
	item.addStep(advice.Textf("look for clients that overload etcd: %s", advice.Sudo("suffrage observe")))
	return item
}

// tellSlowReads makes an item of the slow reads without a known cause. The others are told by their cause.
func (e *explainer) tellSlowReads() {
	e.takeCautions(membership.ReadsSlow)
	if slow := FindUnexplainedReads(e.Inputs, e.Decision); len(slow) > 0 {
		e.items = append(e.items, DescribeUnexplainedReads(slow))
		e.write.IsTold = true
	}
}
