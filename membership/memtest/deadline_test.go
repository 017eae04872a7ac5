package memtest

import (
	"testing"
	"time"

	"suffrage/membership"
)

// The incoming host takes long over its order to start K3s, and shows nothing of it. The swap is undone
// meanwhile. However long the delay is, the server must not join after the swap has ended.
func TestEveryLateStart(t *testing.T) {
	for delay := 30 * time.Second; delay <= 4*time.Minute; delay += 10 * time.Second {
		t.Run(delay.String(), func(t *testing.T) {
			s := newSim(1, 3, 1)
			s.useK3s()
			for _, p := range s.Controllers {
				p.delay = func() time.Duration { return delay }
				p.fate = func(mayBeLate bool) fate {
					if step := p.Last.Step; mayBeLate && step != nil && step.Verb == membership.StartMember {
						return fateLate
					}
					return fateDone
				}
			}
			endsWith(t, s, "map[undone:1]", func(int) {
				if len(s.late) > 0 && s.Lease.Open != nil {
					pinned(s)
				}
			})
			if why := s.whyUnhealthy(); why != "" {
				t.Errorf("%s\n%s", why, s.Trace(60))
			}
		})
	}
}
