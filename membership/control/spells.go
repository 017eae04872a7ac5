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
)

// Spell is a part of a host's record that its agent cannot see.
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

// spells are those that a Gatherer knows.
type spells struct {
	all, saved []Spell
	// loaded: the book's spells were read, so they may be replaced.
	loaded bool
}

// load reads the book. If that fails, the round uses what is known, and the next one tries again.
func (s *spells) load(ctx context.Context, b SpellBook) {
	saved, ended, err := b.Spells(ctx)
	if err != nil {
		return
	}
	*s = spells{slices.Clone(saved), saved, true}
	for _, e := range ended {
		s.put(e)
	}
}

func (s *spells) put(n Spell) {
	if i := slices.IndexFunc(s.all, n.Same); i >= 0 {
		s.all[i].To = n.To
	} else {
		s.all = append(s.all, n)
	}
}

// observe begins and ends spells by what a round sees. A command does not know the open operation, and
// takes its saved spell to end now.
func (s *spells) observe(in membership.Inputs, open *membership.Operation) {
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
			lasting = append(lasting, s.notReady(h, in.Now))
		}
	}
	for i, o := range s.all {
		if o.To.IsZero() && (o.Kind == InMaintenance || o.Kind == InOperation || o.Kind == NodeNotReady) {
			s.all[i].To = in.Now
		}
	}
	for _, n := range lasting {
		s.put(n)
	}
	s.trim(in.Now.Add(-fitness.RecordSize * in.Policy.Window()))
}

// notReady returns the spell of a Node that is not Ready. It is one spell even if the Node's status
// changes between False and Unknown.
func (s *spells) notReady(h membership.Host, now time.Time) Spell {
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

// trim drops spells that are too old or too many. Absences go first, so that a flapping Node does
// not take away the excuses of other hosts.
func (s *spells) trim(oldest time.Time) {
	s.all = slices.DeleteFunc(s.all, func(o Spell) bool { return !o.To.IsZero() && o.To.Before(oldest) })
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

// unsaved returns the spells if they have changed. The caller has to save them.
func (s *spells) unsaved() (all []Spell, changed bool) {
	if !s.loaded || slices.EqualFunc(s.all, s.saved, func(a, b Spell) bool { return a.Same(b) && a.To.Equal(b.To) }) {
		return nil, false
	}
	s.saved = slices.Clone(s.all)
	return s.saved, true
}

// end returns when the spell ended, or now if it lasts. The clocks of two controllers may differ, but
// the end is never before the start.
func (s Spell) end(now time.Time) time.Time {
	if !s.To.IsZero() {
		now = s.To
	}
	if now.Before(s.From) {
		return s.From
	}
	return now
}

// excused returns, by host, the spans whose summaries do not count: its maintenance, and everything
// before the owner cleared it. A spell excuses one more window, in which the host catches up.
func (g *Gatherer) excused(in membership.Inputs) map[string][]fitness.Span {
	out := map[string][]fitness.Span{}
	for host, m := range g.marks {
		if m.Cleared != nil {
			out[host] = []fitness.Span{{To: m.Cleared.At}}
		}
	}
	for _, s := range g.spells.all {
		if s.Kind == InMaintenance {
			out[s.Host] = append(out[s.Host], fitness.Span{From: s.From, To: s.end(in.Now).Add(in.Policy.Window())})
		}
	}
	return out
}

// duringOperation reports whether an operation was open at a time, or had ended within a window. An
// operation restarts servers, and any Node that talks to them may become not Ready.
func (g *Gatherer) duringOperation(in membership.Inputs, at time.Time) bool {
	return slices.ContainsFunc(g.spells.all, func(s Spell) bool {
		return s.Kind == InOperation && !at.Before(s.From) && !at.After(s.end(in.Now).Add(in.Policy.Window()))
	})
}

// absences returns the absences of a host that count.
func (g *Gatherer) absences(in membership.Inputs, host string, excused []fitness.Span) []fitness.Absence {
	var all []fitness.Absence
	if t := g.reports[host]; t != nil {
		all = slices.Clone(t.report.Absences)
	}
	excused = slices.Clone(excused)
	for _, s := range g.spells.all {
		switch {
		case s.Host != host:
		case s.Kind == NodeNotReady && !g.duringOperation(in, s.From):
			all = append(all, fitness.Absence{From: s.From, To: s.end(in.Now), Cause: fitness.NotReady})
		case s.Kind == InOperation:
			excused = append(excused, fitness.Span{From: s.From, To: s.end(in.Now).Add(in.Policy.Window())})
		}
	}
	for _, op := range in.Operations { // older controllers save no spells
		if len(all) > 0 && slices.Contains(op.About(), host) {
			excused = append(excused, fitness.Span{From: op.Begun, To: op.Ended.Add(in.Policy.Window())})
		}
	}
	return fitness.ReadAbsences(all, fitness.Context{Now: in.Now, Period: in.Policy.Period.Std()}, excused)
}
