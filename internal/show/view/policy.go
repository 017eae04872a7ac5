package view

import (
	"fmt"
	"io"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet"
	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/rules/nextstep"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// Mode is what `suffrage mode -o json` prints.
type Mode struct {
	// Mode is "dry-run", "lead" or "active".
	Mode string `json:"mode"`
	// From is "owner" if somebody set it with this command, or "settings" if controller.mode
	// counts.
	From string `json:"from"`
	// By, At and Reason are the owner's.
	By     string    `json:"by,omitempty"`
	At     time.Time `json:"at,omitzero"`
	Reason string    `json:"reason,omitempty"`
	Paused bool      `json:"paused"`
	// Placement is how eagerly votes move: "limits" or "best".
	Placement membership.Placement `json:"placement"`
	// Drain: pods leave a server before it loses its vote or steps down; absent without K3s.
	Drain *bool `json:"drain,omitempty"`
	// Defrag: mode active defragments etcd by itself; absent for an external etcd.
	Defrag *bool `json:"defrag,omitempty"`
	// ReplaceSilentAfter is how long a voter may be silent before mode active replaces it; absent if it waits for you.
	ReplaceSilentAfter fitness.Duration `json:"replace_silent_after,omitempty"`

	pause *membership.Say
	// ignored is the mode in this host's config file, if the fleet has run in a lower one.
	ignored string
}

// NewMode returns the mode in effect. The stored policy overrides the settings.
func NewMode(f *fleet.Client, p etcd.Policy) Mode {
	configured := f.Settings.Controller.Mode
	m := Mode{Mode: p.ModeWith(configured), From: "settings", Paused: p.Paused != nil && p.Paused.Value, Placement: membership.PlaceByLimits,
		pause: p.Paused}
	if p.Placement != nil {
		m.Placement = p.Placement.Value
	}
	if f.Settings.Distro().Embedded {
		m.Drain = new(p.Drain != nil && p.Drain.Value)
	}
	if f.Settings.Distro().MovesVotes {
		m.Defrag = new(p.Defrag != nil && p.Defrag.Value)
		if p.ReplaceSilent != nil {
			m.ReplaceSilentAfter = p.ReplaceSilent.Value
		}
	}
	if p.Mode != nil {
		m.From, m.By, m.At, m.Reason = "owner", p.Mode.By, p.Mode.At, p.Mode.Reason
	} else if m.Mode != configured {
		m.ignored = configured
	}
	return m
}

// Print writes the value and who set it.
func (m Mode) Print(w io.Writer) {
	if m.ignored == "" {
		fmt.Fprintf(w, "%s (%s)\n", m.Mode, describeOrigin("controller.mode", m.From, m.By, m.At, m.Reason))
	} else {
		fmt.Fprintf(w, "%s (the config file says %s, but cannot raise a running fleet's mode)\n", m.Mode, m.ignored)
		fmt.Fprintf(w, "  → to raise it: %s\n", advice.Run("suffrage mode %s", m.ignored))
	}
	meaning := "only an unfit voter is replaced"
	if m.Placement == membership.PlaceBest {
		meaning = "a vote also moves for a clear and lasting gain"
	}
	fmt.Fprintf(w, "placement %s: %s\n", m.Placement, meaning)
	switch {
	case m.Drain == nil:
	case *m.Drain:
		fmt.Fprintln(w, "drain on: pods leave a server before it loses its vote or steps down")
	default:
		fmt.Fprintln(w, "drain off: pods stay on a server that loses its vote or steps down")
	}
	switch {
	case m.Defrag == nil:
	case *m.Defrag:
		fmt.Fprintln(w, "defrag on: mode active defragments etcd when that is worth it")
	default:
		fmt.Fprintf(w, "defrag off: only %s defragments etcd\n", advice.Run("suffrage db defrag"))
	}
	if after := m.ReplaceSilentAfter.Std(); after > 0 {
		fmt.Fprintf(w, "replace-silent-after: mode active replaces a voter that is silent for %s\n", text.Age(after))
	}
	PrintPause(w, m.pause, time.Now())
}

// PrintPause says who has paused Suffrage, when and why. It writes nothing unless Suffrage is paused.
func PrintPause(w io.Writer, p *membership.Say, now time.Time) {
	if p == nil || !p.Value {
		return
	}
	printItem(w, diagnosis.DescribePause(*p, now))
}

// PrintOpenInMode says whether the decision's operation is finished, undone or held, in a mode that is not active.
func PrintOpenInMode(w io.Writer, in membership.Inputs, d membership.Decision) {
	op := d.Operation
	effect := "Suffrage finishes it, so that nothing stays half done."
	switch {
	case !d.MayAct():
		effect = "An older version began it, so mode " + d.Mode + " holds it, perhaps with an extra voter or a fenced one."
	case op.TurnedBack != "":
		effect = "Suffrage undoes it: " + op.TurnedBack + "."
	case op.Permitted():
		effect = "Suffrage finishes it, because you have permitted it in every mode."
	}
	fmt.Fprintln(w, wrapOn(w, fmt.Sprintf("Operation %s (%s) is open. %s", op.ID, op.Title(), effect), ""))

	isBeingUndone := d.MayAct() && op.TurnedBack != ""
	if !isBeingUndone && membership.WhyNotUndo(in) == nil {
		fmt.Fprintf(w, "  → to undo it: %s\n", advice.Run("suffrage operations undo"))
	}
	if !d.MayAct() {
		fmt.Fprintf(w, "  → to let it go on: %s\n", advice.Run("suffrage mode active"))
	}
}

// describeOrigin says who set a value, or that it comes from this key of the settings.
func describeOrigin(key, from, by string, at time.Time, reason string) string {
	if from != "owner" {
		return "from " + key + " in the settings file"
	}
	if reason != "" {
		reason = ": " + reason
	}
	return fmt.Sprintf("set by %s %s%s", by, Ago(at, time.Now()), reason)
}

// Pause is the state after the command.
type Pause struct {
	Paused membership.Say `json:"paused"`
	// Open is the ID of the open operation, which ends first.
	Open string `json:"open,omitempty"`
}

// Target is what `suffrage target -o json` prints.
type Target struct {
	// Target is the number of voters to keep, Voters how many there are.
	Target int `json:"target"`
	Voters int `json:"voters"`
	// From is "owner" if somebody set it with this command, or "settings" if controller.target
	// counts.
	From string `json:"from"`
	// By, At and Reason are the owner's.
	By     string    `json:"by,omitempty"`
	At     time.Time `json:"at,omitzero"`
	Reason string    `json:"reason,omitempty"`
	// Request is what is not done yet, or null.
	Request *membership.Request `json:"request"`
	// Open is the ID of the open operation.
	Open string `json:"open,omitempty"`
	// Refusals are why the request waits.
	Refusals []membership.Refusal `json:"refusals,omitempty"`
	// Operations are those that ended meanwhile, the first one first.
	Operations []OperationRecord `json:"operations,omitempty"`
}

// Print writes the value and who set it.
func (s Target) Print(w io.Writer) {
	fmt.Fprintf(w, "%d voters of %d (%s)\n", s.Voters, s.Target, describeOrigin("controller.target", s.From, s.By, s.At, s.Reason))
	for _, op := range s.Operations {
		fmt.Fprintf(w, "operation %s: %s %s in %s\n", op.ID, op.Title(), op.Outcome, text.Elapsed(op.Seconds))
	}
	if q := s.Request; q != nil {
		fmt.Fprintf(w, "request: %s, %s", q, Ago(q.At, time.Now()))
		if n := cancellingTarget(s.Voters, q.Target); q.Change() == membership.Resize && n != q.Target {
			back := advice.Run("suffrage target %d", n)
			if n != s.Voters { // a vote has to move
				back = back.With("--" + nextstep.AnyMode)
			}
			fmt.Fprintf(w, "; to take it back: %s", back)
		}
		fmt.Fprintln(w)
	}
}

// cancellingTarget is the number that takes a request back: the present one, or the odd one
// on the way back where that is even.
func cancellingTarget(voters, target int) int {
	switch {
	case voters%2 == 1:
		return voters
	case target > voters:
		return voters - 1
	}
	return voters + 1
}

// HostMark is what the owner said of a host.
type HostMark struct {
	Host    string          `json:"host"`
	Address string          `json:"address"`
	Mark    membership.Mark `json:"mark"`
	// Word is "pinned", "eligible", "ineligible" or "unmanaged".
	Word string `json:"word"`
}

// NewHostMark returns a host's mark with its address.
func NewHostMark(f *fleet.Client, host string, m membership.Mark) HostMark {
	h, _ := f.Roster().ByName(host)
	return HostMark{h.Name, h.Address.String(), m, m.Word()}
}

// PrintMarks writes a table of hosts and their marks.
func PrintMarks(w io.Writer, marks []HostMark) {
	rows := [][]string{{"HOST", "ADDRESS", "MARK", "BY", "WHEN", "REASON"}}
	for _, h := range marks {
		m := h.Mark
		s := membership.Say{By: "-"}
		if m.IsPinned() {
			s = *m.Pinned
		} else if m.Eligible != nil {
			s = *m.Eligible
		}
		when := "-"
		if !s.At.IsZero() {
			when = Ago(s.At, time.Now())
		}
		rows = append(rows, []string{h.Host, h.Address, m.String(), s.By, when, s.Reason})
	}
	Table(w, rows)
}

// HostDown is the answer to whether a host may go down.
type HostDown struct {
	// Downtime is what was written down; null if the host may not go down.
	Downtime *membership.Downtime `json:"downtime"`
	// Refusals are why it may not.
	Refusals []membership.Refusal `json:"refusals"`
}

// HostUp is a host that is back.
type HostUp struct {
	Host string `json:"host"`
	// Downtime is the one that ended; null if it was not in maintenance.
	Downtime *membership.Downtime `json:"downtime"`
}
