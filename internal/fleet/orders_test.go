package fleet

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/internal/service/agent"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/host"
)

// A slow controller leaves its agent enough time, and does not decide again while that time runs.
func TestNearDeadlineIsExtended(t *testing.T) {
	for _, tt := range []struct {
		left, wantGiven, wantWait time.Duration
		answer                    error
	}{
		{24 * time.Second, 24 * time.Second, 0, agent.ErrUnknown},
		{3 * time.Second, minOrderTime, 0, nil},
		{3 * time.Second, minOrderTime, minOrderTime, agent.ErrUnknown},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, given := time.Now(), time.Duration(0)
			err := sendOrder(t.Context(), host.Order{Verb: membership.Fence, Deadline: began.Add(tt.left)}, func(o host.Order) error {
				given = time.Until(o.Deadline)
				return tt.answer
			})
			if waited := time.Since(began); given != tt.wantGiven || waited != tt.wantWait || errors.Is(err, control.ErrUnknown) != (tt.answer != nil) {
				t.Errorf("%+v: the agent got %s, and after %s the error is %v", tt, given, waited, err)
			}
		})
	}
}
