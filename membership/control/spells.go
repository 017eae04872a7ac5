package control

import (
	"context"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// SpellKind is what happened to a host during a Spell.
type SpellKind string

const (
	// InMaintenance excuses the host's absences and summaries, and the round trips to it.
	InMaintenance SpellKind = "maintenance"
	// InOperation excuses the absences of a host that an operation changes.
	InOperation SpellKind = "operation"
	// NodeNotReady is an absence.
	NodeNotReady SpellKind = "not-ready"
	// recovered is the moment of a restore or a reset. It has no host. The Book records it with the new membership.
	recovered SpellKind = "recovery"
)

// Spell is a period in which a host was in maintenance, in an operation or not Ready. The controller
// records it, because the host's agent cannot see it.
type Spell struct {
	Host string    `json:"host"`
	Kind SpellKind `json:"kind"`
	From time.Time `json:"from"`
	// To is zero while the spell lasts.
	To time.Time `json:"to,omitzero"`
}

// Same reports whether both are one spell, whether or not it has ended.
func (s Spell) Same(o Spell) bool {
	return s.Host == o.Host && s.Kind == o.Kind && s.From.Equal(o.From)
}

// MaxSpells is the number of spells that a fleet keeps. They take about 60 kB.
const MaxSpells = 500

// SpellBook is a Book that also keeps spells. With another Book they last as long as the Gatherer.
type SpellBook interface {
	// Spells returns the saved spells. It may also return ended spells from another source, such as
	// a maintenance during which no controller ran.
	Spells(ctx context.Context) (saved, ended []Spell, err error)
	// SaveSpells replaces the saved spells, if it may write.
	SaveSpells(ctx context.Context, all []Spell) error
}

// spellLog has the spells that a Gatherer knows, and those that it last read or saved.
type spellLog struct {
	all, saved []Spell
	// loaded: the book's spells were read, so they may be replaced.
	loaded bool
	// membershipSince is that of the last look for a recovery.
	membershipSince time.Time
}

// loadFrom replaces the spells with the stored ones. If the read fails, the round uses what is known,
// and the next one tries again.
func (s *spellLog) loadFrom(ctx context.Context, b SpellBook) {
	saved, ended, err := b.Spells(ctx)
	if err != nil {
		return
	}
	*s = spellLog{all: slices.Clone(saved), saved: saved, loaded: true}
	for _, e := range ended {
		s.addOrUpdate(e)
	}
}

// loadRecovery looks for a recovery once for each membership. It is the only spell that the Gatherer does not record itself.
func (s *spellLog) loadRecovery(ctx context.Context, b SpellBook, membershipSince time.Time) {
	if s.membershipSince.Equal(membershipSince) {
		return
	}
	saved, _, err := b.Spells(ctx)
	if err != nil { // the next round tries again
		return
	}
	s.membershipSince = membershipSince
	if i := slices.IndexFunc(saved, isRecovery); i >= 0 && !slices.ContainsFunc(s.all, saved[i].Same) {
		s.all = append(slices.DeleteFunc(s.all, isRecovery), saved[i])
	}
}

func isRecovery(s Spell) bool { return s.Kind == recovered }

// addOrUpdate adds a spell. If the spell is known already, it only updates its end.
func (s *spellLog) addOrUpdate(n Spell) {
	if i := slices.IndexFunc(s.all, n.Same); i >= 0 {
		s.all[i].To = n.To
	} else {
		s.all = append(s.all, n)
	}
}

// observeRound begins and ends spells by what a round sees. A command does not know the open operation, and
// takes its saved spell to end now.
func (s *spellLog) observeRound(in membership.Inputs, open *membership.Operation) {
	var lasting []Spell
	for _, d := range in.Downtimes() {
		lasting = append(lasting, Spell{Host: d.Host, Kind: InMaintenance, From: d.Since})
	}
	if open != nil {
		for _, h := range open.About() {
			lasting = append(lasting, Spell{Host: h, Kind: InOperation, From: open.Begun})
		}
	}
	for _, h := range in.View.Hosts {
		if h.Node != nil && h.Node.Ready != nil && !h.Node.Ready.Is() {
			lasting = append(lasting, s.notReadySpell(h, in.Now))
		}
	}
	for i, o := range s.all {
		if o.To.IsZero() && (o.Kind == InMaintenance || o.Kind == InOperation || o.Kind == NodeNotReady) {
			s.all[i].To = in.Now
		}
	}
	for _, n := range lasting {
		s.addOrUpdate(n)
	}
	s.dropOld(in.Now.Add(-fitness.RecordSize * in.Policy.Window()))
}

// notReadySpell returns the spell of a Node that is not Ready. It is one spell even if the Node's status
// changes between False and Unknown.
func (s *spellLog) notReadySpell(h membership.Host, now time.Time) Spell {
	for _, o := range s.all {
		if o.Host == h.Name && o.Kind == NodeNotReady && o.To.IsZero() {
			return o
		}
	}
	from := h.Node.Ready.Since
	if from.IsZero() || from.After(now) {
		from = now
	}
	return Spell{Host: h.Name, Kind: NodeNotReady, From: from}
}

// dropOld drops spells that are too old or too many. Absences go first, so that a flapping Node does
// not take away the excuses of other hosts.
func (s *spellLog) dropOld(oldest time.Time) {
	// The recovery stays, because the absences that it excuses end later than it does.
	s.all = slices.DeleteFunc(s.all, func(o Spell) bool { return !o.To.IsZero() && o.To.Before(oldest) && !isRecovery(o) })
	for len(s.all) > MaxSpells {
		i := slices.IndexFunc(s.all, func(o Spell) bool { return o.Kind == NodeNotReady && !o.To.IsZero() })
		if i < 0 {
			i = slices.IndexFunc(s.all, func(o Spell) bool { return !o.To.IsZero() })
		}
		if i < 0 {
			i = len(s.all) - 1 // all last: keep the same ones in every round
		}
		s.all = slices.Delete(s.all, i, i+1)
	}
}

// takeUnsaved returns the spells if they have changed, and counts them as saved. The caller has to save
// them.
func (s *spellLog) takeUnsaved() (all []Spell, changed bool) {
	if !s.loaded || slices.EqualFunc(s.all, s.saved, func(a, b Spell) bool { return a.Same(b) && a.To.Equal(b.To) }) {
		return nil, false
	}
	s.saved = slices.Clone(s.all)
	return s.saved, true
}

// endOrNow returns when the spell ended, or now if it lasts. The clocks of two controllers may differ, but
// the end is never before the start.
func (s Spell) endOrNow(now time.Time) time.Time {
	if !s.To.IsZero() {
		now = s.To
	}
	if now.Before(s.From) {
		return s.From
	}
	return now
}

// excusedSpans returns, by host, the spans whose summaries do not count: its maintenance, and everything
// before the owner cleared it. A spell excuses one more window, in which the host catches up.
func (g *Gatherer) excusedSpans(in membership.Inputs) map[string][]fitness.Span {
	out := map[string][]fitness.Span{}
	for host, m := range g.marks {
		if m.Cleared != nil {
			out[host] = []fitness.Span{{To: m.Cleared.At}}
		}
	}
	for _, s := range g.spells.all {
		if s.Kind == InMaintenance {
			out[s.Host] = append(out[s.Host], fitness.Span{From: s.From, To: s.endOrNow(in.Now).Add(in.Policy.Window())})
		}
	}
	return out
}

// isDuringOperation reports whether an operation was open at a time, or had ended within a window. An
// operation restarts servers, and any Node that talks to them may become not Ready.
func (g *Gatherer) isDuringOperation(in membership.Inputs, at time.Time) bool {
	return slices.ContainsFunc(g.spells.all, func(s Spell) bool {
		return s.Kind == InOperation && !at.Before(s.From) && !at.After(s.endOrNow(in.Now).Add(in.Policy.Window()))
	})
}

// isPartOfRecovery reports whether a restore or a reset explains an absence. K3s restarts again and again without a
// quorum, and nobody has recorded when that began. Afterwards the hosts get an hour to join again.
func (g *Gatherer) isPartOfRecovery(in membership.Inputs, a fitness.Absence) bool {
	return a.Cause != fitness.Stalled && slices.ContainsFunc(g.spells.all, func(s Spell) bool {
		return isRecovery(s) && a.From.Before(s.From.Add(fitness.HourWindows*in.Policy.Window()))
	})
}

// unexcusedAbsences returns the absences that a host's agent reported, and the times when its Node was
// not Ready. It leaves out those that an excused span, an operation or a recovery explains.
func (g *Gatherer) unexcusedAbsences(in membership.Inputs, host string, excused []fitness.Span) []fitness.Absence {
	var all []fitness.Absence
	if cache := g.reports[host]; cache != nil {
		all = slices.Clone(cache.report.Absences)
	}
	excused = slices.Clone(excused)
	for _, s := range g.spells.all {
		switch {
		case s.Host != host:
		case s.Kind == NodeNotReady && !g.isDuringOperation(in, s.From):
			all = append(all, fitness.Absence{From: s.From, To: s.endOrNow(in.Now), Cause: fitness.NotReady})
		case s.Kind == InOperation:
			excused = append(excused, fitness.Span{From: s.From, To: s.endOrNow(in.Now).Add(in.Policy.Window())})
		}
	}
	all = slices.DeleteFunc(all, func(a fitness.Absence) bool { return g.isPartOfRecovery(in, a) })
	return fitness.ReadAbsences(all, fitness.Context{Now: in.Now, Period: in.Policy.Period.Std()}, excused)
}

// unexcusedCrashes returns the crashes that a host's agent reported, or nil if it cannot count them. Only a recovery excuses
// one. A crash during a maintenance or an operation counts, because their work may have caused it.
func (g *Gatherer) unexcusedCrashes(in membership.Inputs, host string) []time.Time {
	cache := g.reports[host]
	if cache == nil || cache.report.Crashes == nil {
		return nil
	}
	crashes := []time.Time{}
	for _, micros := range cache.report.Crashes {
		at := time.UnixMicro(micros).UTC().Truncate(time.Second)
		if !g.isPartOfRecovery(in, fitness.Absence{From: at, To: at, Cause: fitness.Restarted}) {
			crashes = append(crashes, at)
		}
	}
	return crashes
}
