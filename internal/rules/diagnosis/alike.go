package diagnosis

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/membership"
)

// This file lets hosts with the same problem share one message. The first message stays whole, so its commands can be pasted.

// Shared is the first of several messages that differ only in the host and its figures.
type Shared[T any] struct {
	First T
	// Others is a sentence that names the other hosts. It is empty if there is none.
	Others string
}

// ShareRefusals leaves out the consequences of a voter that is off, and groups the other refusals.
func ShareRefusals(refusals []membership.Refusal) []Shared[membership.Refusal] {
	return share(WithoutConsequences(refusals), func(r membership.Refusal) message {
		if r.Code == membership.SamplesMissing {
			r.Detail = maskPeers(r)
		}

		host, _, _ := strings.Cut(r.Subject, ",")
		return newMessage(advice.Textf("%s %s %s", string(r.Kind), r.String(), r.NextStep()), host, strings.Split(r.Subject, ","))
	})
}

// maskPeers returns a refusal's detail without the names of its figures' peers. Each voter has other peers, but lacks
// samples for the same reason.
func maskPeers(r membership.Refusal) string {
	return token.ReplaceAllStringFunc(r.Detail, func(word string) string {
		if slices.ContainsFunc(r.Figures, func(d membership.Datum) bool { return d.Peer == word }) {
			return "\x03"
		}
		return word
	})
}

// ShareK3sProblems groups the problems of K3s.
func ShareK3sProblems(problems []membership.HostProblem) []Shared[membership.HostProblem] {
	return share(problems, func(p membership.HostProblem) message {
		return newMessage(advice.Textf("%s %s %s", p.Code, p.Text, p.NextStep()), p.Host, []string{p.Host})
	})
}

// ShareWarnings groups warnings by the host, or the pair of hosts, that each names first.
func ShareWarnings(warnings []advice.Text, hosts []string) []Shared[advice.Text] {
	return share(warnings, func(w advice.Text) message { return newMessage(w, findSubject(w, hosts), hosts) })
}

// message is a text that was split into its host, its figures and the rest.
type message struct {
	host    string // or a pair: "h1 and h2"
	figures []string
	pattern string
}

// unit matches what belongs to the number before it, such as the rest of a date.
const unit = ` %| (?:[µm]?s|[KMGT]?i?B|min|minutes?|hours?|days?|[A-Z][a-z]+ \d{4})\b`

var (
	// token matches a word, a host name, a version, a time or an address, with the unit that follows it.
	token  = regexp.MustCompile(`(\w+(?:[.+-]\w+|:\d\w*)*)(` + unit + `)?`)
	figure = regexp.MustCompile(`^v?\d`)
)

// newMessage splits a text about a host. The names of other hosts are no figures, even if they begin with a digit.
func newMessage(t advice.Text, host string, hosts []string) message {
	m := message{host: host}
	plain := t.Plain()
	if strings.Contains(host, " ") {
		plain = strings.Replace(plain, host, "\x00", 1)
	}

	m.pattern = token.ReplaceAllStringFunc(plain, func(word string) string {
		name, _, _ := strings.Cut(word, ":")
		_, err := netip.ParseAddr(name)
		switch {
		case name == host:
			return "\x00" + word[len(name):]
		case slices.Contains(hosts, name), !figure.MatchString(word):
			return word
		case err != nil: // an address only repeats the host's name
			m.figures = append(m.figures, word)
			return "\x01"
		}
		return "\x02"
	})

	// The reader repeats a command with another host's name. So nothing else in it may differ, such as a member's ID.
	for _, c := range t.Commands() {
		m.pattern += token.ReplaceAllStringFunc(c.Plain(), func(word string) string {
			if word == host {
				return "\x00"
			}
			return word
		})
	}
	return m
}

// findSubject returns the first host that a text names, or "". If just one more is joined to it, it returns both: "h1 and h2".
func findSubject(t advice.Text, hosts []string) string {
	words := token.FindAllString(t.Plain(), -1)
	isHost := func(word string) bool { return slices.Contains(hosts, word) }
	i := slices.IndexFunc(words, isHost)
	if i < 0 {
		return ""
	}

	isPair := i+2 < len(words) && words[i+1] == "and" && isHost(words[i+2])
	if isPair {
		return strings.Join(words[i:i+3], " ")
	}
	return words[i]
}

// share groups the items whose messages have one pattern and different hosts. It keeps their order.
func share[T any](items []T, split func(T) message) (out []Shared[T]) {
	var groups [][]message
	for _, item := range items {
		m := split(item)
		i := slices.IndexFunc(groups, func(group []message) bool {
			isNewHost := func() bool { return !slices.ContainsFunc(group, func(o message) bool { return o.host == m.host }) }
			return m.host != "" && group[0].pattern == m.pattern && isNewHost()
		})
		if i < 0 {
			groups, out = append(groups, []message{m}), append(out, Shared[T]{First: item})
			continue
		}
		groups[i] = append(groups[i], m)
	}

	for i, group := range groups {
		out[i].Others = describeOthers(group)
	}
	return out
}

// maxOwnFigures is how many figures can stand behind a host's name before nobody knows which is which.
const maxOwnFigures = 2

// describeOthers names the hosts of a group after the first, with the figures in which they differ.
func describeOthers(group []message) string {
	others := group[1:]
	if len(others) == 0 {
		return ""
	}

	end := "."
	differing := findDifferingFigures(group)
	if len(differing) > maxOwnFigures {
		differing, end = nil, ", with other figures."
	}

	// Hosts with equal figures share them.
	var order []string
	hosts := map[string][]string{}
	for _, m := range others {
		own := m.describeFigures(differing)
		if hosts[own] == nil {
			order = append(order, own)
		}
		hosts[own] = append(hosts[own], m.host)
	}

	var parts []string
	for _, own := range order {
		parts = append(parts, strings.Join(hosts[own], ", ")+own)
	}
	return "The same holds for " + strings.Join(parts, "; ") + end
}

// findDifferingFigures returns the positions of the figures that differ within a group. A figure that every message
// repeats counts once.
func findDifferingFigures(group []message) (positions []int) {
	for i, f := range group[0].figures {
		differs := slices.ContainsFunc(group, func(m message) bool { return m.figures[i] != f })
		repeats := slices.ContainsFunc(positions, func(earlier int) bool {
			return !slices.ContainsFunc(group, func(m message) bool { return m.figures[i] != m.figures[earlier] })
		})
		if differs && !repeats {
			positions = append(positions, i)
		}
	}
	return positions
}

// describeFigures returns " (62 %)" for the figures at these positions, or "" if there is none.
func (m message) describeFigures(positions []int) string {
	if len(positions) == 0 {
		return ""
	}

	var own []string
	for _, i := range positions {
		own = append(own, m.figures[i])
	}
	return " (" + strings.Join(own, ", ") + ")"
}
