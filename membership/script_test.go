package membership

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
)

// TestDecide runs the scripts in testdata/decide. To rewrite their answers:
//
//	go test ./membership -run TestDecide -rewrite
//
// Read the difference before you commit it. The commands of a script:
//
//	decide voters=3 standbys=2     a healthy fleet in which h1 to h3 vote, then one
//	                               change per line (fleet_test.go, apply)
//	again after=30s                the previous fleet and decision, this much later,
//	                               then changes
//
// The words steps, verdicts, figures, cordon and way (the destination) print these too. The word qualify prints which hosts
// qualify instead. off=HOST prints whether that host may go down, up=HOST whether it is back, and
// to=VERSION whether the fleet can go to that version.
// RUNS are samples, three seconds apart. The last one is taken now: "297x20ms 3xlost".
func TestDecide(t *testing.T) {
	export := situationWriter(t)
	datadriven.Walk(t, "testdata/decide", func(t *testing.T, path string) {
		var s scriptState
		datadriven.RunTest(t, path, func(t *testing.T, c *datadriven.TestData) string {
			f, d := s.run(t, c)
			export(t, c, f)
			if c.HasArg("qualify") {
				return qualifying(f.inputs())
			}
			if c.HasArg("off") {
				var host string
				c.ScanArgs(t, "off", &host)
				return mayGoDown(f.inputs(), host)
			}
			if c.HasArg("up") {
				var host string
				c.ScanArgs(t, "up", &host)
				return refusalsOr(Returning(f.inputs(), host), "it is back\n")
			}
			if c.HasArg("to") {
				var version string
				c.ScanArgs(t, "to", &version)
				to, err := ParseUpgrade(version)
				if err != nil {
					return err.Error() + "\n"
				}
				return refusalsOr(CanUpgrade(f.inputs(), to), "the fleet can go to "+to.String()+"\n")
			}
			if f.in.Open != nil {
				return showStep(d) + showCordon(f.inputs(), d, c)
			}
			return show(d, c)
		})
	})
}

var situationsFile = flag.String("situations", "", "TestDecide writes the inputs of all scripts to this file")

// situationWriter returns a function that adds a line of JSON to the file of -situations, if there is one.
// TestPrintedCommandsWork in cmd/suffrage reads it, because no other package can import the fleet of the scripts.
func situationWriter(t *testing.T) func(*testing.T, *datadriven.TestData, *fleet) {
	if *situationsFile == "" {
		return func(*testing.T, *datadriven.TestData, *fleet) {}
	}

	file, err := os.Create(*situationsFile)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := file.Close(); err != nil {
			t.Error(err)
		}
	})

	return func(t *testing.T, c *datadriven.TestData, f *fleet) {
		situation := struct {
			Where, Off, Up, To string
			Inputs             Inputs
		}{Where: c.Pos, Inputs: f.inputs()}
		c.MaybeScanArgs(t, "off", &situation.Off)
		c.MaybeScanArgs(t, "up", &situation.Up)
		c.MaybeScanArgs(t, "to", &situation.To)

		if err := json.NewEncoder(file).Encode(situation); err != nil {
			t.Fatal(err)
		}
	}
}

// scriptState is the state between two commands of a script.
type scriptState struct {
	fleet    *fleet
	decision Decision
}

// run applies one command, and decides.
func (s *scriptState) run(t *testing.T, c *datadriven.TestData) (*fleet, Decision) {
	switch c.Cmd {
	case "decide":
		voters, standbys := 3, 2
		c.MaybeScanArgs(t, "voters", &voters)
		c.MaybeScanArgs(t, "standbys", &standbys)
		s.fleet = newFleet(voters, standbys)
	case "again":
		var after string
		c.ScanArgs(t, "after", &after)
		later, err := time.ParseDuration(after)
		if err != nil {
			t.Fatal(err)
		}
		s.fleet.in.Now, s.fleet.in.Previous = s.fleet.in.Now.Add(later), s.decision.Remember()
		s.fleet.in.View.At = s.fleet.in.Now
	default:
		c.Fatalf(t, "no such command: %s", c.Cmd)
	}
	for line := range strings.Lines(c.Input) {
		if err := s.fleet.apply(line); err != nil {
			c.Fatalf(t, "%v", err)
		}
	}
	s.decision = Decide(s.fleet.inputs())
	return s.fleet, s.decision
}

// EachSituation calls visit with the inputs of each command of all scripts. It is for tests outside this package.
func EachSituation(t *testing.T, visit func(t *testing.T, where string, in Inputs)) {
	datadriven.Walk(t, "testdata/decide", func(t *testing.T, path string) {
		var s scriptState
		datadriven.RunTest(t, path, func(t *testing.T, c *datadriven.TestData) string {
			f, _ := s.run(t, c)
			visit(t, c.Pos, f.inputs())
			return c.Expected
		})
	})
}

// show prints the decision. It leaves out the steps of a plan, which are nearly always the
// same, unless the script asks for them.
func show(d Decision, c *datadriven.TestData) string {
	shown := d
	if d.Plan != nil && !c.HasArg("steps") {
		plan := *d.Plan
		plan.Steps = nil
		shown.Plan = &plan
	}
	if !c.HasArg("way") {
		shown.Destination, shown.WithBest = nil, nil
	}
	var b strings.Builder
	b.WriteString(shown.String())
	if c.HasArg("ranked") && d.Plan != nil {
		for _, r := range d.Plan.Ranked {
			b.WriteString("ranked " + r + "\n")
		}
	}
	if c.HasArg("figures") {
		for _, r := range d.Refusals {
			for _, f := range r.Figures {
				b.WriteString(string(r.Code) + " " + f.Name + " " + f.Peer + " " +
					f.Value.Text(f.Unit) + " limit " + f.Limit.Text(f.Unit) + "\n")
			}
		}
	}
	if c.HasArg("verdicts") {
		for _, v := range d.Verdicts {
			b.WriteString(v.Host + " " + v.String() + "\n")
		}
	}
	return b.String()
}

// showCordon prints the cordon that a drain sets, or that the end of the operation lifts.
func showCordon(in Inputs, d Decision, c *datadriven.TestData) string {
	switch {
	case !c.HasArg("cordon") || d.Step == nil:
		return ""
	case d.Step.Verb == Drain:
		return "  cordons with the mark " + d.Operation.Cordon() + "\n"
	}
	if host, mark := in.CordonToLift(*d.Operation, d.Step.Outcome); host != "" {
		return "  lifts the cordon " + mark + " of " + host + "\n"
	}
	return "  lifts no cordon\n"
}

// qualifying prints a line for each host, and one for the next step.
func qualifying(in Inputs) string {
	var b strings.Builder
	for _, q := range Qualify(in) {
		fmt.Fprintf(&b, "%s %s %s %s %t\n", q.Host, q.Role, q.Mark, q.Status, q.Qualifies)
		if q.Refusal != nil {
			fmt.Fprintf(&b, "  %s\n  → %s\n", q.Refusal, q.Refusal.Next)
		}
	}
	return b.String()
}

func mayGoDown(in Inputs, host string) string {
	text := "it may go down\n"
	if m := LeadAway(in, host, "anna"); m != nil {
		text += m.String() + "\n"
	}
	return refusalsOr(CanGoDown(in, host, "anna"), text)
}

func refusalsOr(held []Refusal, none string) string {
	if len(held) == 0 {
		return none
	}
	text := ""
	for _, r := range held {
		text += fmt.Sprintf("%s %s\n  → %s\n", r.Kind, r, r.Next)
	}
	return text
}

// showStep prints the next act of an open operation, or what delays it.
func showStep(d Decision) string {
	if d.Step == nil {
		d.Destination = nil
		return d.String()
	}
	text := string(d.Kind) + " (" + d.Step.Step + "): " + d.Step.String() + "\n"
	if d.Step.Outcome != "" {
		text += "  " + string(d.Step.Outcome) + "\n"
	}
	if t := d.Operation.TurnedBack; t != "" {
		text += "  turned back: " + t + "\n"
	}
	for _, r := range d.Refusals {
		text += fmt.Sprintf("%s %s\n  → %s\n", r.Kind, r, r.Next)
	}
	return text
}
