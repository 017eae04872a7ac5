package membership

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"suffrage/fitness"
)

// faults are what can be wrong with one host for good, as lines of a script. H is the host.
// Faults of a member are for voters only.
var faults = []struct{ name, lines string }{
	{"slow", "rtt H * 300x300ms"},
	{"slow-disk", "wal_fsync H 300x30ms"},
	{"no-memory", "memory H 300x500MiB"},
	{"crashes", "stability H 300x1"},
	{"probe-fails", "failing wal_fsync H input/output error"},
	{"full-disk", "free H 0"},
	{"agent-silent", "agent H 48h"},
	{"old-suffrage", "software H v0"},
	{"not-ready", "node H False"},
	{"gone", "member silent H 48h\nagent H 48h"},
	{"etcd-silent", "member silent H 48h"},
	{"lags", "member lag H 6000"},
	{"etcd-error", "member reports H etcdserver: too many requests"},
	{"old-etcd", "member version H 3.6.4"},
}

// broken is a fleet of three voters and two standbys in active mode, with faults such as
// "slow@h3". ok is false if a standby cannot have that fault.
func broken(t *testing.T, states ...string) (f *fleet, ok bool) {
	f = newFleet(3, 2)
	f.in.Policy.Mode = Active
	for i := range f.in.View.Hosts {
		f.in.View.Hosts[i].Facts.Server = &fitness.ServerFacts{Role: "standby", Fenced: true}
		if i < 3 {
			f.in.View.Hosts[i].Facts.Server = &fitness.ServerFacts{Role: "voter", Running: true, Datastore: true}
		}
	}
	for _, state := range states {
		name, host, _ := strings.Cut(state, "@")
		for _, fault := range faults {
			if fault.name != name {
				continue
			}
			for line := range strings.Lines(fault.lines) {
				line, of := strings.CutPrefix(line, "member ")
				if of && host > "h3" {
					return nil, false
				}
				if err := f.apply(strings.ReplaceAll(strings.TrimSpace(line), "H", host)); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	if len(respondingVoters(f.in.View)) < 2 {
		f.in.View.Error = "no quorum answers"
	}
	if !f.member("h1").Responding {
		return f, f.apply("leader h2") == nil // the others have elected one
	}
	return f, true
}

// TestFaults tries every fault and every pair of faults on the hosts of a fleet. It lists what
// is decided after a day, and which of the suggested commands work.
//
//   - No refusal says that it lifts by itself: after a day it would have.
//   - Each suggested command works, or is refused for another reason.
//   - If a voter is broken and both standbys are good, something is planned, or the owner
//     is told what to do.
func TestFaults(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	var all []string
	for _, fault := range faults {
		for _, host := range []string{"h1", "h2", "h3", "h4", "h5"} {
			all = append(all, fault.name+"@"+host)
		}
	}
	answers := map[string][]string{}
	for i, one := range all {
		for _, other := range all[i:] {
			states := slices.Compact([]string{one, other})
			if f, ok := broken(t, states...); ok {
				answer := f.lasting(t, states)
				answers[answer] = append(answers[answer], strings.Join(states, "+"))
			}
		}
	}
	datadriven.RunTest(t, "testdata/faults.txt", func(t *testing.T, c *datadriven.TestData) string {
		var b strings.Builder
		for _, answer := range slices.Sorted(maps.Keys(answers)) {
			of := answers[answer]
			if c.Cmd == "single" {
				of = slices.DeleteFunc(slices.Clone(of), func(s string) bool { return strings.Contains(s, "+") })
			}
			if len(of) > 0 {
				b.WriteString(answer)
				width := 100
				for _, s := range of {
					if width += 1 + len(s); width > 100 {
						b.WriteString("\n ")
						width = 1 + len(s)
					}
					b.WriteString(" " + s)
				}
				b.WriteString("\n")
			}
		}
		return b.String()
	})
}

// lasting is what is decided after a day with the same faults, and what the owner can do.
func (f *fleet) lasting(t *testing.T, states []string) string {
	d := Decide(f.inputs())
	for range 2 {
		f.in.Now, f.in.Previous = f.in.Now.Add(12*time.Hour), d.Remember()
		f.in.View.At = f.in.Now
		d = Decide(f.inputs())
	}
	answer, works, ill := d.Key(), []string{}, func(hosts string) bool {
		return slices.ContainsFunc(states, func(s string) bool { return strings.Contains(hosts, s[len(s)-2:]) })
	}
	for _, r := range d.Refusals {
		if r.Kind == Hold {
			t.Errorf("%s: after a day it still lifts by itself: %s\n  → %s", states, r, r.Next)
		}
		for _, command := range regexp.MustCompile(`suffrage (swap|remove-dead|target|regrade) [A-Za-z0-9]+( [A-Z]+| h\d)?`).
			FindAllString(r.Next, -1) {
			if !f.works(command, r) {
				t.Errorf("%s: %s\n  → %s\n  does not work: %s", states, r, r.Next, command)
			} else if !slices.Contains(works, command) {
				works = append(works, command)
			}
		}
	}
	if d.Plan == nil && len(works) == 0 && ill("h1 h2 h3") && !ill("h4 h5") && d.Kind != Steady &&
		!slices.ContainsFunc(d.Refusals, func(r Refusal) bool { return r.Kind == Owner }) {
		t.Errorf("%s: the owner has nothing to do: %s", states, d)
	}
	if len(works) > 0 {
		answer += "; works: " + strings.Join(works, ", ")
	}
	return answer
}

// works tries a command that a refusal suggests. OUT and IN stand for any suitable host. If
// another fault refuses the command, the answer says so.
func (f *fleet) works(command string, why Refusal) bool {
	w := strings.Fields(command)[1:]
	var all []Request
	for _, out := range []string{"h1", "h2", "h3"} {
		for _, in := range []string{"h4", "h5"} {
			q := Request{By: "anna", At: f.in.Now}
			switch w[0] {
			case "swap":
				q.Out, q.In = strings.ReplaceAll(w[1], "OUT", out), strings.ReplaceAll(w[2], "IN", in)
			case "remove-dead":
				q.Dead, q.Member = w[1], "m-"+w[1]
			case "target":
				q.Target, _ = strconv.Atoi(w[1])
			default:
				return false
			}
			all = append(all, q)
		}
	}
	return slices.ContainsFunc(all, func(q Request) bool {
		in := f.inputs()
		in.Request = &q
		d := Decide(in)
		return d.Kind == Planned ||
			!slices.ContainsFunc(d.Refusals, func(r Refusal) bool { return r.Code == why.Code && r.Subject == why.Subject })
	})
}

// More trouble never gives fewer refusals. h3 is unfit for good, and another voter has trouble
// that lasts longer and longer. Once that holds back the swap, a longer one does too.
func TestMoreTroubleGivesNoFewerRefusals(t *testing.T) {
	for _, bad := range []string{"rtt h3 * 300x300ms", "wal_fsync h3 300x30ms"} {
		for _, other := range []struct{ line, good, bad string }{
			{"rtt h2 *", "20ms", "300ms"}, {"wal_fsync h2", "2ms", "30ms"}, {"backend_commit h2", "4ms", "40ms"},
			{"memory h2", "6GiB", "500MiB"}, {"stability h2", "0", "1"},
		} {
			for _, voters := range []int{3, 5} {
				for _, ago := range []int{0, 20, 120} {
					planned := func(n int) bool {
						f := newFleet(voters, 2)
						for _, line := range []string{bad,
							fmt.Sprintf("%s %dx%s %dx%s %dx%s", other.line, 300-n-ago, other.good, n, other.bad, ago, other.good)} {
							if err := f.apply(line); err != nil {
								t.Fatal(err)
							}
						}
						return Decide(f.inputs()).Kind == Planned
					}
					before := true
					for _, n := range []int{0, 1, 2, 3, 30, 60, 99, 100, 150, 180} {
						now := planned(n)
						if now && !before {
							t.Errorf("%d voters, %s; %s bad for %d samples until %d ago: planned, and with less of it refused",
								voters, bad, other.line, n, ago)
						}
						before = now
					}
					if ago == 0 && planned(300) && !before {
						t.Errorf("%d voters, %s; %s bad for good: planned, and with less of it refused", voters, bad, other.line)
					}
				}
			}
		}
	}
}
