package life

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"suffrage/membership"
)

func atSecond(n int) time.Time { return time.Date(2026, 3, 1, 0, 0, n, 0, time.UTC) }

func TestRestraints(t *testing.T) {
	in, rs := intent{"mode": {"dry-run"}}, restraints{}
	for _, typed := range []struct {
		at        int
		line      string
		succeeded bool
	}{
		{0, "suffrage status", true},
		{100, "suffrage pause", true},
		{110, "suffrage mode active --yes", true},
		{200, "suffrage resume", false}, // it may have worked
		{300, "suffrage mode lead --yes", false},
		{400, "suffrage mode lead --yes", true},
	} {
		in.note(typed.line, typed.succeeded)
		rs.note(in.restraint(), atSecond(typed.at))
	}
	swap := membership.Operation{ID: "7", Out: "h1", In: "h4", By: membership.ByController}
	for second, want := range map[int]string{
		2: "<nil>", 50: "in mode dry-run", 111: "during a pause", 201: "<nil>", 350: "<nil>", 402: "<nil>", 5000: "in mode lead",
	} {
		swap.Begun = atSecond(second)
		if got := fmt.Sprint(rs.check(swap)); !strings.HasSuffix(got, want) {
			t.Errorf("at second %d: got %s, want %s", second, got, want)
		}
	}

	permitted := []membership.Datum{{Name: "goal_permitted"}}
	for _, tt := range []struct {
		op      membership.Operation
		allowed bool
	}{
		{membership.Operation{Out: "h1", In: "h4", By: "root@h1"}, true},
		{membership.Operation{Out: "h1", In: "h4"}, false},
		{membership.Operation{Out: "h1", In: "h4", By: membership.ByController, Figures: permitted}, false},
		{membership.Operation{Out: "h1", Dead: true, By: membership.ByController, Figures: permitted}, true},
		{membership.Operation{Out: "h1", Dead: true, By: membership.ByController}, false},
	} {
		tt.op.Begun = atSecond(50)
		if err := rs.check(tt.op); (err == nil) != tt.allowed {
			t.Errorf("%+v: got %v", tt, err)
		}
	}
}

func TestCorrectJump(t *testing.T) {
	for _, wrong := range []time.Duration{0, clockJump, -clockJump} {
		if got := correctJump(atSecond(30).Add(wrong), atSecond(0), atSecond(90)); !got.Equal(atSecond(30)) {
			t.Errorf("with a clock that is wrong by %s: got %s", wrong, got)
		}
	}
}
