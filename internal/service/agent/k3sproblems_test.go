package agent

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/poll/polltest"
)

func TestReportHasTheProblemsOfK3s(t *testing.T) {
	crash := fitness.K3sProblem{Code: "k3s-crashing", FailsStart: true, Text: "it crashes", Next: "read its log"}
	token := fitness.K3sProblem{Code: "token-ignored", Text: "the token is not used", Next: "correct it"}
	var later atomic.Bool
	check := func(first fitness.K3sProblem, then error) K3sCheck {
		return func(context.Context) ([]fitness.K3sProblem, error) {
			if later.Load() {
				return nil, then
			}
			return []fitness.K3sProblem{first}, nil
		}
	}
	f := newTestFleet(t, "h1", "h2")
	o := f.options("h2")
	o.K3s.Problems = []K3sCheck{check(crash, nil), check(token, errors.New("the datastore is locked"))}
	f.start(o)
	c := f.client("h1")
	waitFor := func(what string, want ...fitness.K3sProblem) {
		polltest.Until(t, time.Minute, what, func() bool {
			r, err := c.Pull(t.Context(), "h2", 0)
			return err == nil && slices.Equal(r.Facts.K3sProblems, want)
		})
	}
	waitFor("both problems", crash, token)
	later.Store(true)
	waitFor("only the problem whose check fails", token)
}
