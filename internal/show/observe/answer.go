package observe

import (
	"fmt"
	"slices"
	"strings"

	"suffrage/internal/base/text"
	"suffrage/internal/rules/cause"
	"suffrage/membership"
)

// Answer is what the owner reads first. Each part is whole sentences, or empty.
type Answer struct {
	// Past tells the trouble before the run if there is none now. Otherwise Earlier does, with its remedies.
	// Reach says how far back the journal went.
	Past, Earlier, Reach string
	// Events say what happened during the run.
	Events string
	// Verdict has a line for each finding, with the host, the cause and the figures. Or it says that nothing is slow.
	Verdict string
	// Effect is what follows for the cluster's writes. Remedy is what to do, and Move whether moving a vote would help.
	Effect, Remedy, Move string
	// Drastic has the steps that can lose data or a host. They come after all others.
	Drastic string
	// Gaps say what could not be measured, and how to measure it.
	Gaps []string
}

// Lines returns all parts but the gaps, in the order in which the owner reads them.
func (a Answer) Lines() []string {
	all := strings.Join([]string{a.Past, a.Events, a.Verdict, a.Effect, a.Remedy, a.Move, a.Earlier, a.Reach, a.Drastic}, "\n")
	return strings.FieldsFunc(all, func(r rune) bool { return r == '\n' })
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

func missesGuidance(m Member) bool { return m.WALFsync.Says == Fails || m.BackendCommit.Says == Fails }

// diagnosis is what an Answer is made from.
type diagnosis struct {
	k3s    bool
	voters []voter
	// links are the voters to which the link from a voter on this host was measured.
	links    []voter
	findings []cause.Finding
	// slow are the voters that a known cause makes slow.
	slow []voter
}

// Answer puts the findings into the owner's first paragraph. It depends on the report alone.
func (r Report) Answer() Answer {
	a := r.answerForNow()
	if s := r.Evidence.Server; s != nil && !s.IsChecked && len(r.Findings) == 0 {
		a.Gaps = append(a.Gaps, "This run could ask neither systemd nor the API server whether K3s is ready.")
	}
	return r.addPast(a)
}

func (r Report) answerForNow() Answer {
	d := diagnose(r)
	var a Answer
	if len(r.Events) > 0 {
		a.Events = "During this run: " + strings.Join(r.Events, " ")
	}
	for _, f := range r.Findings {
		a.Verdict += f.Summary + " " + f.Evidence + "\n"
		gentle, drastic := f.Next.SplitDrastic()
		a.Remedy += gentle.String() + "\n"
		for _, step := range drastic {
			a.Drastic += step.String() + "\n"
		}
	}
	switch {
	case r.hasNoEtcd:
		return r.addOtherDatastore(a)
	case r.Error != "": // without a quorum, speed is not the question
		a.Gaps = d.adviseWhereToRun()
		return a
	case len(d.slow) > 0:
		a.Effect, a.Move = d.describeEffect(), d.describeMove()
	case len(r.Findings) == 0:
		a.Verdict = d.describeNothingSlow(r.mayHaveHadTrouble() || len(r.Events) > 0)
		isAllClear := len(d.listGaps()) == 0 && !r.mayHaveHadTrouble()
		if isAllClear && len(d.voters) > 1 {
			a.Move = "Suffrage would gain little speed here."
		}
	}
	if slices.ContainsFunc(r.Findings, func(f cause.Finding) bool { return f.Cause == cause.Clients }) {
		a.Move = "Moving a vote would not help: the data and the clients would follow it."
	}
	if slices.ContainsFunc(r.Findings, func(f cause.Finding) bool { return f.Cause.IsOutage() }) {
		a.Move = "Moving a vote does not repair this. Suffrage moves none while a voter is out."
	}
	if a.Gaps = d.adviseWhereToRun(); a.Gaps == nil {
		a.Gaps = d.listGaps()
	}
	return a
}

// addOtherDatastore says what a run can tell about a K3s without etcd.
func (r Report) addOtherDatastore(a Answer) Answer {
	db := r.Evidence.Server.SQLite
	if db == nil {
		a.Gaps = []string{r.Error}
		return a
	}

	if len(r.Findings) == 0 {
		a.Verdict = fmt.Sprintf("This run found nothing wrong with K3s's host or its files%s. %s.", sayNow(r.mayHaveHadTrouble()), db)
	}
	a.Gaps = []string{"This K3s keeps its data in SQLite, so there are no votes. Only its log tells of slow requests, from 1 s on."}
	return a
}

func diagnose(r Report) diagnosis {
	d := diagnosis{k3s: r.k3s, voters: votersOf(r), findings: r.Findings}
	d.links = d.where(func(v voter) bool {
		return slices.ContainsFunc(r.Evidence.Links, func(l cause.Link) bool { return l.From != "" && l.To == v.name })
	})
	d.slow = d.withCause(cause.Cause.IsHardware)
	return d
}

// votersOf names K3s's voters after their Nodes, unless two would get the same name.
func votersOf(r Report) (out []voter) {
	for _, m := range r.Members {
		if m.Role == "learner" {
			continue
		}
		name := membership.NodeOfMember(m.Label())
		sharesNode := func(o Member) bool { return o.ID != m.ID && membership.NodeOfMember(o.Label()) == name }
		if !r.k3s || slices.ContainsFunc(r.Members, sharesNode) {
			name = m.Label()
		}
		out = append(out, voter{m, text.Line(name)})
	}
	return out
}

func (d diagnosis) where(is func(voter) bool) []voter {
	return slices.DeleteFunc(slices.Clone(d.voters), func(v voter) bool { return !is(v) })
}

// withCause returns the voters that have a finding with such a cause.
func (d diagnosis) withCause(matches func(cause.Cause) bool) []voter {
	return d.where(func(v voter) bool {
		return slices.ContainsFunc(d.findings, func(f cause.Finding) bool { return f.Host == v.name && matches(f.Cause) })
	})
}

func (d diagnosis) adviseWhereToRun() []string {
	var hosts []string
	for _, f := range d.findings {
		hosts = append(hosts, f.LookAt...)
	}
	if len(hosts) == 0 {
		return nil
	}

	slices.Sort(hosts)
	return []string{fmt.Sprintf("This host cannot tell more. Run this command on %s.", text.JoinNames(slices.Compact(hosts)))}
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
		return fmt.Sprintf("Without %s, every write waits for %s.", names(silent), text.ByNumber(len(d.slow), d.slow[0].name, "a slow voter"))
	}
	return fmt.Sprintf("Clients of %s wait longer. All writes will wait if %s etcd's leader, or if too few fast voters are up.",
		names(d.slow), text.ByNumber(len(d.slow), "it becomes", "one of them becomes"))
}

// describeMove says whether another leader or other voters would help.
func (d diagnosis) describeMove() string {
	can := "Suffrage can help"
	if slices.ContainsFunc(d.voters, func(v voter) bool { return !v.here && !contains(d.slow, v) }) {
		can = "If the other voters are fast, " + can
	}
	// Another leader helps only if the fast voters are a majority.
	troubled := d.withCause(func(cause.Cause) bool { return true })
	switch majorityIsFast := len(d.voters)-len(troubled) >= membership.Quorum(len(d.voters)); {
	case len(d.voters) == 1:
		return "Suffrage cannot speed up a single voter."
	case len(d.withCause(isSteady)) == 0:
		return "A vote on a better host would avoid this, but Suffrage may not move it by itself."
	case d.k3s && majorityIsFast:
		return fmt.Sprintf("%s: it lets a fast voter lead, and can move %s to a better K3s agent.",
			can, text.ByNumber(len(d.slow), "this vote", "each slow vote"))
	case d.k3s:
		return "Suffrage can help only if you have better K3s agents: it then moves votes there."
	case majorityIsFast:
		return can + ": it lets a fast voter lead. It moves votes only with K3s or its own etcd."
	}
	return "Another leader would not help, and Suffrage moves votes only with K3s or its own etcd."
}

// isSteady reports whether a cause shows in the percentiles by which Suffrage places votes.
func isSteady(c cause.Cause) bool { return c == cause.SlowDisk || c == cause.SlowLink }

// sayNow limits an all-clear to the present.
func sayNow(hadTrouble bool) string {
	if hadTrouble {
		return " now"
	}
	return ""
}

func (d diagnosis) describeNothingSlow(hadTrouble bool) string {
	now := sayNow(hadTrouble)
	fine := d.where(func(v voter) bool {
		return v.WALFsync.Says == Passes && v.BackendCommit.Says != CannotSay && !missesGuidance(v.Member)
	})
	var out []string
	switch {
	case len(fine) == 0:
		out = append(out, "This run cannot tell whether a disk is slow"+now+".")
	case len(d.listGaps()) > 0:
		out = append(out, "Nothing that this run could measure is slow"+now+".")
	default:
		out = append(out, "Nothing is slow"+now+".")
	}
	if len(fine) > 0 {
		out = append(out, fmt.Sprintf("The %s of %s %s etcd's guidance.", text.ByNumber(len(fine), "disk", "disks"),
			names(fine), text.ByNumber(len(fine), "meets", "meet")))
	}
	if len(d.links) > 0 {
		out = append(out, fmt.Sprintf("The %s to %s %s fast.", text.ByNumber(len(d.links), "link", "links"),
			names(d.links), text.ByNumber(len(d.links), "is", "are")))
	}
	return strings.Join(out, " ")
}

func (d diagnosis) listGaps() (out []string) {
	// say adds a sentence about these voters, if there are any. The format gets their names, and the singular or plural.
	say := func(voters []voter, format, one, many string) {
		if len(voters) > 0 {
			out = append(out, fmt.Sprintf(format, names(voters), text.ByNumber(len(voters), one, many)))
		}
	}
	troubled := d.withCause(func(cause.Cause) bool { return true })
	withDisk := func(is func(Member) bool) []voter {
		return d.where(func(v voter) bool { return is(v.Member) && !contains(troubled, v) })
	}
	say(withDisk(func(m Member) bool { return m.WALFsync.Says == TooFew }),
		"etcd wrote too little to judge the %[2]s of %[1]s. Measure for longer: add --for 10m.", "disk", "disks")
	say(withDisk(func(m Member) bool { return m.WALFsync.Says == CannotSay || m.BackendCommit.Says == CannotSay }),
		"The %[2]s of %[1]s may just meet or just miss etcd's guidance. etcd's figures are too coarse to tell.", "disk", "disks")
	say(withDisk(missesGuidance), "The %[2]s of %[1]s could not be measured well, because etcd itself had to wait.", "disk", "disks")
	if unseen := d.where(isDiskUnseen); slices.ContainsFunc(unseen, isHere) {
		say(unseen, "etcd's metrics, which time the %[2]s of %[1]s, cannot be read. The reason is below.", "disk", "disks")
	} else {
		say(unseen, "This host cannot measure the %[2]s of %[1]s. Run this command on each server.", "disk", "disks")
	}
	switch unmeasured := d.where(func(v voter) bool { return !v.here && !isSilent(v) && !contains(d.links, v) }); {
	case len(unmeasured) == 0 || len(d.voters) == 1:
	case !slices.ContainsFunc(d.voters, isHere):
		out = append(out, "No voter runs on this host. To measure the links between voters, run this command on one.")
	default:
		say(unmeasured, "The %[2]s to %[1]s could not be measured.", "link", "links")
	}
	return out
}

func contains(voters []voter, v voter) bool {
	return slices.ContainsFunc(voters, func(o voter) bool { return o.ID == v.ID })
}

// names is "h1, h2 and h3".
func names(voters []voter) string {
	var all []string
	for _, v := range voters {
		all = append(all, v.name)
	}
	return text.JoinNames(all)
}
