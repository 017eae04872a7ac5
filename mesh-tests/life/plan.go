package life

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Plan is one life: a fleet, and the steps that it goes through.
type Plan struct {
	// Drawn allows steps to be skipped or refused. Any other plan has to be carried out as it is written.
	Drawn bool
	Fleet Fleet
	Steps []Step
}

// Fleet is how a life begins. Its hosts are h1, h2, and so on: the voters, then the standbys, then the spares, which
// have only the package.
type Fleet struct {
	Setup                    string
	Voters, Standbys, Spares int
	// Small is how many hosts have 4 GB, counted from the last one.
	Small int
	Mode  string
}

// Action is a kind of step with its arguments. A host is named by its role at that moment, so that a plan still
// makes sense when lines are deleted.
type Action struct {
	Kind string
	Args []string
}

// Step is one line of a plan.
type Step struct {
	Action
	// At is the report of the step's command at which Then happens. A report is output that follows a silence.
	// Zero lets the command run to its end.
	At int
	// Then is an interruption, or another step.
	Then Action
	// Refusal has words of the refusal that the step's command has to end with. Without it the command has to succeed.
	Refusal string
}

// drawnLine comes before the fleet in a plan that was drawn.
const drawnLine = "drawn"

// The interruptions of a command.
const (
	ctrlC      = "ctrl-c"
	hangUp     = "hang-up"
	powerFails = "power-fails"
)

var (
	interruptions = []string{ctrlC, hangUp, powerFails}
	modes         = []string{"dry-run", "lead", "active"}
	rolePattern   = regexp.MustCompile(`^(?:(voter|standby|spare|h)([1-6])|leader|ca|controller)$`)
	thenPattern   = regexp.MustCompile(`^at report ([1-9][0-9]?): *(\S.*)$`)
	refusalPart   = regexp.MustCompile(`; *refused\b:?(.*)$`)
)

const maxHosts, maxSteps = 6, 1000

func (f Fleet) hosts() int { return f.Voters + f.Standbys + f.Spares }

func (f Fleet) String() string {
	small := when(f.Small > 0, fmt.Sprint(" small=", f.Small))
	return fmt.Sprintf("fleet %s voters=%d standbys=%d spares=%d%s mode=%s", f.Setup, f.Voters, f.Standbys, f.Spares, small, f.Mode)
}

func (a Action) String() string { return strings.Join(append([]string{a.Kind}, a.Args...), " ") }

func (s Step) String() string {
	return s.Action.String() + when(s.At > 0, fmt.Sprintf("; at report %d: %s", s.At, s.Then)) + when(s.Refusal != "", "; refused: "+s.Refusal)
}

// String returns the text that Parse reads.
func (p Plan) String() string {
	var text strings.Builder
	if p.Drawn {
		fmt.Fprintln(&text, drawnLine)
	}
	fmt.Fprintln(&text, p.Fleet)
	for _, s := range p.Steps {
		fmt.Fprintln(&text, s)
	}
	return text.String()
}

// Parse reads a plan. An error names the file and the line.
func Parse(file, text string) (p Plan, err error) {
	for i, line := range strings.Split(text, "\n") {
		line, _, _ = strings.Cut(line, "#")
		switch line = strings.TrimSpace(line); {
		case line == "":
		case line == drawnLine && p.Fleet.Setup == "":
			p.Drawn = true
		case p.Fleet.Setup == "":
			p.Fleet, err = parseFleet(strings.Fields(line))
		case len(p.Steps) == maxSteps:
			err = fmt.Errorf("a plan has at most %d steps", maxSteps)
		default:
			var s Step
			s, err = parseStep(line)
			p.Steps = append(p.Steps, s)
		}
		if err != nil {
			return Plan{}, fmt.Errorf("%s:%d: %w", file, i+1, err)
		}
	}
	if p.Fleet.Setup == "" {
		return Plan{}, fmt.Errorf("%s: the plan is empty: begin it with a line such as %q", file, exampleFleet)
	}
	return p, nil
}

const exampleFleet = "fleet etcd voters=3 standbys=1"

func parseFleet(words []string) (Fleet, error) {
	if words[0] != "fleet" || len(words) < 2 {
		return Fleet{}, fmt.Errorf("a plan begins with a line such as %q", exampleFleet)
	}
	f := Fleet{Setup: words[1], Voters: 3, Mode: "dry-run"}
	if findSetup(f.Setup) == nil {
		return f, fmt.Errorf("there is no set-up %q: choose %s", f.Setup, strings.Join(setupNames(), ", "))
	}
	counts := map[string]*int{"voters": &f.Voters, "standbys": &f.Standbys, "spares": &f.Spares, "small": &f.Small}
	for _, word := range words[2:] {
		key, value, _ := strings.Cut(word, "=")
		n, err := strconv.Atoi(value)
		switch {
		case key == "mode" && slices.Contains(modes, value):
			f.Mode = value
		case key == "mode":
			return f, fmt.Errorf("%s: choose %s", word, strings.Join(modes, ", "))
		case counts[key] == nil:
			return f, fmt.Errorf("%s: the keys are voters, standbys, spares, small and mode", word)
		case err != nil || n < 0 || n > maxHosts:
			return f, fmt.Errorf("%s: give a number from 0 to %d", word, maxHosts)
		default:
			*counts[key] = n
		}
	}
	if f.Voters != 3 && f.Voters != 5 || f.hosts() > maxHosts {
		return f, fmt.Errorf("a fleet has 3 or 5 voters, and at most %d hosts", maxHosts)
	}
	return f, nil
}

func parseStep(line string) (Step, error) {
	refusal := refusalPart.FindStringSubmatch(line)
	if refusal == nil {
		return parseDisturbedStep(line)
	}
	s, err := parseDisturbedStep(strings.TrimSuffix(line, refusal[0]))
	switch s.Refusal = oneLine(refusal[1]); {
	case err != nil:
	case s.Refusal == "":
		err = errors.New(`after "refused:" write words that the refusal has, such as its code`)
	case findKind(s.Kind).commands == "":
		err = fmt.Errorf("%s has no command that can be refused: delete the rest of the line", s.Kind)
	}
	return s, err
}

func parseDisturbedStep(line string) (s Step, err error) {
	first, rest, disturbed := strings.Cut(line, ";")
	if s.Action, err = parseAction(first); err != nil || !disturbed {
		return s, err
	}
	then := thenPattern.FindStringSubmatch(strings.TrimSpace(rest))
	if then == nil {
		return s, fmt.Errorf("after the semicolon write \"at report N: \", and then %s or a step", strings.Join(interruptions, ", "))
	}
	if findKind(s.Kind).reports == 0 {
		return s, fmt.Errorf("%s has no command that reports: delete the rest of the line", s.Kind)
	}
	s.At, _ = strconv.Atoi(then[1])
	if slices.Contains(interruptions, then[2]) {
		s.Then.Kind = then[2]
		return s, nil
	}
	if s.Then, err = parseAction(then[2]); err == nil && !findKind(s.Then.Kind).is(beside) {
		err = fmt.Errorf("%s cannot run beside another step: give it a line of its own", s.Then.Kind)
	}
	return s, err
}

func parseAction(text string) (Action, error) {
	words := strings.Fields(text)
	if len(words) == 0 {
		return Action{}, fmt.Errorf("a line begins with a step: choose %s", strings.Join(kindNames(), ", "))
	}
	a, k := Action{words[0], words[1:]}, findKind(words[0])
	if k == nil {
		return a, fmt.Errorf("there is no step %q: choose %s", a.Kind, strings.Join(kindNames(), ", "))
	}
	slots := k.slots()
	if len(a.Args) != len(slots) {
		return a, fmt.Errorf("write: %s", k.usage)
	}
	for i, slot := range slots {
		switch arg := a.Args[i]; {
		case isHostSlot(slot) && !rolePattern.MatchString(arg):
			return a, fmt.Errorf("%q is no host: write voter1, standby1, spare1, leader, ca, controller or h1", arg)
		case !isHostSlot(slot) && !slices.Contains(strings.Split(slot, "|"), arg):
			return a, fmt.Errorf("%q does not fit: write: %s", arg, k.usage)
		}
	}
	return a, nil
}
