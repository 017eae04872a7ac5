package control

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// spellBook adds spells to the book of a testFleet.
type spellBook struct {
	*testFleet
	saved, ended      []Spell
	writes            int
	readErr, writeErr error
}

func (b *spellBook) Spells(context.Context) (saved, ended []Spell, err error) {
	b.do(func() { saved, ended, err = b.saved, b.ended, b.readErr })
	return saved, ended, err
}

func (b *spellBook) SaveSpells(_ context.Context, all []Spell) (err error) {
	b.do(func() {
		if err = b.writeErr; err == nil {
			b.saved, b.writes = all, b.writes+1
		}
	})
	return err
}

func TestWhatIsExcused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := recordedFleet(2)
		from, to := f.start.Add(21*time.Minute), f.start.Add(22*time.Minute) // in the fifth window
		f.absences = map[string][]fitness.Absence{"h4": {{From: from, To: to, Cause: fitness.Restarted}}}
		op := membership.Operation{Out: "h3", In: "h4", Begun: from, Ended: to}
		for name, c := range map[string]struct {
			entries           Entries
			open              *membership.Operation
			ended             []Spell
			windows, absences int
		}{
			"nothing":            {windows: 10, absences: 1},
			"maintenance":        {entries: Entries{Downtime: &membership.Downtime{Host: "h4", Since: from}}, windows: 4},
			"unseen maintenance": {ended: []Spell{{"h4", InMaintenance, from, to}}, windows: 8},
			"another host":       {ended: []Spell{{"h5", InMaintenance, from, to}}, windows: 10, absences: 1},
			"open operation":     {open: &op, windows: 10},
			"ended operation":    {ended: []Spell{{"h4", InOperation, from, to}}, windows: 10},
			"cleared":            {entries: Entries{Marks: map[string]membership.Mark{"h4": {Cleared: &membership.Say{At: to}}}}, windows: 5},
		} {
			t.Log(name)
			g := f.gatherer()
			f.entries, g.open, g.Book = c.entries, c.open, &spellBook{testFleet: f, ended: c.ended}
			in := gather(t, g)
			wantWindows(t, in, "h4", "", c.windows)
			wantWindows(t, in, "h1", "h4", c.windows)
			wantWindows(t, in, "h1", "h2", 10)
			if got := in.View.Hosts[3].Absences; len(got) != c.absences {
				t.Errorf("absences %v, want %d", got, c.absences)
			}
		}
	})
}

func TestSpellsOutlastTheController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTestFleet(period, 3, 1)
		down := errors.New("etcd does not answer")
		b := &spellBook{testFleet: f, saved: []Spell{{Host: "h1", Kind: "novel", From: f.start}}, readErr: down}
		ready := func(status string) {
			f.entries.Nodes = map[string]membership.Node{"h4": {Ready: &membership.Condition{Status: status, Since: time.Now()}}}
		}
		r := prepare(t, f)
		r.loop.Gatherer.Book = b
		r.run(t)
		for i, step := range []struct {
			change func()
			writes int
		}{
			{func() { ready("False") }, 0}, // unread spells must not be replaced
			{func() { b.readErr = nil }, 1},
			{func() { ready("Unknown") }, 1},
			{func() { ready("True"); b.writeErr = down }, 1},
			{func() { b.writeErr = nil }, 2},
		} {
			f.do(step.change)
			r.after(10 * period)
			if in := r.loop.Last().Inputs; b.writes != step.writes || !in.Now.Equal(time.Now()) || in.View.Error != "" {
				t.Errorf("step %d: %d writes, want %d; last round at %v %s", i, b.writes, step.writes, in.Now, in.View.Error)
			}
		}
		next := f.gatherer()
		next.Book = b
		got := gather(t, next).View.Hosts[3].Absences
		if len(got) != 1 || got[0].Cause != fitness.NotReady || got[0].To.Sub(got[0].From) != 31*period {
			t.Errorf("the next controller sees %v", got)
		}
		if s := b.saved[0]; s.Kind != "novel" || !s.To.IsZero() {
			t.Errorf("the spell of a newer version became %v", s)
		}
	})
}

func TestSpellsAreBounded(t *testing.T) {
	at := time.Unix(1000, 0)
	excuse := Spell{"h1", InMaintenance, at, at}
	s := spellLog{all: append([]Spell{excuse}, slices.Repeat([]Spell{{"h2", NodeNotReady, at, at}}, 2*MaxSpells)...)}
	if s.dropOld(at); len(s.all) != MaxSpells || s.all[0] != excuse {
		t.Errorf("%d spells, the first is %v", len(s.all), s.all[0])
	}
	if s.dropOld(at.Add(time.Second)); len(s.all) != 0 {
		t.Errorf("%d old spells remain", len(s.all))
	}
}

func TestOperationExcusesOtherNodes(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	ago := func(minutes time.Duration) time.Time { return now.Add(-minutes * time.Minute) }
	g := &Gatherer{spells: spellLog{all: []Spell{
		{"h1", InOperation, ago(60), ago(55)},
		{"h5", NodeNotReady, ago(58), ago(57)},
		{"h5", NodeNotReady, ago(20), ago(19)},
	}}}
	in := membership.Inputs{Now: now, Policy: membership.Policy{Period: fitness.Duration(3 * time.Second)}}
	if got := g.unexcusedAbsences(in, "h5", nil); len(got) != 1 || !got[0].From.Equal(ago(20)) {
		t.Errorf("got %v, want only the absence after the operation", got)
	}
}

// resetBook records a recovery when it sees the membership, as the book in etcd does.
type resetBook struct {
	*spellBook
	at time.Time
}

func (b resetBook) Membership(_ context.Context, v *membership.View) error {
	b.saved, v.MembershipSince = []Spell{{Kind: "recovery", From: b.at, To: b.at}}, v.At
	return nil
}

func TestRecoveryExcusesItsRestarts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := recordedFleet(2)
		time.Sleep(2 * time.Hour)
		at := func(minute time.Duration, cause fitness.Cause) fitness.Absence {
			from := f.start.Add(minute * time.Minute)
			return fitness.Absence{From: from, To: from.Add(time.Minute), Cause: cause}
		}
		sleep, later := at(1, fitness.Stalled), at(100, fitness.Restarted)
		f.absences = map[string][]fitness.Absence{
			"h1": {sleep, at(10, fitness.Restarted), at(20, fitness.Restarted), at(40, fitness.Restarted), later},
		}
		for _, ledBefore := range []bool{false, true} {
			g, book := f.gatherer(), &spellBook{testFleet: f}
			g.Book = book
			if got := gather(t, g).View.Hosts[0].Absences; len(got) != 5 {
				t.Fatalf("without a recovery: %v", got)
			}
			g.Book, g.hasDecided = resetBook{book, f.start.Add(30 * time.Minute)}, ledBefore
			got := gather(t, g).View.Hosts[0].Absences
			if len(got) != 2 || got[0].Cause != sleep.Cause || !got[1].To.After(later.From) {
				t.Errorf("led before %t: the absences are %v, want the sleep and the last restart", ledBefore, got)
			}
		}
	})
}

func TestOnlyARecoveryExcusesACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := recordedFleet(2)
		time.Sleep(2 * time.Hour)
		early, late := f.start.Add(20*time.Minute), f.start.Add(100*time.Minute)
		f.skew = map[string]time.Duration{"h1": time.Hour}
		f.crashes = map[string][]int64{"h1": {early.Add(time.Hour).UnixMicro(), late.Add(time.Hour).UnixMicro()}, "h2": {}}
		isSame := func(x, y time.Time) bool { return x.Sub(y).Abs() <= time.Second }

		g, book := f.gatherer(), &spellBook{testFleet: f, ended: []Spell{{"h1", InMaintenance, late.Add(-time.Minute), late}}}
		g.Book = book
		hosts := gather(t, g).View.Hosts
		if !slices.EqualFunc(hosts[0].Crashes, []time.Time{early, late}, isSame) || hosts[1].Crashes == nil || hosts[2].Crashes != nil {
			t.Fatalf("the crashes are %v, %#v and %#v", hosts[0].Crashes, hosts[1].Crashes, hosts[2].Crashes)
		}

		g.Book = resetBook{book, f.start.Add(30 * time.Minute)}
		if got := gather(t, g).View.Hosts[0].Crashes; !slices.EqualFunc(got, []time.Time{late}, isSame) {
			t.Errorf("after a recovery the crashes are %v", got)
		}
	})
}
