package host

import (
	"context"
	"strings"
	"testing"
	"time"

	"suffrage/membership"
)

// After an order to start, the facts have K3s's error. A standby has none.
func TestK3sJoinError(t *testing.T) {
	m := newK3s(t)
	m.config("10.yaml", "token: hunter2\n")
	s, reads := m.server(), 0
	s.options.K3s.Log = func(context.Context, time.Time) (string, error) {
		reads++
		return `level=fatal msg="starting kubernetes: ` + strings.Repeat("preparing server: ", 20) + `hunter2 is not authorized"`, nil
	}
	if f := factsOf(t, s); f.JoinError != "" {
		t.Errorf("before the order: %q", f.JoinError)
	}
	give(t, s, m.as(order(membership.StartMember, 1, "op", "")))
	for range 2 {
		got := factsOf(t, s).JoinError
		if !strings.HasPrefix(got, "starting kubernetes") || !strings.HasSuffix(got, "[secret] is not authorized") || len(got) > 240 ||
			reads != 1 {
			t.Errorf("after %d reads: %q", reads, got)
		}
	}
	give(t, s, order(membership.Retire, 1, "op", ""))
	if f := factsOf(t, s); f.JoinError != "" {
		t.Errorf("after the undo: %q", f.JoinError)
	}
}
