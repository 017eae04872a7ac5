package daemon

import (
	"context"
	"errors"
	"testing"

	"suffrage/membership"
	"suffrage/membership/rollout"
)

func TestRolloutBeginsOnlyAfterANewLook(t *testing.T) {
	due := func(in membership.Inputs) *rollout.Rollout {
		if len(in.View.Foreign) > 0 {
			return nil
		}
		return &rollout.Rollout{ID: in.View.ClusterID}
	}
	blocked := membership.View{Foreign: []membership.Foreign{{Host: "h1"}}}

	for name, tt := range map[string]struct {
		round, fresh membership.View
		err          error
		want         string
		looks        bool
	}{
		"both agree":           {fresh: membership.View{ClusterID: "fresh"}, want: "fresh", looks: true},
		"the watch was stale":  {fresh: blocked, looks: true},
		"the Nodes are unread": {fresh: membership.View{ClusterID: "fresh", Error: "timeout"}, looks: true},
		"the look fails":       {fresh: membership.View{ClusterID: "fresh"}, err: errors.New("timeout"), looks: true},
		"nothing is due":       {round: blocked},
	} {
		hasLooked := false
		r := confirmDue(t.Context(), due, membership.Inputs{View: tt.round}, func(context.Context) (membership.Inputs, error) {
			hasLooked = true
			return membership.Inputs{View: tt.fresh}, tt.err
		})

		if (r != nil) != (tt.want != "") {
			t.Fatalf("%s: %+v, want %q", name, r, tt.want)
		}
		isOfOldRound := r != nil && r.ID != tt.want
		if isOfOldRound || hasLooked != tt.looks {
			t.Errorf("%s: %+v, after a look: %t", name, r, hasLooked)
		}
	}
}
