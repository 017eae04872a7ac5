package membership

import (
	"cmp"
	"fmt"
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
)

// need is one condition for a host that gets a vote: a row of the table below.
type need struct {
	codes     []Code
	condition string
	// when has the phases in which it is checked: before planning, before the host joins, and
	// from then on until the old voter is removed.
	when  phase
	check func(a *assessment, h *Host, place vacancy) *Refusal
}

// needs are checked in this order, and the first one that is not met is reported. Its detail continues
// the sentence of cannotGetVote, so it may call the host "it". What disqualifies
// a candidate also stops the change before a vote is taken away, so each row without removing has a
// reason. Measurements have their own rule once the host votes (checkNewVoter): samples
// from before it joined do not count.
var needs = []need{
	// No host goes down while an operation is open.
	{[]Code{DownOnPurpose}, "it is not in maintenance", untilStart, needNoMaintenance},
	{[]Code{NoCandidate}, "its agent answers", untilStart | removing, needAgent},
	{[]Code{NotQualified}, "its own disk, memory and link have been measured", untilStart | removing, needEvidence},
	// Later the operation waits for it, or is undone.
	{[]Code{NoCandidate}, "it is not shutting down", planning, needNoShutdown},
	// After the start, the soak shows whether its server works.
	{[]Code{NotQualified}, "its K3s does not crash, and would start", untilStart, needWorkingK3s},
	// The owner's request ends when the operation begins.
	{[]Code{NotQualified}, "its datastore would not be in memory, unless the owner names it or the voters' are too",
		planning, needDurableDisk},
	// The owner's request ends when the operation begins.
	{[]Code{NotQualified}, "its fsyncs can have reached a disk, unless the owner asks for the change or most voters are as fast",
		planning, needRealFsync},
	{[]Code{VersionSkew}, "it runs the Suffrage, and the K3s, of the voters that stay", untilStart | removing, needVersion},
	// Once it votes, guardVersions compares what runs.
	{[]Code{VersionSkew}, "its Suffrage contains the voters' etcd, or its minor release if the fleet is short of a voter",
		untilStart, needSameEtcd},
	{[]Code{NotQualified}, "it has or can get the cluster-wide K3s settings of the servers", untilStart | removing, needSettings},
	// After the start, checkNewcomerServes checks this.
	{[]Code{NotQualified}, "its K3s settings allow an API server, if it replaces one", untilStart, needAPIServer},
	{[]Code{NotQualified}, "in active mode its agent can start and stop its etcd", untilStart | removing, needServer},
	{[]Code{NotQualified}, "its etcd certificate has not expired", untilStart | removing, needCertificate},
	{[]Code{DiskSpace}, "it has room for two copies of the database and for etcd's log; after it has joined, for one copy",
		untilStart | removing, needSpace},
	// Its restart as a server makes its Node not Ready.
	{[]Code{HostNotReady}, "its Node has been Ready for a window", planning, needNode},
	{[]Code{NotQualified}, "its Node is not being deleted", untilStart | removing, needLastingNode},
	// The owner's request ends when the operation begins, and others may cordon a new server.
	{[]Code{NotQualified}, "its Node is not cordoned, unless the owner names it", planning, needNoCordon},
	// After the start, its etcd uses what this checks.
	{[]Code{NotQualified}, "`" + advice.Run("suffrage standby check").Plain() + "` finds nothing missing", untilStart, needPrepared},
	// After the start, it has its own datastore.
	{[]Code{DatastorePresent}, "no old datastore lies where its etcd would take it up", untilStart, needNoDatastore},
	{[]Code{Quarantine}, "it is not in quarantine after a swap", planning, needNoQuarantine},
	// Once it votes, guardPairs requires this of all voters.
	{[]Code{PairUnreachable}, "it reaches every voter that stays, and the leader", planning, needPaths},
	// This row must stay the last one: the choice of a destination leaves it out.
	{[]Code{SamplesMissing, NoCandidate, NotHeld}, "it has been fit for a whole window, beside the voters of the destination",
		planning, needFit},
}

// checkNeeds returns the refusal for the first condition for a vote that a host does not meet in a phase, or nil.
func (a *assessment) checkNeeds(host string, place vacancy, at phase) *Refusal {
	return a.firstUnmetNeed(needs, host, place, at)
}

// checkNeedsExceptFitness returns the first refusal of a candidate before planning, without the need to be fit.
// The choice of a destination judges fitness itself.
func (a *assessment) checkNeedsExceptFitness(host string, place vacancy) *Refusal {
	return a.firstUnmetNeed(needs[:len(needs)-1], host, place, planning)
}

// firstUnmetNeed returns the refusal of the first row of a table that a host does not meet in a phase, or nil.
func (a *assessment) firstUnmetNeed(table []need, host string, place vacancy, at phase) *Refusal {
	h := a.hosts[host]
	for _, n := range table {
		if n.when&at == 0 {
			continue
		}
		if r := n.check(a, h, place); r != nil {
			r.Subject = cmp.Or(r.Subject, host)
			return r
		}
	}
	return nil
}

// isRequested reports whether the owner has asked to give this host a vote.
func (a *assessment) isRequested(host string) bool {
	return a.in.Request != nil && a.in.Request.In == host
}

// needAgent requires that the host's agent answers.
func needAgent(_ *assessment, h *Host, _ vacancy) *Refusal {
	if h.Reachable {
		return nil
	}
	return new(hold(NoCandidate, "", "Suffrage's agent there does not answer: "+h.Error, agentStatus.On(h.Name)).about(agentProgram))
}

// needNoShutdown requires that the host is not about to shut down, reboot or sleep.
func needNoShutdown(_ *assessment, h *Host, _ vacancy) *Refusal {
	if !h.Facts.ShuttingDown {
		return nil
	}
	return new(hold(NoCandidate, "", "it is about to shut down", "wait until "+h.Name+" is back"))
}

// needEvidence requires that the host itself was measured.
func needEvidence(_ *assessment, h *Host, _ vacancy) *Refusal {
	var missing []string
	if h.Facts.Disk == "" {
		missing = append(missing, "its disk")
	}
	if h.Facts.MemoryTotal <= 0 {
		missing = append(missing, "its memory")
	}
	if h.Facts.Link.Class == "" || h.Facts.Link.Class == fitness.UnknownLink {
		missing = append(missing, "its network device")
	}
	if len(missing) == 0 {
		return nil
	}
	return new(owner(NotQualified, "", "Suffrage's agent there has not measured "+text.JoinNames(missing), explainAdvice(h.Name)))
}

// needVersion compares the candidate's versions with the voters'. K3s contains etcd, so a newer
// K3s would begin an upgrade of etcd. It skips voters that do not report their version.
func needVersion(a *assessment, h *Host, place vacancy) *Refusal {
	for _, v := range a.voters {
		if v == place.out || v == h.Name {
			continue
		}
		if s := a.hosts[v].Software; s != "" && h.Software != s {
			return new(owner(VersionSkew, "", fmt.Sprintf("it runs suffrage %s, but voter %s runs %s", h.Software, v, s),
				advice.Textf("install the same version of Suffrage on %s and all voters%s", h.Name, whatRuns)))
		}
		if theirs := a.hosts[v].Facts.K3s; theirs != "" && h.Facts.K3s != theirs {
			return new(owner(VersionSkew, "",
				fmt.Sprintf("it runs K3s %s, but voter %s runs %s", cmp.Or(h.Facts.K3s, "of an unknown version"), v, theirs),
				a.installK3sAdvice(h.Name, theirs, place)))
		}
	}
	return nil
}

// installK3sAdvice tells the owner how a candidate and the voters get one version of K3s. The older side upgrades, because
// K3s does not support a downgrade.
func (a *assessment) installK3sAdvice(candidate, version string, place vacancy) advice.Text {
	differs := func(v string) bool { return a.hosts[v].Facts.K3s != "" && a.hosts[v].Facts.K3s != version }
	if slices.ContainsFunc(lists.Without(a.voters, []string{place.out, candidate}), differs) {
		return advice.Textf("install the same version of K3s on %s and all voters%s", candidate, whatRuns)
	}
	if newer := a.hosts[candidate].Facts.K3s; isOlder(version, newer) {
		return advice.Textf("upgrade the servers to K3s %s (docs/4-operate/upgrade.md#upgrade-k3s)%s", newer, whatRuns)
	}
	return advice.Textf("install K3s %s on %s%s", version, candidate, whatRuns)
}

// needAPIServer refuses a host that would start as an etcd-only server in place of a full one. That swap would be
// undone.
func needAPIServer(a *assessment, h *Host, place vacancy) *Refusal {
	out, carry := a.hosts[place.out].server(), h.Facts.K3sCarry
	if out == nil || out.Grade != fitness.Full || carry == nil || !slices.Contains(carry.Own, "disable-apiserver") {
		return nil
	}
	return new(owner(NotQualified, "", "its K3s settings make it etcd-only, so it cannot replace the API server of "+place.out,
		advice.Textf("remove disable-apiserver from K3s's settings on %s%s", h.Name, thenCheckAdvice(h.Name))))
}

// needServer requires that the host's agent can start and stop its etcd, if Suffrage may act.
func needServer(a *assessment, h *Host, _ vacancy) *Refusal {
	return a.checkControlsServer(h.Name, "it cannot start one")
}

// checkControlsServer refuses a host whose agent cannot start and stop an etcd server, if Suffrage may act.
// Dry-run only reports, so it needs no orders. If the agent does not answer, another refusal says so.
func (a *assessment) checkControlsServer(host, consequence string) *Refusal {
	h := a.hosts[host]
	if !(a.in.MayAct() && h.Reachable && h.Facts.Server == nil) {
		return nil
	}
	if why := h.Facts.ServerError; why != "" {
		return new(hold(NotQualified, host,
			"Suffrage's agent on "+host+" cannot read the state of its etcd server, so "+consequence+": "+why, agentLog.On(host)))
	}
	detail := "Suffrage's agent on " + host + " controls no etcd server, so " + consequence
	return new(owner(NotQualified, host, detail, a.in.Policy.setUnitAdvice(host)).about(consequence))
}

// needCertificate requires that the host's etcd certificate has not expired.
func needCertificate(a *assessment, h *Host, _ vacancy) *Refusal {
	why := a.in.describeExpiredCert(h)
	if why == "" || a.in.Policy.Distro().Embedded { // K3s renews it when its server starts, and only then
		return nil
	}
	return new(owner(NotQualified, "", why, advice.Textf("%s%s", a.in.renewAdvice(h.Name), thenCheckAdvice(h.Name))))
}

// logRoom is the space for a voter's write-ahead log. etcd allocates each file of 64 MiB in
// advance, and stops if it cannot.
const logRoom = 2 * 64 << 20

// needSpace requires disk space for etcd's log and two copies of the database. Once the host votes, one copy is
// enough.
func needSpace(a *assessment, h *Host, _ vacancy) *Refusal {
	copies := int64(2) // one to receive, and one to work on
	if a.isVoter(h.Name) {
		copies = 1
	}
	need := copies*a.largestDB + logRoom
	if h.Facts.DiskFree >= need {
		return nil
	}
	free := fitness.Figure(h.Facts.DiskFree)
	return new(owner(DiskSpace, "",
		fmt.Sprintf("its disk has %s free, but the database and its log need %s", free.Text("B"), fitness.Figure(need).Text("B")),
		advice.Textf("free some disk space on %s; then: %s", h.Name, advice.Run("suffrage qualify %s", h.Name))).
		withFigure("disk_free", h.Facts.DiskFree, need, "B").about("candidate"))
}

// needNode requires that the host's Node has been Ready for a window, because a Node that has
// just become Ready may fail again. Exception: a removed silent voter's place is empty.
func needNode(a *assessment, h *Host, _ vacancy) *Refusal {
	if r := h.checkNodeReady(); r != nil || h.Node == nil || h.Node.Ready == nil {
		return r
	}
	since, window := h.Node.Ready.Since, a.in.Policy.Window()
	if since.IsZero() || a.in.Now.Sub(since) >= window || a.unfinished != nil {
		return nil
	}
	return new(hold(HostNotReady, "", "its Node has been Ready only since "+text.ShortUTC(since),
		"wait until "+text.ShortUTC(since.Add(window))))
}

// needLastingNode refuses a host whose Node is being deleted, because K3s would remove its member with that Node.
func needLastingNode(_ *assessment, h *Host, _ vacancy) *Refusal {
	if !h.isNodeDeleting() {
		return nil
	}
	return new(owner(NotQualified, "", "its Node is being deleted",
		advice.Textf("once that Node is gone, restart K3s on %s to get a new one; to see what holds it: %s",
			h.Name, advice.Run("kubectl get node %s -o yaml", h.Name))))
}

// needNoCordon keeps an automatic vote from a cordoned host, because its owner may be about to switch it off.
func needNoCordon(a *assessment, h *Host, _ vacancy) *Refusal {
	if h.Node == nil || !h.Node.Cordoned || a.isRequested(h.Name) {
		return nil
	}
	return new(owner(NotQualified, "", "its Node is cordoned",
		advice.Textf("if %s stays on: %s", h.Name, advice.Run("kubectl uncordon %s", h.Name))))
}

// needPrepared requires that `suffrage standby check` finds nothing missing on the host.
func needPrepared(_ *assessment, h *Host, _ vacancy) *Refusal {
	if c := h.unitCondition(); c != nil {
		return new(owner(NotQualified, "", c.Text, c.Next))
	}
	p := h.Facts.Prepared
	if p == nil || p.Ready {
		return nil
	}
	return new(owner(NotQualified, "", "it is not prepared: "+joinAtMost(p.Lacks, 3), advice.Sudo("suffrage standby check").On(h.Name)))
}

// needNoDatastore requires that the host has no old datastore, because its etcd would start with that.
func needNoDatastore(a *assessment, h *Host, _ vacancy) *Refusal {
	if s := h.Facts.Server; s == nil || !s.Datastore {
		return nil
	}

	// On such a server, `standby check` finds nothing wrong.
	if a.in.Policy.Distro().JoinsItself && a.lacksMember(h) {
		return new(owner(DatastorePresent, "", "it is a K3s server with the datastore of a removed member",
			advice.Textf("let it join again; to see the steps: %s (%s)", advice.Run("suffrage status"), rejoinPage)))
	}

	return new(owner(DatastorePresent, "", "it has an old datastore, and its etcd would start with that",
		advice.EmptiesDatastore.Stepf("move that datastore aside; to see how, %s", advice.Sudo("suffrage standby check").On(h.Name))))
}

// needNoQuarantine refuses a host that is in quarantine after a failed swap, or after it lost its vote.
func needNoQuarantine(a *assessment, h *Host, _ vacancy) *Refusal {
	until, why := a.quarantineEnd(h.Name)
	if !a.in.Now.Before(until) {
		return nil
	}
	return new(hold(Quarantine, "", why+", so it is in quarantine",
		advice.Textf("wait until %s, or end it now: %s", text.ShortUTC(until), advice.Run("suffrage clear-quarantine %s", h.Name))))
}

// needPaths requires that the host reaches the leader, through which it joins, and every voter
// that stays, even a slow one.
func needPaths(a *assessment, h *Host, place vacancy) *Refusal {
	for _, v := range a.voters {
		if v == place.out && v != a.leader {
			continue
		}
		if r := a.roundTrips(h.Name, v).cutDirection(); r != nil {
			return new(unreachableRefusal(h.Name+","+v, r))
		}
	}
	return nil
}

// waitUntilFitAdvice returns the advice for a candidate whose trouble is new, or has just ended.
func (a *assessment) waitUntilFitAdvice(host string) string {
	return fmt.Sprintf("wait until %s has been fit for %s", host, a.in.Policy.holdTime())
}

// needFit requires that the host has been fit for a whole window, beside the voters that it would join. Its
// link to the leader must be measured too.
func needFit(a *assessment, h *Host, place vacancy) *Refusal {
	evidence := a.evidence(h.Name, place.beside)
	if place.tolerated != nil {
		evidence = only(evidence, func(r fitness.Reading) bool { return isUnknown(r) || !a.isTolerable(r, place.tolerated) })
	}
	if v := a.leader; v != "" && v != h.Name && !slices.Contains(place.beside, v) {
		if r := a.pairReading(h.Name, v); r.Band == fitness.Unknown {
			evidence = append(evidence, *r)
		}
	}
	// An urgent resize does not wait for a whole window, which begins anew after the last change. It is
	// enough that the host is measured, and that nothing is over its limit.
	bad := func(r fitness.Reading) bool {
		unmeasured := r.Count == 0 || r.HasBrokenProbe()
		return r.Band == fitness.Over || unmeasured || a.isRegrowing() && a.showsDanger(r)
	}
	if a.isResizeUrgent() && !slices.ContainsFunc(evidence, bad) {
		return nil
	}
	switch v := fitness.Judge(h.Name, evidence); {
	case v.Status == fitness.StatusUnknown:
		return new(hold(SamplesMissing, "", "it is not fully measured", waitForSamples).
			withReadings(only(evidence, missesCandidateLimit), 3))
	case v.Status != fitness.Fit:
		return new(a.unfitCandidateRefusal(h, only(evidence, missesCandidateLimit), place))
	case !v.Whole:
		next := fmt.Sprintf("wait until %s has been fit for %s more", h.Name, a.in.Policy.timeUntilHeld(v))
		return new(notHeldRefusal("", "it has not been fit for long enough", v, next))
	}
	return nil
}

// unfitCandidateRefusal returns the refusal for a candidate whose readings miss their limits.
func (a *assessment) unfitCandidateRefusal(h *Host, missed []fitness.Reading, place vacancy) Refusal {
	mayMissLimit := slices.Contains(place.tolerated, fitness.Memory)
	if mayMissLimit {
		missed = withMemoryLimit(missed, a.safeMemory(h.Name))
	}
	v := fitness.Judge(h.Name, missed)
	r := hold(NoCandidate, "", "it "+describeMiss(v), waitOrImproveAdvice(h.Name, missed, a.waitUntilFitAdvice(h.Name))).
		withDetail(" (" + v.String() + ")")
	r.Figures = figuresOf(missed)
	switch isSmall := fitness.Figure(h.Facts.MemoryTotal) <= a.memory(h.Name).Limit.Candidate; {
	case isSmall && mayMissLimit: // a lower limit would change nothing
		r.leaveToOwner(improveAdvice(h.Name, missed, nil))
	case isSmall: // waiting would not help
		r.leaveToOwner(addMemoryAdvice(h.Name))
	}
	return r
}

// cannotGetVote makes a sentence of what a candidate lacks. Candidates that lack the same share a topic.
func cannotGetVote(host string, r Refusal) Refusal {
	return r.about(cmp.Or(r.Topic, r.Summary)).withPrefix(host + " cannot get a vote: ")
}
