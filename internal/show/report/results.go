package report

import (
	"cmp"
	"slices"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

// Result is how an operation ended, and what it gained.
type Result struct {
	Operated
	// Outcome is "completed", "undone" or "stopped".
	Outcome membership.Outcome `json:"outcome"`
	Ended   time.Time          `json:"ended"`
	// WriteTimes are absent if the operation has recorded none.
	WriteTimes membership.WriteTimes `json:"write_times,omitzero"`

	stored membership.Operation
}

// AddResults adds those of etcd's ended operations that ended in the period. The timelines do not have their results.
func (r *Report) AddResults(ended []membership.Operation) {
	for _, op := range ended {
		isInTimeline := slices.ContainsFunc(r.Operations, func(o OperatedSpan) bool { return o.Operation == op.ID })
		endedInPeriod := !op.Ended.Before(r.From) && !op.Ended.After(r.To)
		if isInTimeline || endedInPeriod {
			what := Operated{op.ID, op.Out, op.In, op.Regrade, op.To}
			r.Results = append(r.Results, Result{what, op.Outcome, op.Ended.UTC(), op.WriteTimes(), op})
		}
	}
	slices.SortStableFunc(r.Results, func(a, b Result) int {
		return cmp.Or(a.Ended.Compare(b.Ended), cmp.Compare(a.Operation, b.Operation))
	})
}

// maxResults is how many operations a finding describes.
const maxResults = 5

// operationFinding says what Suffrage did, and whether that was worth it.
func (r Report) operationFinding() finding {
	f := finding{Topic: "What Suffrage did"}
	listOperations := advice.Sudo("suffrage operations list")

	newest := r.Results[max(0, len(r.Results)-maxResults):]
	for _, result := range newest {
		result.describe(&f)
	}
	if slices.ContainsFunc(newest, func(result Result) bool { return view.HasWriteTimes(result.stored) && !result.stored.Failed() }) {
		f.say("%s", view.WriteTimesSource)
	}
	if earlier := len(r.Results) - len(newest); earlier > 0 {
		f.say("Before these, it ran %s. To see all, run:\n%s", text.Count(earlier, "operation"), listOperations)
	}

	// Without etcd, only the timelines tell of the operations.
	others := slices.DeleteFunc(slices.Clone(r.Operations), func(o OperatedSpan) bool { return r.hasResult(o.Operation) })
	if len(others) == 0 {
		return f
	}
	f.say("It ran %s: %s.", text.Count(len(others), "operation"),
		list(others, func(o OperatedSpan) string { return Move{o.Out, o.In, o.Regrade, o.To}.String() }))
	if id := r.Answer.openOperation; id != "" && !r.hasResult(id) {
		f.say("When the records end, the last one is still open. To see what it waits for, run:\n%s", advice.Sudo("suffrage status"))
	} else {
		f.say("To see how they ended, and what writes gained, run:\n%s", listOperations)
	}
	return f
}

func (r Report) hasResult(operation string) bool {
	return slices.ContainsFunc(r.Results, func(result Result) bool { return result.Operation == operation })
}

func (r Result) describe(f *finding) {
	op := r.stored
	if op.Failed() {
		f.say("On %s its attempt to %s was %s.", stamp(r.Ended), op.Title(), r.Outcome)
		return
	}

	f.say("On %s it %s.", stamp(r.Ended), describeDone(op))
	switch gain := view.Gain(op); {
	case op.Change().Regrades():
	case view.HasWriteTimes(op):
		f.say("The write time: %s.", view.WriteChange(op))
	case gain != "":
		f.say("It recorded no write times, only the voters' %s.", gain)
	default:
		f.say("It recorded no write times.")
	}
	if verdict := view.WriteVerdict(op); verdict != "" {
		f.say("%s", verdict)
	}
}

// describeDone says in the past tense what a completed operation did.
func describeDone(op membership.Operation) string {
	switch k := op.Change(); {
	case k.Regrades():
		return "regraded " + op.Regrade + " to " + string(op.To)
	case k == membership.RemoveDead:
		return "removed the dead voter " + op.Out
	case k == membership.Grow:
		return "gave " + op.In + " a vote"
	case k == membership.Shrink:
		return "took the vote of " + op.Out
	}
	return "moved the vote of " + op.Out + " to " + op.In
}
