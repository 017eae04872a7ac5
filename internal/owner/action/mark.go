package action

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/fleet"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/kube"
)

// MarkKind is one way to mark a host. Verb names its command.
type MarkKind struct {
	Verb, Summary string
	set           func(*membership.Mark, membership.Say)
}

// MarkKinds lists all kinds.
var MarkKinds = []MarkKind{
	{"eligible", "Allow the host a vote", func(m *membership.Mark, s membership.Say) { s.Value = true; m.Eligible = &s }},
	{"ineligible", "Do not allow the host a vote", func(m *membership.Mark, s membership.Say) { m.Eligible = &s }},
	{"pin", "Let the host keep its vote", func(m *membership.Mark, s membership.Say) { s.Value = true; m.Pinned = &s }},
	{"witness", "Let the host vote, and lead only if nobody else can", func(m *membership.Mark, s membership.Say) { s.Value = true; m.Witness = &s }},
	{"unwitness", "Allow the host to lead, and judge its speed", func(m *membership.Mark, s membership.Say) { m.Witness = &s }},
	{"unpin", "Allow the host's vote to be taken", func(m *membership.Mark, s membership.Say) { m.Pinned = &s }},
}

// checkGoal returns an error if the marks on a host's Node keep this kind from having its effect.
func (k MarkKind) checkGoal(host string, onNode membership.Mark) error {
	var key string
	switch {
	case k.Verb == "unpin" && onNode.IsPinned():
		key = kube.Pinned
	case k.Verb == "eligible" && onNode.Eligible != nil && !onNode.IsEligible():
		key = kube.Eligible
	default:
		return nil
	}
	if onNode.IsPinned() && onNode.Pinned.By == kube.ByMistake {
		return advice.Errorf("%s keeps its present role, because on its Node %s\n  → To see the correction: %s",
			host, onNode.Pinned.Reason, advice.Run("suffrage status"))
	}
	return advice.Errorf("%s stays as it is, because the annotation %s on its Node wins\n  → Remove that: %s",
		host, key, advice.Run("kubectl annotate node %s %s-", host, key))
}

// SetMark changes one mark of a host.
type SetMark struct {
	Actor
	Host string
	Kind MarkKind
}

// Prepare decides with and without the mark.
func (a SetMark) Prepare(ctx context.Context, f *fleet.Client, read StateFunc) (q Preview, _ Commit[MarkResult], err error) {
	host, m := a.Host, a.Kind
	l, err := read(ctx)
	if err != nil {
		return q, nil, err
	}
	reads, cancel := f.Limit(ctx)
	defer cancel()
	said, err := etcd.Marks(reads, f.KV) // the state may be older than the newest mark
	if err != nil {
		return q, nil, f.Explain(err)
	}
	now, next := said[host], said[host]
	m.set(&next, membership.Say{By: a.By, At: l.Inputs.Now})
	onNodes, nodeErr := nodeMarks(reads, f)
	without, _ := mergeNodeMark(host, now, onNodes)
	with, note := mergeNodeMark(host, next, onNodes)
	becomes := fmt.Sprintf("%s is %s, and becomes %s: %s.", host, now.Word(), next.Word(), m.Summary)
	if now.Word() == next.Word() {
		becomes = fmt.Sprintf("%s is %s, and stays so: %s.", host, now.Word(), m.Summary)
	}
	q.Effects = []string{becomes}
	switch {
	case nodeErr != nil:
		q.Effects = append(q.Effects, nodeErr.Error())
	case note != "":
		q.Effects = append(q.Effects, note)
	}
	changes, key := diffDecisions(membership.Decide(withMark(l.Inputs, host, without)), membership.Decide(withMark(l.Inputs, host, with)))
	q.Effects, q.Digest = append(q.Effects, changes...), Digest(becomes, note, key)
	return q, func() (MarkResult, error) { return a.Apply(ctx, f) }, nil
}

// MarkResult is the stored mark. NodeNote is set if the host's Node overrides it, and NodeErr if the
// Node could not be read.
type MarkResult struct {
	Mark     membership.Mark
	NodeNote string
	NodeErr  error
	// Overridden says how to remove the annotation that keeps the command from its goal. It is nil if there is none.
	Overridden error
}

// Apply stores the mark without a preview, even if the API server does not answer.
func (a SetMark) Apply(ctx context.Context, f *fleet.Client) (MarkResult, error) {
	results, err := a.ApplyTo(ctx, f, []string{a.Host})
	if err != nil {
		return MarkResult{}, err
	}
	return results[0], nil
}

// ApplyTo is Apply for several hosts instead of a.Host. After an error the results are those of the
// first hosts, which have their mark.
func (a SetMark) ApplyTo(ctx context.Context, f *fleet.Client, hosts []string) (results []MarkResult, err error) {
	store, most := a.store, etcd.MaxMarkUpdates
	if f.Delegates() {
		store, most = a.delegate, 1
	}
	for some := range slices.Chunk(hosts, most) {
		stored, err := store(ctx, f, some)
		if err != nil {
			return results, err
		}
		results = append(results, stored...)
	}
	return results, nil
}

func (a SetMark) delegate(ctx context.Context, f *fleet.Client, hosts []string) ([]MarkResult, error) {
	d, err := delegate(ctx, f, fleet.CallMark, hosts[0], Delegated{By: a.By, Reason: a.Reason, Mark: a.Kind.Verb})
	return []MarkResult{{Mark: d.Mark, NodeNote: d.NodeNote}}, err
}

// store marks hosts in one transaction, and reads their Nodes meanwhile.
func (a SetMark) store(ctx context.Context, f *fleet.Client, hosts []string) ([]MarkResult, error) {
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	readNodes := fleet.Begin(func() (map[string]membership.Mark, error) { return nodeMarks(ctx, f) })
	marks, err := etcd.UpdateMarks(ctx, f.KV, hosts, func(m membership.Mark) (membership.Mark, error) {
		a.Kind.set(&m, a.stamp(false))
		return m, nil
	})
	if err != nil {
		return nil, f.ExplainWrite(err)
	}
	onNodes, nodeErr := readNodes()
	results := make([]MarkResult, len(hosts))
	for i, host := range hosts {
		_, note := mergeNodeMark(host, marks[host], onNodes)
		results[i] = MarkResult{Mark: marks[host], NodeNote: note, NodeErr: nodeErr, Overridden: a.Kind.checkGoal(host, onNodes[host])}
	}
	return results, nil
}

// ClearQuarantine ends a host's quarantine and forgives its record.
func ClearQuarantine(ctx context.Context, f *fleet.Client, actor Actor, host string) (membership.Mark, error) {
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	ended, err := etcd.Operations(ctx, f.KV, fleet.RecentOperations)
	if err != nil {
		return membership.Mark{}, f.Explain(err)
	}
	s := actor.stamp(true)
	for _, op := range ended { // the controller's clock may be ahead of this one
		if slices.Contains(op.About(), host) && op.Ended.After(s.At) {
			s.At = op.Ended
		}
	}
	mark, err := etcd.UpdateMark(ctx, f.KV, host, func(m membership.Mark) (membership.Mark, error) {
		m.Cleared = &s
		return m, nil
	})
	return mark, f.ExplainWrite(err)
}

// EligibilityNote says why a host with this stored mark may get no vote, or returns "". Its Node's annotations count too.
func EligibilityNote(ctx context.Context, f *fleet.Client, host string, stored membership.Mark) string {
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	onNodes, err := nodeMarks(ctx, f)
	if err != nil {
		return err.Error()
	}
	return describeEligibility(host, stored, onNodes)
}

func describeEligibility(host string, stored membership.Mark, onNodes map[string]membership.Mark) string {
	mark, nodeNote := mergeNodeMark(host, stored, onNodes)
	switch {
	case mark.IsEligible():
		return ""
	case nodeNote != "":
		return nodeNote
	}
	return fmt.Sprintf("it is %s; to allow it a vote, run: %s", mark.Word(), advice.Run("suffrage host eligible %s", host))
}

// nodeMarks reads the marks that are annotations of Nodes, by host.
func nodeMarks(ctx context.Context, f *fleet.Client) (map[string]membership.Mark, error) {
	if f.Nodes == nil {
		return nil, nil
	}
	marks, err := f.ReadNodeMarks(ctx)
	if err != nil {
		return nil, fmt.Errorf("what its Node says cannot be read: %w", f.Explain(err))
	}
	return marks, nil
}

// mergeNodeMark merges a stored mark with the annotations of the host's Node. note is set if they change it.
func mergeNodeMark(host string, said membership.Mark, onNodes map[string]membership.Mark) (both membership.Mark, note string) {
	onNode, marked := onNodes[host]
	if !marked {
		return said, ""
	}
	both = said.And(onNode)
	switch {
	case both.Word() == said.Word():
	case onNode.IsPinned() && onNode.Pinned.By == kube.ByMistake:
		note = fmt.Sprintf("a mistake on its Node holds its role: %s", advice.Run("suffrage status"))
	case both.IsPinned():
		note = fmt.Sprintf("an annotation on its Node pins it; to remove that: %s", advice.Run("kubectl annotate node %s %s-", host, kube.Pinned))
	default:
		note = fmt.Sprintf("an annotation on its Node makes it %s; to remove that: %s", both.Word(),
			advice.Run("kubectl annotate node %s %s-", host, kube.Eligible))
	}
	return both, note
}

// withMark are inputs in which a host has a mark.
func withMark(in membership.Inputs, host string, m membership.Mark) membership.Inputs {
	in.View.Hosts = slices.Clone(in.View.Hosts)
	for i := range in.View.Hosts {
		if in.View.Hosts[i].Name == host {
			in.View.Hosts[i].Mark = m
		}
	}
	return in
}

// diffDecisions describes the differences between two decisions. key is the same without measurements.
func diffDecisions(before, after membership.Decision) (lines []string, key string) {
	say := func(line string) { lines, key = append(lines, line), key+line+"\n" }
	if op := after.Operation; op != nil && op.TurnedBack != "" && (before.Operation == nil || before.Operation.TurnedBack == "") {
		lines, key = append(lines, fmt.Sprintf("The open %s will be undone, because %s.", op.Title(), op.TurnedBack)), key+"undone\n"
	}
	was, is := describePlan(before), describePlan(after)
	if was != "" && was != is {
		say("Suffrage would no longer " + was + ".")
		if out := before.Plan.Out; out != "" && (is == "" || after.Plan.Out != out) {
			say(out + " would keep its vote.")
		}
	}
	if is != "" && was != is {
		begins := "Suffrage would " + is
		if after.Mode == membership.Active {
			begins = "Suffrage begins this in its next round: " + is
		}
		lines, key = append(lines, begins+", because "+after.Plan.Reason().String()+"."), key+begins+"\n"
	}
	for _, r := range subtractRefusals(after.Refusals, before.Refusals) {
		lines, key = append(lines, fmt.Sprintf("New refusal: %s.", r)), key+"+"+refusalKey(r)+"\n"
	}
	for _, r := range subtractRefusals(before.Refusals, after.Refusals) {
		say(fmt.Sprintf("Refusal that ends: %s.", refusalKey(r)))
	}
	for _, c := range after.Cautions {
		if !slices.Contains(before.Warnings, c.Text.Plain()) {
			lines = append(lines, "Warning: "+c.Text.String()+".")
		}
	}
	if len(lines) == 0 {
		say("The decision stays the same.")
	}
	return lines, key
}

func describePlan(d membership.Decision) string {
	if d.Plan == nil {
		return ""
	}
	return d.Plan.String()
}

// refusalKey is a refusal without its figures.
func refusalKey(r membership.Refusal) string {
	return strings.TrimSpace(string(r.Code) + " " + r.Subject)
}

// subtractRefusals returns the refusals that are not among the others.
func subtractRefusals(some, others []membership.Refusal) []membership.Refusal {
	return slices.DeleteFunc(slices.Clone(some), func(r membership.Refusal) bool {
		return slices.ContainsFunc(others, func(o membership.Refusal) bool { return o.Code == r.Code && o.Subject == r.Subject })
	})
}
