package control

import (
	"cmp"
	"context"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/logging"
	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/rules/event"
	"suffrage/membership"
	"suffrage/membership/quorum"
)

// Each line tells one thing, and always has the same keys. docs/reference/log.md lists those that stay stable.

// summaryEvery is how often the state is logged although it has not changed, so that a search of any day finds it.
const summaryEvery = time.Hour

// LogEvents logs the events of a round. It does so before the round acts, so that the log has the
// reason even if the process dies.
func (l *Loop) LogEvents(in membership.Inputs, d membership.Decision) {
	for _, e := range l.events.Take(event.Round{Inputs: in, Decision: d, Rollout: l.Rollout.Load()}) {
		switch e.Kind {
		case event.VerdictChanged:
			l.logVerdict(e.Verdict)
		case event.DecisionChanged:
			l.logDecision("decision changed", in, d)
			if d.Operation == nil { // the steps of three swaps would look like a decision that swings
				l.Metrics.lastingChanges.Inc()
			}
		case event.DestinationChanged:
			l.Log.Info("destination changed", "destination", e.Text, "mode", d.Mode)
		case event.WithBestChanged:
			l.Log.Info("the gain of placement best changed", "with_best", e.Text)
		case event.SharedChanged:
			l.Log.Info("the limits that all hosts miss changed", "signals", d.Shared)
		case event.ReadsChanged:
			if l.logSlowReads(in, d); !e.Warning {
				l.Log.Info("no read is slow without a known cause")
			}
		case event.MarkMistaken:
			l.Log.Warn("mark mistaken", "subject", e.Hosts[0], "detail", e.Text)
		case event.MaintenanceBegun, event.MaintenanceEnded:
			l.Log.Info("maintenance changed", "subject", e.Host, "detail", e.Text)
		case event.RolloutBegun, event.RolloutEnded:
			l.Log.Log(context.Background(), logging.WarnIf(e.Warning), "rollout changed", "detail", e.Text)
		case event.OperationEnded:
			l.Log.Log(context.Background(), logging.WarnIf(e.Warning), "operation ended", "detail", e.Text)
		}
	}
	if now := pinAdvice(d); now != "" && l.pinAdviceLogged != "" && now != l.pinAdviceLogged {
		l.logDecision("decision changed", in, d)
	}
	if in.Now.Sub(l.decisionLogged).Abs() >= summaryEvery { // the clock may be set back
		l.logDecision("summary", in, d)
		l.logSlowReads(in, d)
	}
}

// pinAdvice returns how to lift the pins that refuse a decision. That depends on how they were set, so it can change while
// the decision stays the same.
func pinAdvice(d membership.Decision) (all string) {
	for _, r := range d.Refusals {
		if r.Code == membership.Pinned {
			all += r.Next + "\n"
		}
	}
	return all
}

func (l *Loop) logMarkChange(c event.MarkChange) {
	l.Log.Info("mark changed", "subject", c.Host, "mark", c.Mark, "value", c.Value, "source", string(c.Source),
		"by", c.By, "reason", c.Reason, "result", c.Result)
}

func (l *Loop) logVerdict(v event.Verdict) {
	l.Log.Log(context.Background(), logging.WarnIf(v.Status == fitness.Unfit), "verdict changed",
		"subject", v.Host, "verdict", v.Status.String(), "was", v.Was.String(), "reason", v.Why())
}

// logDecision logs a decision, and then its plan, leader move, step and refusals, each on a line of its own.
func (l *Loop) logDecision(message string, in membership.Inputs, d membership.Decision) {
	l.decisionLogged, l.pinAdviceLogged = in.Now, pinAdvice(d)
	l.Log.Info(message, "kind", string(d.Kind), "mode", d.Mode, "placement", string(placementOf(in)),
		"voters", d.Voters, "fit_voters", d.FitVoters, "can_lose", quorum.ServiceOf(in).CanLose)
	if p := d.Plan; p != nil {
		way := cmp.Or(d.Destination, &membership.Destination{})
		l.Log.Info("plan", "mode", d.Mode, "out", p.Out, "in", p.In, "regrade", p.Regrade, "to", string(p.To),
			"write_now_seconds", secondsOrNil(way.Before.Write), "write_then_seconds", secondsOrNil(way.After.Write), "reason", p.Why)
	}
	if d.Leadership != nil && d.Leadership.Move != nil {
		m := d.Leadership.Move
		l.Log.Info("leader move", "mode", d.Mode, "from", m.From, "to", m.To,
			"write_now_seconds", secondsOrNil(m.Before), "write_then_seconds", secondsOrNil(m.After), "reason", m.Why)
	}
	if d.Operation != nil && d.Step != nil {
		l.Log.Info("step", "op", d.Operation.ID, "step", d.Step.Step, "act", d.Step.String())
	}
	for _, r := range slices.Concat(d.Refusals, d.OfLeader()) {
		l.Log.Log(context.Background(), logging.WarnIf(r.Kind == membership.Owner || in.View.Error != ""), "refusal",
			"code", string(r.Code), "subject", r.Subject, "reason", r.Detail, "next", diagnosis.FinishRefusal(in, r).Plain())
	}
}

// secondsOrNil returns nil for a time that is not known. JSON has no number for infinity.
func secondsOrNil(f fitness.Figure) any {
	if f <= 0 || f >= fitness.Inf {
		return nil
	}
	return float64(f)
}
