package membership_test

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/fleet"
	"suffrage/internal/rules/distro"
	"suffrage/internal/rules/drastic/drastictest"
	"suffrage/internal/rules/event"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

// voterChange changes the host and the member of one voter.
type voterChange func(*membership.Inputs, *membership.Host, *membership.Member)

func switchOff(_ *membership.Inputs, h *membership.Host, _ *membership.Member) { h.Reachable = false }

func leaveHostUp(*membership.Inputs, *membership.Host, *membership.Member) {}

// gentlerCauses explain the silence of a voter whose host is up.
var gentlerCauses = map[string]voterChange{
	"a disk that mounts late": withK3sProblem(distro.DiskMissing),
	"a stopped K3s":           withK3sProblem(distro.K3sOff),
	"a wrong token":           withK3sProblem(distro.TokenWrong),
	"an expired certificate": func(in *membership.Inputs, h *membership.Host, _ *membership.Member) {
		h.Facts.CertificateExpires = in.Now.Add(-time.Hour).UnixMicro()
	},
	"a full disk": func(_ *membership.Inputs, h *membership.Host, _ *membership.Member) {
		h.Facts.Disk, h.Facts.DiskFree = "ext4 on /dev/vda", 0
	},
	"a silence of 13 seconds": func(in *membership.Inputs, h *membership.Host, m *membership.Member) {
		h.Reachable, h.Since, m.Since, in.Previous = false, in.Now, in.Now.Add(-13*time.Second), nil
	},
}

func withK3sProblem(code string) voterChange {
	return func(_ *membership.Inputs, h *membership.Host, _ *membership.Member) {
		h.Facts.K3sProblems = []fitness.K3sProblem{{Code: code, FailsStart: code != distro.K3sOff, Text: "K3s is down", Next: "repair it"}}
	}
}

// silence returns a situation in which some voters have been silent for two hours. Then change applies to each of them.
func silence(in membership.Inputs, voters []string, change voterChange) membership.Inputs {
	v := &in.View
	v.Hosts, v.Members = slices.Clone(v.Hosts), slices.Clone(v.Members)
	losesQuorum := len(v.Voters())-len(voters) < membership.Quorum(len(v.Voters()))
	for i := range v.Members {
		m := &v.Members[i]
		if losesQuorum {
			m.Responding, m.Leader, v.Error = false, "", "no quorum"
		}
		if at := slices.IndexFunc(v.Hosts, func(h membership.Host) bool { return h.Name == m.Host }); slices.Contains(voters, m.Host) {
			m.Responding, m.RaftTerm, m.Since, v.Hosts[at].Reachable = false, 0, in.Now.Add(-2*time.Hour), true
			change(&in, &v.Hosts[at], m)
		}
	}
	return in
}

// adviceOf returns all that status, plan, the web UI and the notifications advise. The CA is on the first host.
func adviceOf(in membership.Inputs) (a view.Answer, all []advice.Text) {
	in.HasSignedList = len(in.View.Hosts) > 1
	l := stateOf(in)
	if hosts := in.View.Hosts; len(hosts) > 1 {
		l.Authority = &fleet.Authority{Host: hosts[0].Name, Alive: hosts[0].Reachable, Answers: hosts[0].Reachable}
		if len(hosts)%2 == 1 {
			l.Authority.Holders = []string{hosts[1].Name}
		}
	}

	a = view.NewAnswer(l)
	all = append(stepsOf(a), l.Quorum().NextStep())
	for _, r := range slices.Concat(l.Decision.Refusals, l.Decision.OfLeader()) {
		all = append(all, r.NextStep())
	}
	for _, n := range (event.Round{Inputs: in, Decision: l.Decision}).Findings().Problems {
		all = append(all, n.Next)
	}
	return a, all
}

// drasticCommands have to be shown somewhere, or the test below would hold back nothing.
var drasticCommands = []string{"remove-dead", "host replace", "cluster reset", "authority reset", "member remove", "mv "}

func TestNoDrasticStepStandsBesideAGentlerCause(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	causes, turn, shown := slices.Sorted(maps.Keys(gentlerCauses)), 0, ""

	checkOrder := func(t *testing.T, where string, in membership.Inputs) {
		a, all := adviceOf(in)
		for _, next := range all {
			if words := drastictest.FindUnmarked(next); words != "" {
				t.Errorf("%s: %q has no risk: %s", where, words, next)
			}
			if next.Risk() != "" {
				shown += next.Plain()
			}
		}
		for _, item := range a.Items {
			parts := slices.Concat(item.Steps...)
			if first := slices.IndexFunc(parts, isDrastic); first >= 0 && !every(parts[first:], isDrastic) {
				t.Errorf("%s: a gentle step follows a drastic one:\n%s", where, screenOf(a))
			}
		}
	}

	checkHeld := func(t *testing.T, where, cause string, in membership.Inputs, voters []string) {
		a, all := adviceOf(silence(in, voters, gentlerCauses[cause]))
		givesUp := regexp.MustCompile(`cluster reset|(remove-dead|host replace) (` + strings.Join(voters, "|") + `)\b`)
		for _, next := range all {
			losesCA := next.Has("suffrage", "authority", "reset") && slices.Contains(voters, in.View.Hosts[0].Name)
			if givesUp.MatchString(next.Plain()) || losesCA {
				t.Errorf("%s: beside %s on %s it advises: %s\n%s", where, cause, voters, next, screenOf(a))
				return
			}
		}
	}

	membership.EachSituation(t, func(t *testing.T, where string, in membership.Inputs) {
		checkOrder(t, where, lasting(in))

		var voters []string
		for _, m := range in.View.Voters() {
			if _, isListed := in.View.HostNamed(m.Host); isListed && !slices.Contains(voters, m.Host) {
				voters = append(voters, m.Host)
			}
		}
		if len(voters) < 3 || in.Policy.Period == 0 {
			return
		}

		// Few situations advise remove-dead, so that must not depend on their turn.
		if !strings.Contains(shown, "remove-dead") {
			checkOrder(t, where+", with one etcd that has ended", silence(in, voters[:1], leaveHostUp))
		}

		// The situations take turns with the causes, and with the loss of one voter and of a majority.
		turn++
		voters = voters[:[]int{1, membership.Quorum(len(voters))}[turn/len(causes)%2]]
		checkHeld(t, where, causes[turn%len(causes)], in, voters)
		if turn%7 == 0 {
			checkOrder(t, where+", with hosts that are off", silence(in, voters, switchOff))
			checkOrder(t, where+", with an etcd that has ended", silence(in, voters, leaveHostUp))
		}
	})

	for _, command := range drasticCommands {
		if !strings.Contains(shown, command) {
			t.Errorf("no situation advises %q", command)
		}
	}
}

func isDrastic(p advice.Part) bool { return p.Risk != "" }

func every[T any](list []T, matches func(T) bool) bool {
	return !slices.ContainsFunc(list, func(x T) bool { return !matches(x) })
}
