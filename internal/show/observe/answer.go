package observe

import (
	"fmt"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/text"
	"suffrage/membership"
)

// Answer is what the owner reads first. Each part is whole sentences, or empty.
type Answer struct {
	// Verdict names the slowest voter, the cause and the figures. Or it says that nothing is slow, or that it cannot tell.
	Verdict string
	// Effect is what follows for the cluster's writes, and Remedy what would help.
	Effect, Remedy string
	// Gaps say what could not be measured, and how to measure it.
	Gaps []string
}

// voter is a member with the name that its owner knows.
type voter struct {
	Member
	name string
}

func isHere(v voter) bool { return v.here }

// isSilent leaves out a voter that only cannot be asked from here.
func isSilent(v voter) bool { return !v.Responding && !v.LocalOnly }

// isDiskUnseen leaves out a silent voter, of which nothing is seen.
func isDiskUnseen(v voter) bool { return v.WALFsync.Says == NoMetrics && !isSilent(v) }

// diagnosis is what an Answer is made from.
type diagnosis struct {
	k3s    bool
	voters []voter
	// links are the voters to which the link from a voter on this host was measured.
	links []voter
	// busy: even the voter on this host answers slowly, so round trips say nothing about links.
	busy     bool
	findings []finding
	// slow are the voters of the findings, the slowest first.
	slow []voter
}

// Answer says which voter is slow, why, and what would help. It depends on the report alone.
func (r Report) Answer() Answer {
	d := diagnose(r)
	switch {
	case r.Error != "" && len(d.slow) == 0: // without a quorum, speed is not the question
		return Answer{}
	case r.Error != "":
		return Answer{Verdict: d.describeSlow()}
	case len(d.slow) > 0:
		return Answer{Verdict: d.describeSlow(), Effect: d.describeEffect(), Remedy: d.describeRemedy(), Gaps: d.listGaps()}
	}
	a := Answer{Verdict: d.describeNothingSlow(), Gaps: d.listGaps()}
	if len(a.Gaps) == 0 && len(d.voters) > 1 {
		a.Remedy = "Suffrage would gain little speed here."
	}
	return a
}

func diagnose(r Report) diagnosis {
	d := diagnosis{k3s: r.k3s, voters: votersOf(r)}
	if here := slices.IndexFunc(d.voters, isHere); here >= 0 {
		own := d.voters[here].link
		d.busy = own.Count > 0 && *own.P50 >= slowTrip/2
		d.links = d.where(func(v voter) bool { return !d.busy && !v.here && v.Responding && v.link.Count >= minSamples })
	}
	limits := fitness.Limits{ElectionTimeout: r.ElectionTimeout}
	d.findings = findSlow(d.voters, d.links, limits.For(fitness.RTT, 0).Voter)
	for _, f := range d.findings {
		if !contains(d.slow, f.voter) {
			d.slow = append(d.slow, f.voter)
		}
	}
	return d
}

// votersOf names K3s's voters after their Nodes, unless two would get the same name.
func votersOf(r Report) (out []voter) {
	for _, m := range r.Members {
		if m.Role == "learner" {
			continue
		}
		name := NodeName(m.Label())
		if !r.k3s || slices.ContainsFunc(r.Members, func(o Member) bool { return o.ID != m.ID && NodeName(o.Label()) == name }) {
			name = m.Label()
		}
		out = append(out, voter{m, text.Line(name)})
	}
	return out
}

func (d diagnosis) where(is func(voter) bool) []voter {
	return slices.DeleteFunc(slices.Clone(d.voters), func(v voter) bool { return !is(v) })
}

// slowFrom returns the voters that are slow for one of these causes.
func (d diagnosis) slowFrom(causes ...cause) []voter {
	return d.where(func(v voter) bool {
		return slices.ContainsFunc(d.findings, func(f finding) bool { return f.voter.ID == v.ID && slices.Contains(causes, f.cause) })
	})
}

func (d diagnosis) areAllDisksSlow() bool {
	return len(d.slowFrom(slowDisk, slowReads)) == len(d.voters)
}

func (d diagnosis) describeSlow() string {
	worst := d.findings[0]
	why := map[cause]string{slowDisk: "its disk is slow", slowReads: "probably its disk is slow", slowLink: "its link is slow",
		farFromAll: "its own link is slow, or all links are"}[worst.cause]
	var out []string
	switch {
	case len(d.voters) == 1:
		out = append(out, fmt.Sprintf("%s is the only voter, and %s.", worst.voter.name, why))
	case len(d.slowFrom(slowDisk)) == len(d.voters):
		out = append(out, fmt.Sprintf("All %d voters have slow disks.", len(d.voters)))
	case d.areAllDisksSlow():
		out = append(out, fmt.Sprintf("Probably all %d voters have slow disks.", len(d.voters)))
	case worst.cause == farFromAll:
		out = append(out, fmt.Sprintf("%s is far from %s: %s.", worst.voter.name, names(d.links), why))
	case slices.ContainsFunc(d.voters, func(v voter) bool { return v.WALFsync.Says == NoMetrics }):
		out = append(out, fmt.Sprintf("Seen from here, %s is the slowest voter: %s.", worst.voter.name, why))
	default:
		out = append(out, fmt.Sprintf("%s is the slowest voter: %s.", worst.voter.name, why))
	}
	for i, f := range d.findings {
		if i == 1 && len(d.slow) > 1 && !d.areAllDisksSlow() {
			out = append(out, fmt.Sprintf("%s %s slow too.", names(d.slow[1:]), byNumber(d.slow[1:], "is", "are")))
		}
		out = append(out, f.evidence)
	}
	return strings.Join(out, " ")
}

func (d diagnosis) describeEffect() string {
	spare := len(d.voters) - membership.Quorum(len(d.voters))
	silent := d.where(func(v voter) bool { return isSilent(v) && !contains(d.slow, v) })
	leader := slices.IndexFunc(d.slow, func(v voter) bool { return v.Leader })
	switch {
	case len(d.voters) == 1:
		return "Every write waits for it."
	case len(d.slow) > spare:
		return "Every write waits for a slow voter, because a majority must store it."
	case leader >= 0:
		return d.slow[leader].name + " is etcd's leader, so every write waits for it."
	case len(d.slow)+len(silent) > spare:
		return fmt.Sprintf("Without %s, every write waits for %s.", names(silent), byNumber(d.slow, d.slow[0].name, "a slow voter"))
	case len(d.slowFrom(farFromAll)) > 0:
		return fmt.Sprintf("Clients of %s wait longer. If all links are slow, every write waits.", names(d.slow))
	}
	return fmt.Sprintf("Clients of %s wait longer. All writes will wait if %s etcd's leader, or if too few fast voters are up.",
		names(d.slow), byNumber(d.slow, "it becomes", "one of them becomes"))
}

func (d diagnosis) describeRemedy() string {
	switch {
	case len(d.voters) == 1:
		return "It needs a faster disk. Suffrage cannot speed up a single voter."
	case d.areAllDisksSlow() && d.k3s:
		return "You need faster disks. Suffrage can help only if K3s agents have them: it then moves the votes there."
	case d.areAllDisksSlow():
		return "You need faster disks. Another leader would not help."
	case d.findings[0].cause == farFromAll && d.k3s:
		return "Suffrage can help if some of your servers or agents are close to each other: it moves the leader and the votes there. " +
			"Otherwise you need a better network."
	case d.findings[0].cause == farFromAll:
		return "Suffrage can help if most voters are close to each other: it lets one of them lead. Otherwise you need a better network."
	}
	can, needs := "Suffrage can help", d.describeNeeds()
	disks := d.slowFrom(slowDisk, slowReads)
	if len(disks) > 0 && slices.ContainsFunc(d.voters, func(v voter) bool { return isDiskUnseen(v) && !contains(disks, v) }) {
		can = "If the other disks are fast, " + can
	}
	// Another leader helps only if the fast voters are a majority.
	switch majorityIsFast := len(d.voters)-len(d.slow) >= membership.Quorum(len(d.voters)); {
	case d.k3s && majorityIsFast:
		return fmt.Sprintf("%s: it lets a fast voter lead, and can move %s to a better K3s agent. Without such an agent, %s.",
			can, byNumber(d.slow, "this vote", "each slow vote"), needs)
	case d.k3s:
		return fmt.Sprintf("Suffrage can help only if you have better K3s agents: it then moves votes there. Otherwise %s.", needs)
	case majorityIsFast:
		return fmt.Sprintf("%s: it lets a fast voter lead. It moves votes only with K3s or its own etcd. For a lasting fix, %s.", can, needs)
	}
	return fmt.Sprintf("Another leader would not help, and Suffrage moves votes only with K3s or its own etcd. So %s.", needs)
}

// describeNeeds is "h1 needs a faster disk and h2 needs a better link".
func (d diagnosis) describeNeeds() string {
	var out []string
	if disks := d.slowFrom(slowDisk, slowReads); len(disks) > 0 {
		out = append(out, names(disks)+byNumber(disks, " needs a faster disk", " need faster disks"))
	}
	if links := d.slowFrom(slowLink, farFromAll); len(links) > 0 {
		out = append(out, names(links)+byNumber(links, " needs a better link", " need better links"))
	}
	return strings.Join(out, " and ")
}

func (d diagnosis) describeNothingSlow() string {
	fine := d.where(func(v voter) bool { return v.WALFsync.Says == Passes && v.BackendCommit.Says != CannotSay })
	var out []string
	switch silent := d.where(isSilent); {
	case len(silent) > 0:
		out = append(out, fmt.Sprintf("%s %s not answer.", names(silent), byNumber(silent, "does", "do")))
	case len(fine) == 0:
		out = append(out, "This run cannot tell whether a disk is slow.")
	case len(d.listGaps()) > 0:
		out = append(out, "Nothing that this run could measure is slow.")
	default:
		out = append(out, "Nothing is slow.")
	}
	if len(fine) > 0 {
		out = append(out, fmt.Sprintf("The %s of %s %s etcd's guidance.", byNumber(fine, "disk", "disks"), names(fine), byNumber(fine, "meets", "meet")))
	}
	if len(d.links) > 0 {
		out = append(out, fmt.Sprintf("The %s to %s %s fast.", byNumber(d.links, "link", "links"), names(d.links), byNumber(d.links, "is", "are")))
	}
	return strings.Join(out, " ")
}

func (d diagnosis) listGaps() (out []string) {
	// say adds a sentence about these voters, if there are any. The format gets their names, and the singular or plural.
	say := func(voters []voter, format, one, many string) {
		if len(voters) > 0 {
			out = append(out, fmt.Sprintf(format, names(voters), byNumber(voters, one, many)))
		}
	}
	slow := d.slowFrom(slowDisk)
	withDisk := func(is func(Member) bool) []voter {
		return d.where(func(v voter) bool { return is(v.Member) && !contains(slow, v) })
	}
	say(d.where(isSilent), "If %[1]s %[2]s down, repair that first. Suffrage moves no vote while a voter is silent.", "is", "are")
	for _, v := range withDisk(func(m Member) bool { return m.WALFsync.stalls > 0 }) {
		out = append(out, fmt.Sprintf("%s has had %s of over 1 s since its etcd started. Run this command again while the trouble lasts.",
			v.name, text.Count(int(v.WALFsync.stalls), "fsync")))
	}
	say(withDisk(func(m Member) bool { return m.WALFsync.Says == TooFew }),
		"etcd wrote too little to judge the %[2]s of %[1]s. Measure for longer: add --for 10m.", "disk", "disks")
	say(withDisk(func(m Member) bool { return m.WALFsync.Says == CannotSay || m.BackendCommit.Says == CannotSay }),
		"The %[2]s of %[1]s may just meet or just miss etcd's guidance. etcd's figures are too coarse to tell.", "disk", "disks")
	if unseen := d.where(isDiskUnseen); slices.ContainsFunc(unseen, isHere) {
		say(unseen, "etcd's metrics, which time the %[2]s of %[1]s, cannot be read. The reason is below.", "disk", "disks")
	} else {
		say(unseen, "This host cannot measure the %[2]s of %[1]s. Run this command on each server.", "disk", "disks")
	}
	if len(d.slowFrom(farFromAll)) > 0 && len(d.links) > 1 {
		out = append(out, fmt.Sprintf("Run this command on %s too. If it is also far from all others, more than one link is slow.", d.links[0].name))
	}
	switch unmeasured := d.where(func(v voter) bool { return !v.here && !isSilent(v) && !contains(d.links, v) }); {
	case len(unmeasured) == 0 || len(d.voters) == 1:
	case !slices.ContainsFunc(d.voters, isHere):
		out = append(out, "No voter runs on this host. To measure the links between voters, run this command on one.")
	case d.busy:
		out = append(out, "This host is too busy to measure links: even its own etcd answers slowly. Check its processor load.")
	default:
		say(unmeasured, "The %[2]s to %[1]s could not be measured.", "link", "links")
	}
	return out
}

func contains(voters []voter, v voter) bool {
	return slices.ContainsFunc(voters, func(o voter) bool { return o.ID == v.ID })
}

// names is "h1, h2 and h3". There must be a voter.
func names(voters []voter) string {
	var all []string
	for _, v := range voters {
		all = append(all, v.name)
	}
	last := len(all) - 1
	if last == 0 {
		return all[0]
	}
	return strings.Join(all[:last], ", ") + " and " + all[last]
}

// byNumber chooses the singular or the plural.
func byNumber(voters []voter, one, many string) string {
	if len(voters) == 1 {
		return one
	}
	return many
}
