package diagnosis

import (
	"slices"
	"strings"

	"suffrage/internal/base/text"
	"suffrage/membership"
)

// This file lets hosts with the same problem share one message. The first message stays whole, so its commands can be pasted.

// Shared is the first of several messages that say the same about different hosts.
type Shared[T any] struct {
	First T
	// Others is a sentence that names the other hosts. It is empty if there is none.
	Others string

	hosts []string
}

// ShareRefusals leaves out the consequences of a voter that is off, and groups the other refusals.
func ShareRefusals(refusals []membership.Refusal) []Shared[membership.Refusal] {
	return shareRefusals(WithoutConsequences(refusals))
}

func shareRefusals(refusals []membership.Refusal) []Shared[membership.Refusal] {
	return share(refusals, func(r membership.Refusal) (topic, subject string) {
		if r.Topic != "" {
			topic = strings.Join([]string{string(r.Code), string(r.Kind), r.WaitingVoter, r.Topic}, " ")
		}
		return topic, strings.ReplaceAll(r.Subject, ",", " with ")
	})
}

// shareK3sProblems groups the problems of K3s.
func shareK3sProblems(problems []membership.HostProblem) []Shared[membership.HostProblem] {
	return share(problems, func(p membership.HostProblem) (topic, subject string) {
		if slices.Contains(problemsWithOwnStep, p.Code) {
			return "", p.Host
		}
		return p.Code, p.Host
	})
}

// ShareCautions groups warnings.
func ShareCautions(cautions []membership.Caution) []Shared[membership.Caution] {
	return share(cautions, func(c membership.Caution) (topic, subject string) {
		if slices.Contains(moveNotes, c.Code) && c.Topic == "" { // those differ in more than the host
			return "", c.Subject
		}
		return string(c.Code) + c.Topic, c.Subject
	})
}

// share groups the messages that have one topic and different subjects, and keeps their order. A message without a topic
// or a subject stands alone.
func share[T any](messages []T, about func(T) (topic, subject string)) (groups []Shared[T]) {
	place := map[string]int{}
	for _, m := range messages {
		topic, subject := about(m)
		i, isKnown := place[topic]
		if isKnown && subject != "" && !slices.Contains(groups[i].hosts, subject) {
			groups[i].hosts = append(groups[i].hosts, subject)
			continue
		}

		if topic != "" && subject != "" && !isKnown {
			place[topic] = len(groups)
		}
		groups = append(groups, Shared[T]{First: m, hosts: []string{subject}})
	}

	for i, g := range groups {
		groups[i].Others = describeOthers(g.hosts[1:])
	}
	return groups
}

// describeOthers is empty if there are none.
func describeOthers(hosts []string) string {
	if len(hosts) == 0 {
		return ""
	}
	return "The same holds for " + text.JoinNames(hosts) + "."
}
