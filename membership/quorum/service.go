// Package quorum tells people and programs whether etcd serves. It is pure, and puts membership.Standing into words.
package quorum

import (
	"fmt"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/membership"
)

// Service says whether etcd serves, and how many more voters it can lose. It counts
// the voters that answer. How fit they are is another question: a slow voter still
// counts for the quorum.
type Service struct {
	// State is "safe", "edge" (works, but cannot lose another voter), "read-only" (a quorum
	// answers, but writes fail), "lost" or "unknown".
	State string `json:"state"`
	// Text is the reason, with names. Next is what to do now, if anything.
	Text string `json:"text"`
	Next string `json:"next,omitempty"`
	// Advice is Next in parts, with each command as a value; absent if it has no command.
	Advice advice.Text `json:"advice,omitempty"`
	// Needed is how many voters must answer, CanLose how many more may fail.
	Needed  int `json:"needed"`
	CanLose int `json:"can_lose"`
	// Answering are the voters that answer, Silent those that do not, sorted.
	Answering []string             `json:"answering"`
	Silent    []membership.Silence `json:"silent"`

	steps  advice.Text // Next in parts, also if it has no command
	line   string
	unseen bool
}

// ServiceOf says whether etcd serves, and how many voters it can lose. It looks only at what etcd answers, not
// at any measurement.
func ServiceOf(in membership.Inputs) Service {
	standing := membership.StandingOf(in)
	s := Service{State: standing.State, Needed: standing.Needed, CanLose: standing.CanLose,
		Answering: standing.Answering, Silent: standing.Silent, unseen: standing.Unseen}
	switch hasVoters := s.Needed > 0; {
	case !hasVoters && s.unseen:
		s.line = cannotTell + standing.Why
	case !hasVoters:
		s.line = standing.Why
	case standing.Why != "":
		s.line = standing.Why + "; " + s.describeCount()
	default:
		s.line = s.describeCount()
	}
	if strays := in.View.Strays; len(strays) > 0 && s.Needed > 0 {
		s.line += "; a stray etcd runs on " + strings.Join(strays, ", ")
	}
	s.Text = strings.TrimSpace(strings.ToUpper(s.line[:1]) + s.line[1:] + ". " + s.describeSilent())
	s.SetNext(standing.Next)
	return s
}

// BringBackAdvice is the next step for one voter that does not answer, while etcd serves.
func (s Service) BringBackAdvice(in membership.Inputs, voter string) advice.Text {
	if len(s.Answering) < s.Needed { // the others reach that voter, but this host does not
		return s.NextStep()
	}
	return membership.Standing{Silent: s.Silent}.BringBackAdvice(in, voter)
}

// NextStep returns what the owner should do about the state of the quorum. Its commands are values, so that a view can
// write them for the host where they are read.
func (s Service) NextStep() advice.Text {
	if s.Advice == nil {
		return s.steps.Or(s.Next)
	}
	return s.Advice.Or(s.Next)
}

// SetNext replaces the next step.
func (s *Service) SetNext(next advice.Text) {
	s.Next, s.Advice, s.steps = next.Plain(), next.OmitIfWords(), next
}

// Line says in one line whether etcd serves and what it can lose, without names.
func (s Service) Line() string { return s.line }

// Unseen reports whether the state is unknown because too little of etcd answers this host. Then the quorum
// may be lost, or this host may be cut off.
func (s Service) Unseen() bool { return s.unseen }

// cannotTell begins the line of an unseen Service.
const cannotTell = "cannot tell from this host whether etcd works: "

// describeCount says how many voters answer, and what that means.
func (s *Service) describeCount() string {
	n, all := len(s.Answering), len(s.Answering)+len(s.Silent)
	answer := fmt.Sprintf("%d of %d voters answer", n, all)
	switch {
	case all == 1 && n == 1:
		answer = "the only voter answers"
	case n == 1:
		answer += "s"
	}
	switch {
	case s.State == membership.ServiceReadOnly:
		return answer
	case s.unseen && n >= s.Needed:
		return cannotTell + answer + ", but no request through a quorum succeeds"
	case s.unseen:
		return fmt.Sprintf("%s%s, and %d must", cannotTell, answer, s.Needed)
	case s.State == membership.ServiceEdge && n < s.Needed:
		return "etcd works, but only " + answer + " this host"
	case s.State == membership.ServiceLost && n >= s.Needed:
		return "nothing can be written: " + answer + ", and there is no leader"
	case s.State == membership.ServiceLost:
		return fmt.Sprintf("nothing can be written: %s, and %d must", answer, s.Needed)
	case s.State == membership.ServiceEdge && all == 1:
		return answer + ", and losing it stops all writes"
	case s.State == membership.ServiceEdge:
		return answer + ", and losing one stops all writes"
	}
	return fmt.Sprintf("%s, can lose %d", answer, s.CanLose)
}

// describeSilent names the voters that do not answer.
func (s *Service) describeSilent() string {
	var out []string
	for _, x := range s.Silent {
		if x.OnPurpose {
			x.Voter += " (" + x.Error + ")"
		} else if !x.Since.IsZero() {
			x.Voter += " (since " + text.ShortUTC(x.Since) + ")"
		}
		out = append(out, x.Voter)
	}
	if len(out) == 0 {
		return ""
	}
	return "Not answering: " + strings.Join(out, ", ") + "."
}

// Down is the word for a host whose vote does not answer.
const Down = "down"

// Word is a host's state in one word: down, or else its verdict. If nobody could say who votes,
// no host is called fit.
func (s Service) Word(v fitness.Verdict) string {
	switch {
	case slices.ContainsFunc(s.Silent, func(x membership.Silence) bool { return x.Voter == v.Host }):
		return Down
	case (s.State == membership.ServiceLost || s.unseen) && len(s.Answering)+len(s.Silent) == 0:
		return fitness.StatusUnknown.String()
	}
	return v.Status.String()
}
