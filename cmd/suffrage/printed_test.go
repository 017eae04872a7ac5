package main

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"suffrage/membership"
)

// TestPrintedCommandsWork types what the screens advise. It runs the real commands against a model fleet, in each mode and
// for each distribution, and reads their output as the owner would. No advised command may be refused.
//
// The situations are those of membership/testdata/decide. With -short it leaves out a situation that brings no new advice,
// and varies only those whose advice can be refused.
func TestPrintedCommandsWork(t *testing.T) {
	model, reach := newModelFleet(t), newAdviceReach(t)

	for _, s := range slices.Concat(chooseSituations(loadSituations(t)), moreSituations()) {
		for _, variant := range s.variants() {
			model.followScreens(variant, reach)
		}
	}

	for _, missed := range reach.missed() {
		t.Errorf("no screen has shown %s: add a script to membership/testdata/decide", missed)
	}
}

// followScreens follows each advice that a situation's screens have.
func (m *modelFleet) followScreens(s situation, reach *adviceReach) {
	tried := map[string]bool{} // several screens print the same advice
	for _, screen := range m.screens(s) {
		reach.read(screen.text)

		for _, way := range findWays(screen.text) {
			if tried[way.String()] {
				continue
			}
			tried[way.String()] = true

			if err := m.follow(screen, way, reach); err != nil {
				m.t.Errorf("%s: suffrage %s advises %q, but %v", s, screen.command, way, err)
			}
		}
	}
}

// printedStep is one command on a screen.
type printedStep struct {
	// before are the words that lead to the command, such as "if it is gone for good: ".
	before string
	// args are the command without the program's name.
	args []string
}

// printedWay are commands that the owner types one after the other.
type printedWay []printedStep

func (w printedWay) String() (text string) {
	for _, step := range w {
		text += step.before + "suffrage " + strings.Join(step.args, " ")
	}
	return text
}

// host returns the first host that the way's last command names, or "".
func (w printedWay) host() string {
	args := w[len(w)-1].args
	if i := slices.IndexFunc(args, hostName.MatchString); i >= 0 {
		return args[i]
	}
	return ""
}

var (
	// A command ends with its clause or its line. A command that a screen breaks cannot be pasted, and fails here too.
	printedCommand = regexp.MustCompile(`(?m)(?:^|[ '])suffrage ([a-z]{2}.*?)(?:$|[,;:.]\s|[,;:.]$|' | \(| (?:and|or|on|shows|says|prints) )`)
	// adviceStart is the last arrow or blank line in a text.
	adviceStart = regexp.MustCompile(`(?s)^.*(→|\n\n)`)
	// laterStep is the arrow of a step that belongs to the one above it.
	laterStep = regexp.MustCompile(`\s*→ then`)
	// followsOn are the words with which a command builds on the previous one.
	followsOn = regexp.MustCompile(`^[,;] then\b`)
)

// findWays returns the commands of Suffrage on a screen.
func findWays(screen string) (ways []printedWay) {
	screen = laterStep.ReplaceAllString(screen, "; then")
	for {
		at := printedCommand.FindStringSubmatchIndex(screen)
		if at == nil {
			return ways
		}

		before := adviceStart.ReplaceAllString(screen[:at[2]-len("suffrage ")], "")
		step := printedStep{before: strings.Join(strings.Fields(before), " ") + " ", args: words(screen[at[2]:at[3]])}
		screen = screen[at[3]:]

		if strings.HasSuffix(step.before, "-n ") { // it is a namespace of kubectl
			continue
		}
		if last := len(ways) - 1; last >= 0 && followsOn.MatchString(step.before) {
			ways[last] = append(ways[last], step)
		} else {
			ways = append(ways, printedWay{step})
		}
	}
}

func TestFindWays(t *testing.T) {
	const screen = `h3 is slow (see suffrage-agent). It runs suffrage v1.
  → if it is gone: sudo suffrage host unpin h3, then:
    suffrage remove-dead h3 --any-mode; or: kubectl -n suffrage get lease

Later suffrage status shows more. Details: suffrage plan (docs/a.md)
`
	want := []string{"if it is gone: sudo suffrage host unpin h3, then: suffrage remove-dead h3 --any-mode",
		"Later suffrage status", "shows more. Details: suffrage plan"}

	if got := findWays(screen); !slices.EqualFunc(got, want, func(w printedWay, want string) bool { return w.String() == want }) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// follow types the commands of a way. Each meets the state that the words before it name, and that the earlier ones leave.
func (m *modelFleet) follow(from screen, way printedWay, reach *adviceReach) error {
	s := from.state
	for _, step := range way {
		c, err := m.parse(step.args, s.Inputs.View)
		if err != nil {
			return err
		}
		if err := checkModeAdvice(from, c); err != nil {
			return err
		}

		s = s.when(step.before, way.host())
		output, err := m.prepare(s, c, step.args)
		reach.read(output)
		if err != nil {
			return fmt.Errorf("suffrage %s is refused: %w\n%s", strings.Join(step.args, " "), err, output)
		}
		s = s.after(c)
	}
	return nil
}

var (
	hostName = regexp.MustCompile(`^h\d+$`)
	// Suffrage can fill these in, unlike a FILE or a NAME.
	openChoices = []string{"HOST", "IN", "OUT", "STANDBY", "ID", "N"}
)

// parse returns the command of the real tree, with its flags and arguments parsed.
func (m *modelFleet) parse(args []string, v membership.View) (*cobra.Command, error) {
	line := strings.Join(args, " ")
	if m.parsed[line] == nil {
		c, rest, err := newRoot().Find(args)
		if err != nil {
			return nil, err
		}
		if err := c.ParseFlags(rest); err != nil {
			return nil, err
		}
		m.parsed[line] = c
	}

	c := m.parsed[line]
	for _, arg := range c.Flags().Args() {
		if slices.Contains(openChoices, arg) {
			return nil, fmt.Errorf("the owner has to fill in %s", arg)
		}
		isUnlistedServer := subcommand(c) == "remove-dead" && slices.ContainsFunc(v.Members, func(m membership.Member) bool {
			return m.Name != arg && membership.NodeOfMember(m.Name) == arg
		})
		if _, listed := v.HostNamed(arg); hostName.MatchString(arg) && !listed && !isUnlistedServer {
			return nil, fmt.Errorf("%s is not in the host list", arg)
		}
	}
	return c, errors.Join(c.ValidateArgs(c.Flags().Args()), c.ValidateRequiredFlags(), c.ValidateFlagGroups())
}

// subcommand returns the words of a command without its arguments, such as "host pin".
func subcommand(c *cobra.Command) string { return strings.TrimPrefix(c.CommandPath(), "suffrage ") }

// checkModeAdvice fails if a screen advises a riskier mode to get something else done. It may offer a mode for that mode's
// own work: what the controller has chosen or begun by itself.
func checkModeAdvice(from screen, c *cobra.Command) error {
	in, wanted := from.state.Inputs, c.Flags().Arg(0)
	isRiskier := slices.Index(membership.Modes, wanted) > slices.Index(membership.Modes, in.Policy.Mode)
	if subcommand(c) != "mode" || !isRiskier || from.command == "mode "+wanted {
		return nil
	}

	d := membership.Decide(in)
	ownWork := d.Leadership != nil && d.Leadership.Move != nil
	if wanted == membership.Active {
		ownWork = in.Request == nil && (d.Plan != nil || in.Open != nil && !in.MayAct())
	}
	if !ownWork || from.isChange && from.command != "operations undo" { // an operation that cannot be undone has to finish
		return fmt.Errorf("that is a riskier mode than %s, for something else", in.Policy.Mode)
	}
	return nil
}

// prepare makes all checks of a parsed command, and returns what it prints.
func (m *modelFleet) prepare(s situation, c *cobra.Command, args []string) (output string, err error) {
	in, arg := s.Inputs, c.Flags().Arg(0)
	host, _ := in.View.HostNamed(arg)

	switch name := subcommand(c); {
	case slices.Contains(onlyParsed, name):
		return "", nil
	case name == "operations stop" && !in.MayAct() && !wantsAnyMode(c):
		return "", errors.New("it waits for mode active")
	case slices.Contains(runInModel, name):
		return m.run(s, args)

	// These have no Prepare, and their change follows at once. So the test calls their guards.
	case name == "lead":
		_, refusals := membership.LeadTo(in, arg, "anna")
		return refusalOutput(in, refusals)
	case name == "host reboot" && host.Facts.System.NoReboot:
		return "", errors.New("agent.reboot is not true")
	case name == "host down" || name == "host reboot":
		return refusalOutput(in, membership.CanGoDown(in, arg, c.Flag("by").Value.String()))
	case name == "cluster accept" && arg != in.View.ClusterID:
		return "", fmt.Errorf("the running cluster is %s", in.View.ClusterID)
	case name == "cluster accept":
		return "", nil
	}
	return "", fmt.Errorf("this test does not know %s: add it to runInModel or onlyParsed", subcommand(c))
}

// runInModel are the commands that the model fleet runs. Those that need a confirmation end before their change.
var runInModel = []string{
	"swap", "regrade", "remove-dead", "target", "mode", "pause", "resume", "operations stop", "operations undo",
	"rollout restart", "rollout reboot", "db defrag",
	"host eligible", "host ineligible", "host pin", "host unpin", "host witness", "host unwitness", "clear-quarantine",
}

// onlyParsed are the commands whose checks the fleet's state does not decide.
var onlyParsed = []string{
	// They change nothing.
	"status", "plan", "explain", "qualify", "versions", "history", "host list", "config show", "db status", "snapshot list",
	"operations list", "operations show", "rollout status", "standby check",
	// They only end something, and wait if they have to.
	"host up", "operations withdraw", "cluster cancel-downgrade",
	// They look at the real database, or at the host on which root types them. Their own tests and the labs run them.
	"db repair", "snapshot save", "config set", "config unset", "host invite", "authority replace", "cluster reset", "cluster readdress",
	"init", "host replace",
}
