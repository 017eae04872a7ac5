package life

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	const text = `# a comment
drawn

fleet endpoint standbys=2   mode=active # another
swap  leader standby2 ;at report 3:  ctrl-c
replace-ca; at report 1: power-cut h2
lead voter1 ;refused:  paused  by
defrag; at report 1: pause; refused: a; b
restart hosts
`
	const want = `drawn
fleet endpoint voters=3 standbys=2 spares=0 mode=active
swap leader standby2; at report 3: ctrl-c
replace-ca; at report 1: power-cut h2
lead voter1; refused: paused by
defrag; at report 1: pause; refused: a; b
restart hosts
`
	if p, err := Parse("a.life", text); err != nil || p.String() != want {
		t.Errorf("got %v and\n%s", err, p)
	}
}

func TestParseErrors(t *testing.T) {
	const fleet = "fleet etcd\n"
	for _, tt := range []struct{ text, want string }{
		{"# nothing\n", "a.life: the plan is empty"},
		{"\nswap voter1 standby1", "a.life:2: a plan begins with"},
		{"fleet", "a.life:1: a plan begins with"},
		{"fleet k0s", `a.life:1: there is no set-up "k0s": choose etcd`},
		{"fleet etcd hosts=3", "a.life:1: hosts=3: the keys are"},
		{"fleet etcd spares=-1", "a.life:1: spares=-1: give a number"},
		{"fleet etcd mode=on", "a.life:1: mode=on: choose dry-run"},
		{"fleet etcd voters=4", "a.life:1: a fleet has 3 or 5 voters"},
		{"fleet etcd voters=5 spares=2", "a.life:1: a fleet has 3 or 5 voters, and at most 6 hosts"},
		{fleet + "pause\nswop", `a.life:3: there is no step "swop": choose mode, pause`},
		{fleet + "; at report 1: ctrl-c", "a.life:2: a line begins with a step"},
		{fleet + "swap voter1", "a.life:2: write: swap VOTER STANDBY"},
		{fleet + "lead voter7", `a.life:2: "voter7" is no host`},
		{fleet + "restart all", `a.life:2: "all" does not fit: write: restart services|hosts`},
		{fleet + "defrag; ctrl-c", "a.life:2: after the semicolon write"},
		{fleet + "defrag; at report 0: ctrl-c", "a.life:2: after the semicolon write"},
		{fleet + "defrag; at report 1: ctrl-d", `a.life:2: there is no step "ctrl-d"`},
		{fleet + "defrag; at report 1: restore", "a.life:2: restore cannot run beside another step"},
		{fleet + "blackout; at report 1: ctrl-c", "a.life:2: blackout has no command that reports"},
		{fleet + "defrag; refused", `a.life:2: after "refused:" write words`},
		{fleet + "blackout; refused: paused", "a.life:2: blackout has no command that can be refused"},
		{fleet + "swop; refused: paused", `a.life:2: there is no step "swop"`},
		{fleet + "drawn", `a.life:2: there is no step "drawn"`},
		{fleet + strings.Repeat("pause\n", maxSteps+1), "a.life:1002: a plan has at most 1000 steps"},
	} {
		if _, err := Parse("a.life", tt.text); err == nil || !strings.HasPrefix(err.Error(), tt.want) {
			t.Errorf("%.60q: got %v, want %s", tt.text, err, tt.want)
		}
	}
}

func TestKeptPlansParse(t *testing.T) {
	files, _ := filepath.Glob("plans/*.life")
	if len(files) == 0 {
		t.Fatal("there are no kept plans")
	}
	inFolders, _ := filepath.Glob("plans/*/*.life")
	for _, file := range append(files, inFolders...) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if p, err := Parse(file, string(text)); err != nil {
			t.Error(err)
		} else if p.Drawn {
			t.Errorf("%s: a kept plan carries out every step: delete the line %q", file, drawnLine)
		}
	}
}
