package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/membership"
	"suffrage/membership/quorum"
	"suffrage/membership/rollout"
)

// situation is one state of a fleet.
type situation struct {
	// Where is the place of its script.
	Where string
	// The script asks whether the host Off may go down, whether Up is back, or whether the fleet can go to the version To.
	Off, Up, To string
	// Typed is a command whose answer belongs to the situation. Rollout is one that has just begun.
	Typed   string
	Rollout *rollout.Rollout

	Inputs membership.Inputs
}

func (s situation) String() string {
	return fmt.Sprintf("%s (%s, mode %s)", s.Where, cmp.Or(s.Inputs.Policy.Flavour, "etcd"), s.Inputs.Policy.Mode)
}

// loadSituations has package membership's own test write the situations of its scripts.
func loadSituations(t *testing.T) (all []situation) {
	path := filepath.Join(t.TempDir(), "situations.json")
	write := exec.CommandContext(t.Context(), "go", "test", "-count=1", "-run=^TestDecide$", "suffrage/membership", "-situations", path)
	if out, err := write.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}

	for lines := json.NewDecoder(bytes.NewReader(data)); lines.More(); {
		var s situation
		if err := lines.Decode(&s); err != nil {
			t.Fatal(err)
		}
		all = append(all, s)
	}
	return all
}

// chooseSituations adds the situations that have lasted for hours, and leaves out those that repeat an earlier one's advice.
// With -short each advice counts alone. Otherwise each combination counts, because one trouble may block the step for another.
func chooseSituations(all []situation) (chosen []situation) {
	seen := map[string]bool{}
	for _, s := range all {
		for _, s := range []situation{s, s.lasting()} {
			kinds := s.kindsOfAdvice()
			if !testing.Short() {
				kinds = []string{strings.Join(kinds, "\n")}
			}

			if slices.ContainsFunc(kinds, func(kind string) bool { return !seen[kind] }) {
				chosen = append(chosen, s)
			}
			for _, kind := range kinds {
				seen[kind] = true
			}
		}
	}
	return chosen
}

var figures = regexp.MustCompile(`\d+`)

// kindsOfAdvice describes each refusal and each advice of a situation, without hosts and figures.
func (s situation) kindsOfAdvice() (kinds []string) {
	add := func(about string, next advice.Text) {
		for i, part := range next {
			if part.Command != nil {
				clause := next[max(0, i-1) : i+1].Plain()
				about += " " + figures.ReplaceAllString(clause[strings.LastIndex(clause, ";")+1:], "")
			}
		}
		kinds = append(kinds, about)
	}

	in, d := s.Inputs, membership.Decide(s.Inputs)
	_, own := s.ownRefusals()
	for _, r := range slices.Concat(d.Refusals, d.OfLeader(), own) {
		add(string(r.Code), r.NextStep())
	}
	for _, n := range d.Notes {
		add(string(n.Code), n.Advice)
	}
	for _, p := range d.K3sProblems {
		add(p.Code, p.NextStep())
	}
	add("quorum", quorum.ServiceOf(in).NextStep())

	if d.Plan != nil {
		add(fmt.Sprint("plan ", d.Plan.Change()), d.Plan.Reason())
	}
	if in.Open != nil && d.Operation != nil {
		add(fmt.Sprint("open ", in.Open.Change()), slices.Concat(membership.WhyNotUndo(in), membership.StoredAdvice(d.Operation.TurnedBack)))
	}
	add(fmt.Sprint(d.Kind, d.WithBest != nil, d.Leadership != nil && d.Leadership.Move != nil, in.Policy.Paused != nil), nil)

	slices.Sort(kinds)
	return slices.Compact(kinds)
}

// ownRefusals answers the question of the script. It also returns the command that asks it.
func (s situation) ownRefusals() (command string, refusals []membership.Refusal) {
	version, err := membership.ParseUpgrade(s.To)
	switch {
	case s.Off != "":
		return "host down " + s.Off, membership.CanGoDown(s.Inputs, s.Off, "anna")
	case s.Up != "":
		return "host up " + s.Up, membership.Returning(s.Inputs, s.Up)
	case s.To != "" && err == nil:
		return "rollout restart --to " + s.To, membership.CanUpgrade(s.Inputs, version)
	}
	return "", nil
}

// troubledHosts returns the first host that is not fit, if there is one.
func (s situation) troubledHosts() []string {
	for _, v := range membership.Decide(s.Inputs).Verdicts {
		if v.Status != fitness.Fit {
			return []string{v.Host}
		}
	}
	return nil
}

// clone returns a situation whose hosts and members may be changed.
func (s situation) clone() situation {
	s.Inputs.View.Hosts, s.Inputs.View.Members = slices.Clone(s.Inputs.View.Hosts), slices.Clone(s.Inputs.View.Members)
	return s
}

// lasting returns the situation after its refusals have held for two hours.
func (s situation) lasting() situation {
	previous := membership.Decide(s.Inputs).Remember()
	for i := range previous.Refusals {
		previous.Refusals[i].Since = s.Inputs.Now.Add(-2 * time.Hour)
	}
	s.Where, s.Inputs.Previous = s.Where+" after 2 hours", previous
	return s
}

// withoutRequest returns the situation after the controller has ended the request. A number of voters stays.
func (s situation) withoutRequest() situation {
	if q := s.Inputs.Request; q != nil && (q.Change() != membership.Resize || q.Over(membership.Decide(s.Inputs))) {
		s.Inputs.Request = nil
	}
	return s
}

// guardedCommand matches the commands that the mode or a guard may refuse.
var guardedCommand = regexp.MustCompile(`suffrage (swap|regrade|remove-dead|target|lead|db defrag|rollout re|host (down|reboot))`)

// variants returns the situation as it is, in each mode for each distribution that can be in it, and in a pause. With -short
// it returns only the first if nothing can be refused.
func (s situation) variants() []situation {
	all := []situation{s.inMode(s.Inputs.Policy.Mode)}
	mayBeRefused := s.Inputs.Open != nil || s.Typed != "" || slices.ContainsFunc(s.kindsOfAdvice(), guardedCommand.MatchString)
	if testing.Short() && !mayBeRefused {
		return all
	}

	for _, flavour := range s.flavours() {
		for _, mode := range membership.Modes {
			if mode != membership.Active || membership.CapabilitiesOf(flavour).MovesVotes {
				all = append(all, s.runBy(flavour).inMode(mode))
			}
		}
	}

	paused := s.runBy(s.Inputs.Policy.Flavour).inMode(membership.DryRun)
	paused.Where, paused.Inputs.Policy.Paused = s.Where+" in a pause", &membership.Say{Value: true, By: "ben", At: s.Inputs.Now}
	return append(all, paused)
}

// inMode returns the situation in a mode. Outside mode active the inputs have a request only if that has its own permission.
func (s situation) inMode(mode string) situation {
	s.Inputs.Policy.Mode = mode
	if q := s.Inputs.Request; q != nil {
		s.Inputs.Request = new(*q)
		s.Inputs.Request.Permitted = mode != membership.Active
	}
	return s
}

// flavours returns the distributions that can be in this situation. A script that names one is about that one.
func (s situation) flavours() []string {
	switch in := s.Inputs; {
	case in.Policy.Flavour != "":
		return []string{in.Policy.Flavour}
	case in.Open != nil: // an external etcd has no operations
		return []string{"", membership.K3s}
	}
	return []string{"", membership.K3s, membership.External}
}

// runBy returns the situation for a distribution. It adds what most scripts leave out, and every fleet from `suffrage init` has.
func (s situation) runBy(flavour string) situation {
	s = s.clone()
	in := &s.Inputs
	in.Policy.Flavour, in.Policy.Maximum = flavour, max(in.Policy.Maximum, in.Policy.Target+1, 4)

	for i := range in.View.Hosts {
		h := &in.View.Hosts[i]
		if !in.Policy.Distro().MovesVotes {
			h.Facts.Server = nil
			continue
		}

		isMember := in.View.Role(h.Name) != "standby"
		switch {
		case h.Facts.Server != nil:
			h.Facts.Server = new(*h.Facts.Server)
		case !h.Reachable || h.Facts.ServerError != "":
			continue
		case isMember:
			h.Facts.Server = &fitness.ServerFacts{Role: "voter", Running: true, Datastore: true}
		default:
			h.Facts.Server = &fitness.ServerFacts{Role: "standby", Fenced: true}
		}
		if isMember && flavour == membership.K3s {
			h.Facts.Server.Grade = cmp.Or(h.Facts.Server.Grade, fitness.Full)
		}
	}
	return s
}

// conditions are the words with which a screen names another state for its command. change makes that state.
var conditions = []struct {
	words  *regexp.Regexp
	change func(in *membership.Inputs, host string)
}{
	{regexp.MustCompile(`gone for good|stop h\d+'s etcd|disable --now k3s`), func(in *membership.Inputs, host string) {
		changeMember(in, host, func(m *membership.Member) { m.Responding = false })
	}},
	{regexp.MustCompile(`repair K3s on`), func(in *membership.Inputs, host string) {
		changeHost(in, host, func(h *membership.Host) { h.Facts.K3sProblems = nil })
	}},
	{regexp.MustCompile(`enable --now suffrage-controller`), func(in *membership.Inputs, _ string) {
		in.Controllers = []string{"h1", "h2", "h3"}
	}},
	{regexp.MustCompile(`wait up to`), func(in *membership.Inputs, _ string) {
		in.Now = in.Now.Add(in.Policy.Cooldown())
		in.View.At = in.Now
	}},
}

// when returns the state that the words before a command name. They speak of this host.
func (s situation) when(before, host string) situation {
	s = s.clone()
	for _, condition := range conditions {
		if condition.words.MatchString(before) {
			condition.change(&s.Inputs, host)
		}
	}
	return s
}

// after returns the state once a command has had its effect. It knows the commands that come before another one.
func (s situation) after(c *cobra.Command) situation {
	s = s.clone()
	in, arg := &s.Inputs, c.Flags().Arg(0)

	switch subcommand(c) {
	case "resume":
		in.Policy.Paused = nil
	case "operations stop":
		in.Operations = append(slices.Clip(in.Operations), membership.End(*in, *in.Open, membership.Stopped))
		in.Open, in.View.Removals = nil, nil
	case "host unpin":
		changeHost(in, arg, func(h *membership.Host) { h.Mark.Pinned = nil })
	case "host invite":
		joined := membership.Host{Name: "h99", Reachable: true, Software: in.View.Hosts[0].Software}
		joined.Mark.Eligible = &membership.Say{Value: true}
		in.View.Hosts = append(in.View.Hosts, joined)
	case "config set":
		if arg == "agent.reboot" {
			for i := range in.View.Hosts {
				in.View.Hosts[i].Facts.System.NoReboot = false
			}
		}
	case "target":
		in.Policy.Target, _ = strconv.Atoi(arg) // the command has accepted it
		in.Request = nil
		if len(in.View.Voters()) < in.Policy.Target {
			addVoter(in)
		}
	}
	return s
}

// addVoter gives the first eligible standby a vote, and a member like the first one.
func addVoter(in *membership.Inputs) {
	i := slices.IndexFunc(in.View.Hosts, func(h membership.Host) bool { return h.Mark.IsEligible() && in.View.Role(h.Name) == "standby" })
	if i < 0 {
		return
	}

	h, m := &in.View.Hosts[i], in.View.Members[0]
	h.Facts.Server = &fitness.ServerFacts{Role: "voter", Running: true, Datastore: true, Grade: fitness.Full}
	m.ID, m.Name, m.Host = "m-"+h.Name, h.Name, h.Name
	in.View.Members = append(in.View.Members, m)

	for i := range in.View.Members {
		in.View.Members[i].Opinion = slices.Sorted(slices.Values(append(slices.Clone(m.Opinion), m.ID)))
	}
}

func changeHost(in *membership.Inputs, name string, change func(*membership.Host)) {
	for i := range in.View.Hosts {
		if in.View.Hosts[i].Name == name {
			change(&in.View.Hosts[i])
		}
	}
}

func changeMember(in *membership.Inputs, host string, change func(*membership.Member)) {
	for i := range in.View.Members {
		if in.HostToRemove(in.View.Members[i]) == host {
			change(&in.View.Members[i])
		}
	}
}
