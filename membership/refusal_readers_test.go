package membership_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/rules/event"
	"suffrage/internal/rules/nextstep"
	"suffrage/membership"
	"suffrage/membership/quorum"
)

var (
	// command is a command line up to the punctuation of the sentence around it.
	command     = regexp.MustCompile(`(sudo )?\b(?:suffrage [a-z]{2}|journalctl |etcdctl |kubectl )[^,;(]*`)
	placeholder = regexp.MustCompile(`\b(?:HOST|NAME|IN|OUT|STANDBY|ID|N|VALUE|FILE)\b|…`)
)

// The owner gets notifications for each situation of the scripts: in both modes, during a pause, and after the
// situation has lasted two hours. cmd/suffrage checks that all commands parse.
func TestNotificationsAdviseWhatWorks(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	seen := map[string]int{}
	membership.EachSituation(t, func(t *testing.T, where string, in membership.Inputs) {
		if in.Request != nil && in.Request.Change() != membership.Resize { // it ends with this decision
			in.Request = nil
		}
		for _, in := range variants(armed(in)) {
			f := event.Round{Inputs: in, Decision: membership.Decide(in)}.Findings()
			for _, n := range slices.Concat(f.Problems, f.News) {
				for _, text := range []string{n.Text.String(), n.Next.String()} {
					if err := follow(in, text, seen); err != nil {
						t.Errorf("%s, mode %s: %s: %v", where, in.Policy.Mode, text, err)
					}
				}
			}
		}
	})
	for _, verb := range []string{"swap", "remove-dead", "target", "regrade", "resume", "db", "cluster"} {
		if seen[verb] == 0 {
			t.Errorf("no notification advised suffrage %s", verb)
		}
	}
}

func TestSafeMemoryNotifiesNobody(t *testing.T) {
	in := membership.SmallVotersAndALaptop(t)
	if f := (event.Round{Inputs: in, Decision: membership.Decide(in)}).Findings(); len(f.Problems)+len(f.News) > 0 {
		t.Errorf("the owner hears of %+v", f)
	}
}

// armed adds what scripts in dry-run leave out, and what every fleet from `suffrage init` has.
func armed(in membership.Inputs) membership.Inputs {
	in.Policy.Maximum = max(in.Policy.Maximum, in.Policy.Target+1, 4)
	in.View.Hosts = slices.Clone(in.View.Hosts)
	for i, h := range in.View.Hosts {
		if h.Reachable && h.Facts.Server == nil && h.Facts.ServerError == "" {
			in.View.Hosts[i].Facts.Server = &fitness.ServerFacts{Role: "standby", Fenced: true}
			if in.View.Role(h.Name) != "standby" {
				in.View.Hosts[i].Facts.Server = &fitness.ServerFacts{Role: "voter", Running: true, Datastore: true}
			}
		}
	}
	return in
}

func variants(in membership.Inputs) []membership.Inputs {
	d := membership.Decide(in)
	if len(d.Refusals)+len(d.Warnings) == 0 && len(quorum.ServiceOf(in).Silent) == 0 { // no advice depends on the mode
		return []membership.Inputs{in}
	}
	in.Previous = d.Remember()
	for i := range in.Previous.Refusals {
		in.Previous.Refusals[i].Since = in.Now.Add(-2 * time.Hour)
	}
	dry, active, paused := in, in, in
	dry.Policy.Mode, active.Policy.Mode = membership.DryRun, membership.Active
	paused.Policy.Paused = &membership.Say{Value: true, By: "ben"}
	return []membership.Inputs{dry, active, paused}
}

// follow types the commands of a text, one after the other.
func follow(in membership.Inputs, text string, seen map[string]int) error {
	if strings.Contains(text, "'s etcd, then: ") || strings.Contains(text, "disable --now k3s; then: ") {
		in.View.Members = slices.Clone(in.View.Members)
		for i, m := range in.View.Members {
			in.View.Members[i].Responding = m.Responding && !strings.Contains(text, "remove-dead "+in.HostToRemove(m))
		}
	}
	for _, line := range command.FindAllString(text, -1) {
		words := strings.Fields(line)
		switch {
		case placeholder.MatchString(line):
			return fmt.Errorf("%q is not complete", line)
		case words[0] == "kubectl": // it reads the owner's kubeconfig
			continue
		case words[0] != "sudo":
			return fmt.Errorf("%q lacks sudo", line)
		case words[1] != "suffrage":
			continue
		}
		seen[words[2]]++
		if err := run(&in, words[2:]); err != nil {
			return fmt.Errorf("%q: %w", line, err)
		}
	}
	return nil
}

// run changes the inputs as a command would, or says why the command fails.
func run(in *membership.Inputs, args []string) error {
	q := membership.Request{By: "anna", At: in.Now, Permitted: slices.Contains(args, "--"+nextstep.AnyMode)}
	switch strings.Join(args[:min(2, len(args))], " ") {
	case "resume":
		in.Policy.Paused = nil
	case "operations stop":
		in.Open = nil
	case "host unpin":
		in.View.Hosts = slices.Clone(in.View.Hosts)
		in.View.Hosts[slices.IndexFunc(in.View.Hosts, func(h membership.Host) bool { return h.Name == args[2] })].Mark.Pinned = nil
	}
	switch args[0] {
	case "swap":
		q.Out, q.In = args[1], args[2]
	case "regrade":
		q.Regrade, q.To = args[1], fitness.Grade(args[2])
	case "target":
		q.Target, _ = strconv.Atoi(args[1]) // Validate refuses 0
		in.Policy.Target, in.Request = q.Target, nil
	case "remove-dead":
		for _, m := range in.View.Members {
			if in.HostToRemove(m) == args[1] {
				q.Dead, q.Member = args[1], m.ID
			}
		}
	default:
		return nil
	}
	return checkRequest(*in, q)
}

// checkRequest fails if the mode forbids the request, or if the controller rejects it. A request may still meet another
// problem of the situation, which has a notification of its own.
func checkRequest(in membership.Inputs, q membership.Request) error {
	if err := q.Validate(); err != nil {
		return err
	}
	if in.Open != nil && q.Change() != membership.Resize {
		return fmt.Errorf("operation %s is open", in.Open.ID)
	}
	in.Open, in.Request = nil, &q
	if !in.MayAct() {
		return fmt.Errorf("the mode is %s", in.Policy.Mode)
	}
	for _, r := range membership.Decide(in).Refusals {
		aboutOutgoing := q.Out != "" && r.Subject == q.Out
		if r.Kind == membership.Reject || r.Code == membership.Paused || aboutOutgoing {
			return fmt.Errorf("it is refused: %s", r)
		}
	}
	return nil
}

// A command that this package rendered for its own host would be stored and sent in that form.
func TestDecisionsAreTheSameForEveryReader(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	membership.EachSituation(t, func(t *testing.T, where string, in membership.Inputs) {
		advice.SetReader(&advice.Docker{})
		defer advice.SetReader(nil)
		d := membership.Decide(in)
		sent, err := json.Marshal([]any{d, quorum.ServiceOf(in)})
		if err != nil || strings.Contains(string(sent), "docker compose") {
			t.Errorf("%s: %s: %v", where, sent, err)
		}
		for _, r := range d.Refusals {
			if command.MatchString(r.Next) && !r.NextStep().Has() {
				t.Errorf("%s: %s has its command only as text: %s", where, r.Code, r.Next)
			}
		}
	})
}

func TestStoredReasonsKeepTheirCommands(t *testing.T) {
	for reason, want := range map[string]int{
		"read K3s's log on h4: journalctl -u 'k3s*'":                                     1,
		"if h1 is distant: suffrage host pin h1, or suffrage host witness h1; h4 is fit": 2,
		"give other hosts a vote: suffrage target 3":                                     1,
		"a pod logged: suffrage target 1, or suffrage host up --gone":                    0,
		"anna wrote: suffrage leave":                                                     0,
	} {
		if got := membership.StoredAdvice(reason); got.Plain() != reason || len(got.Commands()) != want {
			t.Errorf("%q became %q, with the commands %v", reason, got, got.Commands())
		}
	}
}
