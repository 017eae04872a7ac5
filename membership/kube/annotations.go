package kube

import (
	"slices"
	"strings"
	"time"

	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"suffrage/fitness"
	"suffrage/internal/event"
	"suffrage/membership"
)

// Annotations that the leading controller writes on the Nodes of the roster's
// hosts, and takes off those of others. They are for people: nothing reads them.
const (
	// Verdict is fit, marginal, unfit or unknown; what makes it is beside it.
	Verdict       = "suffrage.io/verdict"
	VerdictReason = Verdict + reason
	// Role is leader, voter, learner or standby; none while the members are not known.
	Role = "suffrage.io/role"
	// Grade is how much of a K3s server the host runs, full or etcd-only; none where its
	// agent does not tell.
	Grade = "suffrage.io/grade"
	// Decision is on the voters' Nodes and on those that it names.
	Decision = "suffrage.io/decision"
	// Operation is the one under way, on the Nodes of the hosts that it moves.
	Operation = "suffrage.io/operation"
	// AsOf is when all of these were written, RFC 3339 by the controller's clock.
	AsOf = "suffrage.io/as-of"
)

// Reported are all of them.
func Reported() []string {
	return []string{Verdict, VerdictReason, Role, Grade, Decision, Operation, AsOf}
}

// nodeAnnotations are the annotations that one Node should have.
type nodeAnnotations struct {
	text map[string]string // by annotation, without AsOf
	// key changes when it is worth a write at once: it has no figures.
	key string
	at  time.Time
}

// annotationsOf is what a round says of each host in the roster.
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
			if _, why, _ := strings.Cut(v.String(), ": "); why != "" {
				s.text[VerdictReason] = line(why)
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
			s.text[Decision] = line(event.Summary(d))
			key += "|" + event.SummaryKey(d) + d.Mode
		}
		if op := round.Open(); op != nil && slices.Contains(op.About(), host) {
			s.text[Operation] = line(under(*op))
			key += "|" + op.ID + stepOf(*op).Name + op.TurnedBack
		}
		s.key = key
		all[host] = s
	}
	return all
}

// under is an operation under way on one line.
func under(op membership.Operation) string {
	text := op.Title()
	if s := stepOf(op); s.Name != "" {
		text += ": " + s.Name + " since " + s.Begun.UTC().Format(time.RFC3339)
	}
	if op.TurnedBack != "" {
		text += ", being undone: " + op.TurnedBack
	}
	return text + " (" + op.ID + ")"
}

// stepOf is the step that an operation is at, empty before the first.
func stepOf(op membership.Operation) membership.StepRecord {
	for _, s := range op.Steps {
		if s.Ended.IsZero() {
			return s
		}
	}
	return membership.StepRecord{}
}

// rolesOf has no standbys while the members are not known.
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

// patch is the merge patch that makes a Node say s; a zero s says nothing.
func (s nodeAnnotations) patch() map[string]any {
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

// stands reports whether the Node has exactly the annotations that were written.
func (s nodeAnnotations) stands(node meta.PartialObjectMetadata) bool {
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
