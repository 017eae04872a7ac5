package kube

import (
	"slices"
	"time"

	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"suffrage/fitness"
	"suffrage/internal/rules/event"
	"suffrage/membership"
)

// The leading controller writes these annotations on the Nodes of the roster's hosts, and removes them
// from other Nodes. They are for people: no decision depends on them.
const (
	// Verdict is fit, marginal, unfit or unknown. VerdictReason says why.
	Verdict       = "suffrage.io/verdict"
	VerdictReason = Verdict + reasonSuffix
	// Role is leader, voter, learner or standby. It is absent while the members are unknown.
	Role = "suffrage.io/role"
	// Grade is how much of a K3s server the host runs: full or etcd-only. It is absent if the agent reports
	// none.
	Grade = "suffrage.io/grade"
	// Decision is on the voters' Nodes and on those that it names.
	Decision = "suffrage.io/decision"
	// Operation is the open operation, on the Nodes of the hosts that it changes.
	Operation = "suffrage.io/operation"
	// AsOf is when all of these were written, RFC 3339 by the controller's clock.
	AsOf = "suffrage.io/as-of"
)

// Reported returns the names of the annotations in which the controller reports on a Node.
func Reported() []string {
	return []string{Verdict, VerdictReason, Role, Grade, Decision, Operation, AsOf}
}

// nodeAnnotations are the annotations that one Node should have.
type nodeAnnotations struct {
	text map[string]string // by annotation, without AsOf
	// key changes when the Node should be written at once. It has no figures, because they change all the
	// time.
	key string
	at  time.Time
}

// annotationsOf returns the annotations that each host's Node should have after a round, by host.
func annotationsOf(in membership.Inputs, d membership.Decision) map[string]nodeAnnotations {
	all := make(map[string]nodeAnnotations, len(in.View.Hosts))
	round := event.Round{Inputs: in, Decision: d}
	roles, about := rolesOf(in.View), round.Concerned()
	for _, h := range in.View.Hosts {
		s := nodeAnnotations{text: map[string]string{Verdict: fitness.StatusUnknown.String()}, at: in.Now}
		if g := h.Grade(); g != "" {
			s.text[Grade] = string(g)
		}
		all[h.Name] = s
	}
	for _, v := range d.Verdicts {
		if s, ok := all[v.Host]; ok {
			s.text[Verdict] = v.Status.String()
			if why := v.Why(); why != "" {
				s.text[VerdictReason] = clipLine(why)
			}
		}
	}
	for host, s := range all {
		key := s.text[Verdict]
		if role := roles[host]; role != "" {
			s.text[Role] = role
			key += "|" + role
		}
		key += "|" + s.text[Grade]
		if slices.Contains(about, host) {
			s.text[Decision] = clipLine(event.Summary(d))
			key += "|" + event.SummaryKey(d) + d.Mode
		}
		if op := round.Open(); op != nil && slices.Contains(op.About(), host) {
			s.text[Operation] = clipLine(describeOperation(*op))
			key += "|" + op.ID + currentStep(*op).Name + op.TurnedBack
		}
		s.key = key
		all[host] = s
	}
	return all
}

// describeOperation describes an open operation and its current step on one line.
func describeOperation(op membership.Operation) string {
	text := op.Title()
	if s := currentStep(op); s.Name != "" {
		text += ": " + s.Name + " since " + s.Begun.UTC().Format(time.RFC3339)
	}
	if op.TurnedBack != "" {
		text += ", being undone: " + op.TurnedBack
	}
	return text + " (" + op.ID + ")"
}

// currentStep returns the step of an operation that has not ended. It is zero if there is none.
func currentStep(op membership.Operation) membership.StepRecord {
	for _, s := range op.Steps {
		if s.Ended.IsZero() {
			return s
		}
	}
	return membership.StepRecord{}
}

// rolesOf returns each host's role in etcd. It names no standbys while the members are unknown.
func rolesOf(v membership.View) map[string]string {
	roles := map[string]string{}
	for _, h := range v.Hosts {
		if v.Error == "" {
			roles[h.Name] = "standby"
		}
	}
	for _, m := range v.Members {
		switch {
		case m.Learner:
			roles[m.Host] = "learner"
		case m.ID == v.Leader():
			roles[m.Host] = "leader"
		default:
			roles[m.Host] = "voter"
		}
	}
	return roles
}

// mergePatch returns the patch that gives a Node these annotations and removes the other reported ones.
// The zero value removes all of them.
func (s nodeAnnotations) mergePatch() map[string]any {
	annotations := map[string]any{}
	for _, name := range Reported() {
		if text, ok := s.text[name]; ok {
			annotations[name] = text
		} else {
			annotations[name] = nil
		}
	}
	if s.text != nil {
		annotations[AsOf] = s.at.UTC().Format(time.RFC3339)
	}
	return map[string]any{"metadata": map[string]any{"annotations": annotations}}
}

// matchesNode reports whether the Node has exactly the annotations that were written.
func (s nodeAnnotations) matchesNode(node meta.PartialObjectMetadata) bool {
	for _, name := range Reported() {
		got, has := node.Annotations[name]
		want, wanted := s.text[name]
		if name == AsOf {
			want, wanted = s.at.UTC().Format(time.RFC3339), s.text != nil
		}
		if has != wanted || got != want {
			return false
		}
	}
	return true
}
