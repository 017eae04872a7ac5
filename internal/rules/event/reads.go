package event

import (
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
)

// addSlowReads adds one problem for all voters whose reads are slow without a known cause.
func (f *Findings) addSlowReads(r Round) {
	isOpenQuestion := func(c membership.ReadCheck) bool { return c.IsSlow || c.Limit == fitness.Inf }
	if reads := r.Decision.Reads; len(reads) > 0 && !slices.ContainsFunc(reads, isOpenQuestion) {
		f.known = append(f.known, ReadsSlow)
	}
	if slow := diagnosis.FindUnexplainedReads(r.Inputs, r.Decision); len(slow) > 0 {
		item := diagnosis.DescribeUnexplainedReads(slow)
		addProblem(f, ReadsSlow, "", "etcd is slow, and no cause was found", item.Text(), advice.Textf("%s; %s", item.Steps[0], item.Steps[1]))
	}
}

// newReadsEvent says that reads have become slow without a known cause, or that this has ended.
func newReadsEvent(r Round) Event {
	at := r.Decision.At
	slow := diagnosis.FindUnexplainedReads(r.Inputs, r.Decision)
	if len(slow) == 0 {
		return newEvent(ReadsChanged, keyAt("", at), at, "No read is slow without a known cause.")
	}
	item := diagnosis.DescribeUnexplainedReads(slow)
	e := newEvent(ReadsChanged, keyAt("", at), at, item.Text().Plain(), item.Hosts...)
	e.Warning = true
	return e
}
