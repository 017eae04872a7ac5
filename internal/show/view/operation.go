package view

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/text"
	"suffrage/membership"
	"suffrage/membership/rollout"
)

// OperationRecord is an operation with the times of its steps.
type OperationRecord struct {
	membership.Operation
	// Open: it is under way.
	Open bool `json:"open"`
	// Seconds is how long it took, or has taken until now.
	Seconds float64 `json:"seconds"`
	// WorstLowered is whether the worst p99 went down; absent if that is unknown. It is the p99 of fsyncs if the
	// operation replaced a slow disk, and else that of round trips.
	WorstLowered *bool `json:"worst_lowered,omitempty"`
	// WriteTimes are absent if the operation has recorded none.
	WriteTimes membership.WriteTimes `json:"write_times,omitzero"`
	// Steps are those that were begun.
	Steps []StepTaken `json:"steps"`
}

// StepTaken is one step.
type StepTaken struct {
	membership.StepRecord
	// Seconds is how long it took, or has taken until now.
	Seconds float64 `json:"seconds"`
}

// NewOperationRecord adds durations to an operation.
func NewOperationRecord(op membership.Operation, now time.Time) OperationRecord {
	r := OperationRecord{Operation: op, Open: op.Open(), Seconds: elapsedSeconds(op.Begun, op.Ended, now), Steps: []StepTaken{}}
	r.WriteTimes = op.WriteTimes()
	for _, s := range op.Steps {
		r.Steps = append(r.Steps, StepTaken{s, elapsedSeconds(s.Begun, s.Ended, now)})
	}
	if _, before, after := worstFigures(op); before != nil && after != nil {
		r.WorstLowered = new(*after < *before)
	}
	return r
}

// elapsedSeconds is in seconds. Two controllers' clocks may have written the two ends.
func elapsedSeconds(begun, ended, now time.Time) float64 {
	return max(0, cmp.Or(ended, now).Sub(begun).Seconds())
}

// OperationRecords are the open operation, where there is one, and those that ended, as they
// come. One that was recorded and is still in the journal has ended.
func OperationRecords(open *membership.Operation, ended []membership.Operation, now time.Time) []OperationRecord {
	out := []OperationRecord{}
	if open != nil && !slices.ContainsFunc(ended, func(op membership.Operation) bool { return op.ID == open.ID }) {
		out = append(out, NewOperationRecord(*open, now))
	}
	for _, op := range ended {
		out = append(out, NewOperationRecord(op, now))
	}
	return out
}

// OperationRows returns the table of operations in top.
func OperationRows(all []OperationRecord, now time.Time) [][]string {
	rows := [][]string{{"ID", "OUTCOME", "CHANGE", "BEGAN", "TOOK", "WRITE TIME", "BY"}}
	for _, r := range all {
		rows = append(rows, []string{r.ID, Outcome(r.Operation), r.change(), Ago(r.Begun, now), text.Elapsed(r.Seconds),
			briefGain(r.Operation), r.By})
	}
	return rows
}

// PrintOperations writes the table of "suffrage operations list". What an operation has gained stands below its row, because
// a terminal has no room for three more columns.
func PrintOperations(w io.Writer, all []OperationRecord, now time.Time) {
	rows := OperationRows(all, now)
	column := slices.Index(rows[0], "WRITE TIME")
	for i := range rows {
		rows[i] = slices.Delete(rows[i], column, column+1)
	}
	var table strings.Builder
	Table(&table, rows)
	lines := strings.Split(table.String(), "\n")

	fmt.Fprintln(w, lines[0])
	for i, r := range all {
		fmt.Fprintln(w, lines[i+1])
		if gain := Gain(r.Operation); gain != "" {
			fmt.Fprintln(w, wrapOn(w, gain, "  "))
		}
	}

	if slices.ContainsFunc(all, func(r OperationRecord) bool { return HasWriteTimes(r.Operation) && !r.Failed() }) {
		fmt.Fprintf(w, "\n%s\n", WriteTimesSource)
	}
}

// Print writes the operation with its steps and figures.
func (r OperationRecord) Print(w io.Writer) {
	fmt.Fprintf(w, "operation %s: %s\n", r.ID, Outcome(r.Operation))
	rows := [][]string{{"  change", r.change()}, {"  asked by", r.By},
		{"  begun", fmt.Sprintf("%s, took %s", r.Begun.Local().Format(time.DateTime), text.Elapsed(r.Seconds))},
		{"  cluster", r.ClusterID}, {"  members before", strings.Join(r.MembersBefore, " ")}}
	if r.Open {
		rows[2][1] = fmt.Sprintf("%s, %s so far", r.Begun.Local().Format(time.DateTime), text.Elapsed(r.Seconds))
	} else {
		rows = append(rows, []string{"  members after", strings.Join(r.MembersAfter, " ")})
	}
	if predicted := r.PredictedTime(); predicted > 0 {
		rows[2][1] += " (predicted: " + text.Elapsed(predicted.Seconds()) + ")"
	}
	if to := r.Destination(); to != nil {
		rows = append(rows, []string{"  destination", strings.Join(to, " ")})
	}
	if !r.Change().Regrades() {
		rows = append(rows, []string{"  write time", cmp.Or(WriteChange(r.Operation), "not recorded")})
	}
	rows = append(rows, []string{"  worst p99", WorstChange(r.Operation)})
	if s := r.Snapshot; s != nil {
		rows = append(rows, []string{"  snapshot", fmt.Sprintf("%s on %s, revision %d, %s", s.File, s.Host, s.Revision, Bytes(s.Size))})
	} else {
		rows = append(rows, []string{"  snapshot", "none was taken"})
	}
	Table(w, rows)
	if HasWriteTimes(r.Operation) {
		fmt.Fprintf(w, "\n%s\n", wrapOn(w, WriteVerdict(r.Operation)+" "+WriteTimesSource, ""))
	}
	if r.Why != "" {
		fmt.Fprintf(w, "\nWhy:\n%s\n", wrapOn(w, renderStored(r.Why), "  "))
	}
	if r.TurnedBack != "" {
		fmt.Fprintf(w, "\nUndone because:\n%s\n", wrapOn(w, renderStored(r.TurnedBack), "  "))
	}
	if who := r.StoppedBy(); who != "" {
		fmt.Fprintf(w, "\nStopped by:\n%s\n", wrapOn(w, who, "  "))
	}
	if note := explainNotLowered(r.Operation); note != "" {
		fmt.Fprintf(w, "\n%s\n", wrapOn(w, note, ""))
	}
	r.printSteps(w)
	r.printFigures(w)
}

// Outcome says how an operation ended, or that it is still open.
func Outcome(op membership.Operation) string {
	switch {
	case !op.Open():
		return string(op.Outcome)
	case op.TurnedBack != "":
		return "being undone"
	}
	return "under way"
}

// change is "h3 → h4", "+h4", "-h3", "-h3 (dead)" or "h3 etcd-only".
func (r OperationRecord) change() string {
	switch k := r.Change(); {
	case k.Regrades():
		return r.Regrade + " " + string(r.To)
	case k == membership.RemoveDead:
		return "-" + r.Out + " (dead)"
	case k == membership.Grow:
		return "+" + r.In
	case k == membership.Shrink:
		return "-" + r.Out
	}
	return r.Out + " → " + r.In
}

func (r OperationRecord) printSteps(w io.Writer) {
	if len(r.Steps) == 0 {
		return
	}
	fmt.Fprintln(w)
	rows := [][]string{{"STEP", "TOOK", "HELD UP BY"}}
	for _, s := range r.Steps {
		time := text.Elapsed(s.Seconds)
		if s.Ended.IsZero() && r.Open {
			time += " so far"
		}
		note := cmp.Or(s.Note, "-")
		rows = append(rows, []string{StepName(s.Name), time, note})
	}
	Table(w, rows)
}

func (r OperationRecord) printFigures(w io.Writer) {
	if len(r.Reasons()) == 0 {
		return
	}
	fmt.Fprintln(w)
	rows := [][]string{{"FIGURE BEFORE", "PEER", "VALUE", "LIMIT"}}
	for _, d := range r.Reasons() {
		limit, peer := "-", d.Peer
		if d.Limit != nil {
			limit = d.Limit.Text(d.Unit)
		}
		peer = cmp.Or(peer, "-")
		rows = append(rows, []string{d.Name, peer, d.Value.Text(d.Unit), limit})
	}
	Table(w, rows)
}

// StepName is a step's name for people. Journals and JSON call the leader's move "step-down", but in text only
// a server that becomes etcd-only steps down.
func StepName(stored string) string {
	if stored == membership.HandOverStep {
		return "move-leader"
	}
	return stored
}

// OperationStep describes the current step of an operation, or its outcome.
func OperationStep(op membership.Operation) string {
	switch i := slices.IndexFunc(op.Steps, func(s membership.StepRecord) bool { return s.Ended.IsZero() }); {
	case !op.Open():
		return string(op.Outcome)
	case op.TurnedBack != "":
		return "being undone: " + renderStored(op.TurnedBack)
	case i >= 0:
		return "step " + StepName(op.Steps[i].Name)
	}
	return ""
}

// PrintRollout writes the state of a rollout, host by host.
func PrintRollout(w io.Writer, r rollout.Rollout) {
	fmt.Fprintln(w, Wrap(RolloutSummary(r), ""))
	fmt.Fprintf(w, "begun %s by %s\n\n", Timestamp(r.Begun), r.By)
	rows := [][]string{{"HOST", "STATE", "SINCE"}}
	if r.Work == rollout.Defragment {
		rows[0] = append(rows[0], "BEFORE", "AFTER")
	}
	for _, h := range r.Hosts {
		at := ""
		if since := cmp.Or(h.Back, h.Begun); !since.IsZero() && h.State != rollout.HostWaits {
			at = Ago(since, time.Now())
		}
		row := []string{h.Host, string(h.State), at}
		if r.Work == rollout.Defragment {
			row = append(row, knownSize(h.SizeBefore), knownSize(h.SizeAfter))
		}
		rows = append(rows, row)
	}
	Table(w, rows)
}

// RolloutSummary is the first line about a rollout.
func RolloutSummary(r rollout.Rollout) string {
	text := r.String() + ": " + r.Progress()
	switch h := r.Current(); {
	case r.State == rollout.Stopped:
		return r.String() + " stopped: " + renderStored(r.Why) + "; " + r.Progress()
	case r.State == rollout.Done:
		return r.String() + " is done: " + r.Progress()
	case h != nil && h.State == rollout.HostWorks:
		text += "; " + h.Host + " is under way"
	}
	if r.Why != "" {
		text += "; " + renderStored(r.Why)
	}
	if r.StopBy != "" {
		text += "; no further host begins, as " + r.StopBy + " asked"
	}
	return text
}

// renderStored returns the reason of an operation or a rollout with the reader's commands.
func renderStored(reason string) string { return membership.StoredAdvice(reason).String() }
