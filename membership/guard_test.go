package membership

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// TestGuardsPage compares internal/notes/conditions.md with the code. To rewrite the page:
//
//	go test ./membership -run TestGuardsPage -rewrite
func TestGuardsPage(t *testing.T) {
	var b strings.Builder
	b.WriteString(conditions)
	b.WriteString("| condition | refuses with | nothing | swap | grow | shrink | remove-dead | step-down | step-up | lead | host-down |\n|" +
		strings.Repeat(" --- |", 2+len(columns)) + "\n")
	for _, g := range slices.Concat(clusterGuards, gradeGuards, fleetGuards) {
		cells := strings.Join(each(columns, func(k ChangeKind) string { return letters(g.when.phases(k)) }), " | ")
		fmt.Fprintf(&b, "| %s | %s | %s |\n", g.condition, quoted(g.codes), cells)
	}
	b.WriteString("\n## For the host that gets the vote\n\n| condition | refuses with | when |\n| --- | --- | --- |\n")
	for _, n := range needs {
		fmt.Fprintf(&b, "| %s | %s | %s |\n", n.condition, quoted(n.codes), letters(n.when))
	}
	if page(t, "../internal/notes/conditions.md") == b.String() {
		return
	}
	if f := flag.Lookup("rewrite"); f == nil || f.Value.String() != "true" {
		t.Fatalf("internal/notes/conditions.md is not what the code says; want\n%s", &b)
	}
	if err := os.WriteFile("../internal/notes/conditions.md", []byte(b.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

// conditions is the text of the page before its tables.
const conditions = `# Conditions for a change

<!-- Written by go test ./membership -run TestGuardsPage -rewrite; change the code, not this page. -->

Each kind of change has its own conditions. A letter says when a condition is checked:

| letter | moment |
| --- | --- |
| ` + "`p`" + ` | before planning |
| ` + "`s`" + ` | before the snapshot, the new member or the restart |
| ` + "`g`" + ` | before the new member gets its vote |
| ` + "`v`" + ` | before a vote is taken away |
| ` + "`r`" + ` | before the old voter is removed |
| ` + "`a`" + ` | before planning an automatic change; if you ask for the change, you get a warning |
| ` + "`x`" + ` | each time before a voter goes down or restarts |

A capital letter exempts the voter that loses its vote or restarts. The column "nothing" is what ` + "`suffrage plan`" + ` reports while
no change is due.

## For the cluster

`

func quoted(codes []Code) string {
	var out []string
	for _, c := range codes {
		out = append(out, fmt.Sprintf("[`%s`](../../docs/reference/refusals.md#%s)", c, c))
	}
	return strings.Join(out, " ")
}

// columns are the kinds of change in the order of the page.
var columns = []ChangeKind{NoChange, Swap, Grow, Shrink, RemoveDead, StepDown, StepUp, Lead, GoDown}

// letters formats phases as a cell of the page.
func letters(p phase) (cell string) {
	for i, letter := range strings.Split("psgvrax", "") {
		if p&exempt(1<<i) != 0 {
			cell += strings.ToUpper(letter)
		} else if p&(1<<i) != 0 {
			cell += letter
		}
	}
	return cmp.Or(cell, " ")
}

func TestEveryConditionIsChecked(t *testing.T) {
	for _, g := range slices.Concat(clusterGuards, gradeGuards, fleetGuards) {
		if g.when == (when{}) {
			t.Errorf("%s: it is never checked", g.condition)
		}
	}
	for _, n := range needs {
		if n.when == 0 || n.when&^(untilStart|removing) != 0 {
			t.Errorf("%s: needs are not checked in phases %q", n.condition, letters(n.when))
		}
	}
}
