package main

import (
	"bytes"
	"os"
	"strings"
	"testing"
	"time"

	"suffrage/internal/owner/action"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

// requested are inputs in which all is well, in mode active.
func requested(t *testing.T) membership.Inputs {
	t.Helper()
	data, err := os.ReadFile("../../membership/testdata/inputs/request.inputs.json")
	if err != nil {
		t.Fatal(err)
	}
	in, err := membership.ReadInputs(data)
	if err != nil {
		t.Fatal(err)
	}
	in.Request, in.Policy.Mode, in.Policy.Maximum = nil, membership.Active, 6
	arm(&in)
	return in
}

func TestTargetDecided(t *testing.T) {
	for _, test := range []struct {
		name    string
		n       int
		change  func(*membership.Inputs)
		goes    bool
		said    string // on stderr
		answer  string // on stdout
		refused string // the error, empty where it may be asked for
	}{
		{"grow", 5, nil, true, "start etcd on h", "", ""},
		{"as many as there are", 3, nil, false, "", "", ""},
		{"even", 4, nil, false, "", "even-target", "4 voters would be refused"},
		{"below three", 2, nil, false, "", "below-minimum", "2 voters would be refused"},
		{"one", 1, nil, true, "shrink by h", "", ""},
		{"one, with two pinned", 1, func(in *membership.Inputs) {
			for i := range in.View.Hosts[:2] {
				in.View.Hosts[i].Mark.Pinned = &membership.Say{Value: true, By: "ben"}
			}
		}, false, "", "pinned", "1 voter (h1) would be refused"},
		{"no room", 5, func(in *membership.Inputs) { in.Policy.Maximum = 5 }, false, "", "controller.maximum 6", "would be refused"},
		{"dry-run", 5, func(in *membership.Inputs) { in.Policy.Mode = membership.DryRun }, false, "", "steps:",
			"to make this one change, run: suffrage target 5 --any-mode"},
		{"taken back in dry-run", 3, func(in *membership.Inputs) { in.Policy.Mode = membership.DryRun }, false, "", "", ""},
		{"it waits while paused", 5, func(in *membership.Inputs) {
			in.Policy.Paused = &membership.Say{Value: true, By: "ben"}
		}, true, "suffrage resume", "", ""},
		{"without a quorum", 5, func(in *membership.Inputs) { in.View.Error = "no quorum" }, false, "", "", "no quorum"},
		{"a swap was asked for", 5, func(in *membership.Inputs) {
			in.Request = &membership.Request{Out: "h3", In: "h4", By: "ben", At: in.Now}
		}, false, "", "", "the controller takes it up first"},
		{"another number was", 5, func(in *membership.Inputs) {
			in.Request = &membership.Request{Target: 7, By: "ben", At: in.Now}
		}, true, "start etcd on h", "", ""},
		{"an operation is open", 5, func(in *membership.Inputs) {
			in.Open = &membership.Operation{ID: "op-1", In: "h4", By: "ben", Begun: in.Now}
		}, true, "op-1 (grow by h4) is open", "", ""},
		{"back, while an operation is open", 3, func(in *membership.Inputs) {
			in.Open = &membership.Operation{ID: "op-1", In: "h4", By: "ben", Begun: in.Now}
		}, true, "op-1 (grow by h4) is open", "", ""},
	} {
		in := requested(t)
		if test.change != nil {
			test.change(&in)
		}
		c := newTargetCmd()
		c.Flags().StringP("output", "o", "text", "")
		var out, said bytes.Buffer
		c.SetOut(&out)
		c.SetErr(&said)
		p, err := planOn(c, in, &action.SetTarget{Request: membership.Request{Target: test.n, By: "anna", At: in.Now}})
		goes := p.Question+p.Phrase != ""
		if goes != test.goes || !strings.Contains(said.String(), test.said) || !strings.Contains(out.String(), test.answer) {
			t.Errorf("%s: goes %t, said %q, answered %q", test.name, goes, &said, &out)
		}
		if test.refused == "" && err != nil || test.refused != "" && (err == nil || !strings.Contains(err.Error(), "nothing was requested") || !strings.Contains(err.Error(), test.refused)) {
			t.Errorf("%s: %v; want %q", test.name, err, test.refused)
		}
	}
}

// What is shown before a dead voter is removed, and the one text that will do.
func TestRemoveDeadShows(t *testing.T) {
	in := requested(t)
	id := ""
	for i, m := range in.View.Members {
		if m.Host == "h3" {
			id = m.ID
			in.View.Members[i].Responding, in.View.Members[i].Error = false, "no connection in time"
		}
	}
	in.Previous = &membership.Previous{Refusals: []membership.RefusalSeen{{Code: membership.VoterDown, Subject: "h3", Since: in.Now.Add(-time.Hour)}}}
	q := membership.Request{Dead: "h3", By: "anna", At: in.Now}
	c := newRemoveDeadCmd()
	c.Flags().StringP("output", "o", "text", "")
	var out, said bytes.Buffer
	c.SetOut(&out)
	c.SetErr(&said)
	if _, err := planOn(c, in, &action.Operation{Request: q}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"remove dead h3, because", "member " + id, "no connection in time", "as the controllers saw it", "h1, h2 stay", "2 voters, 2 of them are a quorum", "still be lost: 0 now, 0 afterwards"} {
		if !strings.Contains(said.String(), want) {
			t.Errorf("it does not say %q: %s", want, &said)
		}
	}
	in.Request = &membership.Request{Target: 5, By: "ben", At: in.Now}
	if _, err := planOn(c, in, &action.Operation{Request: q}); err != nil || !strings.Contains(said.String(), "replaces the open request: 5 voters") {
		t.Errorf("a number of voters waits for the dead one: %v, %s", err, &said)
	}
	view.PrintAfterRemoval(&said, membership.Operation{Out: "h3", MembersAfter: []string{"a", "b"}},
		membership.Inputs{Policy: membership.Policy{Target: 3}, View: membership.View{Hosts: []membership.Host{{Name: "h3"}}}})
	if !strings.Contains(said.String(), "suffrage target 3") {
		t.Errorf("what next? %s", &said)
	}
	want := "remove h3 " + id
	for _, test := range []struct {
		flag, typed string
		code        int
	}{
		{want, "", exitOK}, {"", want, exitOK},
		{"yes", "", exitFailed}, {want + " ", "", exitFailed},
		{"", "yes", exitFailed}, {"", strings.ToUpper(want), exitFailed}, {"", "", exitFailed},
	} {
		c := newRemoveDeadCmd()
		c.SetContext(t.Context())
		c.SetErr(&said)
		c.SetIn(strings.NewReader(test.typed + "\n"))
		var err error
		if test.flag == "" {
			err = promptPhrase(c, want)
		} else if err = c.Flags().Set("confirm", test.flag); err == nil {
			err = confirmText(c, want)
		}
		if exitCode(err) != test.code {
			t.Errorf("%+v: %v", test, err)
		}
	}
}
