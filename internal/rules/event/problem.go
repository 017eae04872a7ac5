package event

import (
	"slices"
	"sync"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
	"suffrage/membership/quorum"
)

// The kinds of problems. Unlike an event, a problem lasts. Hosts store and exchange these values.
const (
	QuorumLost      Kind = "QuorumLost"
	WritesFail      Kind = "WritesFail"
	StateUnreadable Kind = "StateUnreadable"
	VoterGone       Kind = "VoterGone"
	VoterUnfit      Kind = "VoterUnfit"
	ReadsSlow       Kind = "ReadsSlow"
	ControllerGone  Kind = "ControllerGone"
	TwoClusters     Kind = "TwoClusters"
	SpaceLow        Kind = "SpaceLow"
	OwnerNeeded     Kind = "OwnerNeeded"
	BackupFailed    Kind = "BackupFailed"
	RenewalFailed   Kind = "RenewalFailed"

	K3sCrashes       Kind = "K3sCrashes"
	K3sWouldNotStart Kind = "K3sWouldNotStart"
)

// Notice is a problem or an event in words for the owner. Its ID is the same on every host.
type Notice struct {
	ID
	// Title has only Suffrage's own words and names of hosts. Text may quote others. Next has the command to type.
	Title      string
	Text, Next advice.Text
	// CoveredBy are the problems whose message tells of this one too. It needs no message while the owner knows of one that lasts.
	CoveredBy []ID
	// Mild is set for a problem that often ends by itself. It has to last longer for a message.
	Mild bool
}

// Findings are what one round has to tell the owner.
type Findings struct {
	Problems []Notice
	// News are the operations, rollouts and repairs that ended lately.
	News []Notice
	// Incomplete is set if another host may have more news, because this one could not read everything.
	Incomplete bool

	known     []Kind // the round would show a problem of these kinds
	undecided []ID   // except these, for example because their hosts are silent
}

// RulesOut reports whether the round shows that a problem is absent. Without a quorum most problems cannot be seen.
func (f Findings) RulesOut(id ID) bool {
	return slices.Contains(f.known, id.Kind) && !slices.Contains(f.undecided, id) && !f.Shows(id)
}

// Shows reports whether the round has a problem.
func (f Findings) Shows(id ID) bool {
	return slices.ContainsFunc(f.Problems, func(p Notice) bool { return p.ID == id })
}

func newNotice[T, N advice.Step](id ID, title string, text T, next N) Notice {
	return Notice{ID: id, Title: title, Text: advice.From(text), Next: advice.From(next)}
}

func addProblem[T, N advice.Step](f *Findings, kind Kind, key, title string, text T, next N) {
	f.Problems = append(f.Problems, newNotice(ID{kind, key}, title, text, next))
}

// Unreadable returns the findings of a host that has no round at all.
func Unreadable(why string) (f Findings) {
	addProblem(&f, StateUnreadable, "", "the state of the fleet cannot be read", why, advice.Sudo("suffrage status"))
	return f
}

// Findings returns the round's problems, without those that only follow from another one.
// Their commands work as printed, in the round's mode.
func (r Round) Findings() Findings {
	f := r.find()
	f.addK3s(r.Inputs)
	r.completeCommands(f.Problems)
	r.completeCommands(f.News)
	return f
}

func (r Round) find() Findings {
	in, service := r.Inputs, diagnosis.Quorum(r.Inputs)
	f := Findings{known: []Kind{StateUnreadable, QuorumLost}}
	if o := r.OtherCluster; o != nil {
		addProblem(&f, TwoClusters, "", "there are two clusters after a restore", o.Text, o.Next)
		// The advice for a lost quorum could make a third cluster.
		if service.State == membership.ServiceLost || service.State == membership.ServiceUnknown {
			return Findings{Problems: f.Problems}
		}
	}
	if in.View.Error == "" {
		f.known = append(f.known, TwoClusters)
	}
	switch {
	case service.State == membership.ServiceLost:
		addProblem(&f, QuorumLost, "", "etcd has no quorum, and writes fail", service.Text, service.NextStep())
		return f
	case service.Unseen(): // as urgent, because a lone survivor sees this
		addProblem(&f, QuorumLost, "", "etcd has no quorum, or the sender is cut off", service.Text, service.NextStep())
		return f
	case service.State == membership.ServiceUnknown && in.View.Unanswered: // there is no etcd yet
		return Findings{}
	case service.State == membership.ServiceUnknown:
		return Unreadable(service.Text)
	case in.View.Error != "": // etcd answers, but the API server may not
		f.Problems = append(f.Problems, Unreadable(in.View.Error).Problems...)
	}
	f.known = append(f.known, WritesFail, VoterGone, BackupFailed, RenewalFailed)
	if service.State == membership.ServiceReadOnly {
		addProblem(&f, WritesFail, "", "etcd refuses writes", service.Text, service.NextStep())
	} else {
		f.addSpace(r)
		f.addController(r) // an election needs writes
	}
	if len(in.View.Strays) > 0 && r.OtherCluster == nil {
		addProblem(&f, TwoClusters, "stray", "a stray etcd runs beside the cluster", service.Text,
			advice.Textf("%s; then: %s", service.NextStep(), advice.Run("suffrage status")))
	}
	f.addVoters(r, service)
	f.addHosts(in)
	f.addMissingBackup(r)
	if in.View.Error == "" {
		// Most rounds have nothing to explain.
		explain := sync.OnceValue(func() diagnosis.Explanation {
			return diagnosis.Explain(diagnosis.Facts{Inputs: r.Inputs, Decision: r.Decision, Quorum: service, Rollout: r.Rollout})
		})
		f.addUnfitVoters(r, service, explain)
		f.addSlowReads(r)
		f.addWaits(r, service, explain)
		f.addSharedMachines(r.Inputs)
		f.addNews(r)
		f.addFormerServers(r)
		f.addSelfMarks(r)
	}
	return f
}

func (f *Findings) addSpace(r Round) {
	f.known = append(f.known, SpaceLow)
	if len(r.Decision.Warnings) == 0 { // they include those of FillingAdvice, which is costly
		return
	}
	if filling := membership.FillingAdvice(r.Inputs); len(filling) > 0 {
		addProblem(f, SpaceLow, "", "etcd is running out of space", filling[0], advice.Run("suffrage db status"))
	}
}

func (f *Findings) addController(r Round) {
	if r.Inputs.View.Error == "" {
		f.known = append(f.known, ControllerGone)
	}
	if r.NoController {
		addProblem(f, ControllerGone, "", "no controller runs", "etcd works, but neither a vote nor the leader moves.",
			advice.Sudo("systemctl enable --now suffrage-controller").On("each voter"))
	}
}

// addVoters adds a problem for each silent voter, unless maintenance or the open operation explains its silence.
func (f *Findings) addVoters(r Round, service quorum.Service) {
	for _, s := range service.Silent {
		needsOwner := slices.ContainsFunc(r.Decision.Refusals, func(refusal membership.Refusal) bool {
			return refusal.Subject == s.Voter && refusal.Kind == membership.Owner
		})
		switch {
		case s.OnPurpose:
		case s.Planned && !needsOwner: // if it was gone before, it is not back
			f.undecided = append(f.undecided, ID{VoterGone, s.Voter})
		default:
			next := diagnosis.Finish(r.Inputs, quorum.ServiceOf(r.Inputs).BringBackAdvice(r.Inputs, s.Voter), s.Voter)
			addProblem(f, VoterGone, s.Voter, "voter "+s.Voter+" does not answer", service.Text, next)
		}
	}
}

// expiresSoon is how long before its expiry a voter's certificate should have been renewed, by anybody.
const expiresSoon = 14 * 24 * time.Hour

func (f *Findings) addHosts(in membership.Inputs) {
	for _, h := range in.View.Hosts {
		if !h.Reachable {
			f.undecided = append(f.undecided, ID{BackupFailed, h.Name}, ID{RenewalFailed, h.Name})
			continue
		}
		if b := h.Facts.Backup; b != nil && b.Failed != "" {
			addProblem(f, BackupFailed, h.Name, "the backup of "+h.Name+" failed", "The backup failed: "+b.Failed,
				advice.Textf("repair that, then %s", advice.Sudo("suffrage snapshot backup").On(h.Name)))
		}
		title, expires := "the certificate of "+h.Name+" is not renewed", time.UnixMicro(h.Facts.CertificateExpires).UTC()
		switch renewal := h.Facts.Renewal; {
		case renewal != nil && renewal.Failed != "":
			addProblem(f, RenewalFailed, h.Name, title, "The renewal failed: "+renewal.Failed, advice.Run("journalctl -u suffrage-agent").On(h.Name))
		case h.Facts.CertificateExpires != 0 && expires.Sub(in.Now) < expiresSoon && in.View.Role(h.Name) != "standby":
			addProblem(f, RenewalFailed, h.Name, title, "It is valid until "+expires.Format(time.DateOnly)+".",
				advice.Textf("to see how to renew it: %s", advice.Run("suffrage status")))
		}
	}
}

// addWaits adds one problem for each refusal code that only the owner can lift, and one for a plan that the mode forbids.
func (f *Findings) addWaits(r Round, service quorum.Service, explain func() diagnosis.Explanation) {
	if r.Open() == nil { // an open operation hides the other refusals
		f.known = append(f.known, OwnerNeeded)
	}

	if d := r.Decision; d.Plan != nil && !d.MayAct() {
		addProblem(f, OwnerNeeded, "plan", "a plan waits for you", explain().Find(func(i diagnosis.Item) bool { return i.HasPlan }).Text(),
			advice.Textf("read it: %s; then allow it: %s", advice.Run("suffrage plan"), advice.Run("suffrage mode active")))
	}
	said := []membership.Code{membership.AlarmRaised, membership.DatabaseFull} // as WritesFail and SpaceLow
	for _, shared := range diagnosis.ShareRefusals(r.Decision.Refusals) {
		refusal := shared.First
		gone := slices.ContainsFunc(service.Silent, func(s membership.Silence) bool { return s.Voter == refusal.Subject && !s.OnPurpose })
		if refusal.Kind != membership.Owner || gone || slices.Contains(said, refusal.Code) {
			continue
		}
		said = append(said, refusal.Code)
		next := refusal.NextStep()
		if !next.Has("suffrage") && next.Risk() == "" { // nothing follows a drastic step
			next = advice.Textf("%s; then: %s", next, advice.Run("suffrage plan"))
		}
		text := explain().Find(func(i diagnosis.Item) bool { return slices.Contains(i.Codes, refusal.Code) }).Text()
		if len(text) == 0 { // the line about the quorum says it
			text = advice.From(refusal.Detail)
		}
		addProblem(f, OwnerNeeded, string(refusal.Code), "a refusal waits for you: "+string(refusal.Code), text, next)
		if repeatsK3sProblem(refusal.Code) {
			f.cover(ID{OwnerNeeded, string(refusal.Code)}, ID{K3sCrashes, refusal.Subject}, ID{K3sWouldNotStart, refusal.Subject})
		}
	}
}

// newsAge is how long an ended operation is news. It outlasts the reboot of the only host that sends.
const newsAge = time.Hour

func (f *Findings) addNews(r Round) {
	if done := r.Repaired; done != nil && r.Inputs.Now.Sub(done.At) < newsAge {
		f.News = append(f.News, newNotice(ID{DatabaseRepaired, keyAt("", done.At)}, "a full database was repaired", done.String(),
			advice.Textf("see what fills it: %s", advice.Run("suffrage db status"))))
	}
	for _, e := range r.Recorded(r.Inputs.Now.Add(-newsAge)) {
		i := slices.IndexFunc(r.Inputs.Operations, func(op membership.Operation) bool { return op.ID+"end" == e.Key })
		switch {
		case e.Kind == RolloutEnded && e.Warning:
			f.News = append(f.News, newNotice(e.ID, "a rollout stopped", membership.StoredAdvice(e.Text), advice.Run("suffrage rollout status")))
		case e.Kind == OperationEnded && i >= 0 && (e.Warning || !r.Inputs.Operations[i].Change().Regrades()):
			op := r.Inputs.Operations[i]
			if op.Why != "" {
				e.Text += ". Its reason: " + op.Why
			}
			f.News = append(f.News, newNotice(e.ID, op.Title()+" "+string(op.Outcome), membership.StoredAdvice(e.Text),
				advice.Run("suffrage operations show %s", op.ID)))
		}
	}
}

// addSelfMarks tells the owner of each K3s agent that has lately marked itself eligible.
func (f *Findings) addSelfMarks(r Round) {
	for _, h := range r.Inputs.View.Hosts {
		if !h.MarkedItselfEligible() || r.Inputs.Now.Sub(h.Mark.Eligible.At) > newsAge {
			continue
		}
		f.News = append(f.News, Notice{
			ID:    ID{MarkChanged, keyAt(h.Name+" eligible", h.Mark.Eligible.At)},
			Title: h.Name + " marked itself eligible",
			Text:  advice.Textf("%s may now get a vote, and with it K3s's token. The mark is by %s.", h.Name, h.Mark.Eligible.By),
			Next:  advice.Textf("if that was not you, %s", advice.Sudo("suffrage host ineligible %s", h.Name).On("a server")),
		})
	}
}
