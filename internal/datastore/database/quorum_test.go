package database

import (
	"strings"
	"testing"

	"suffrage/membership"
)

func TestPlanTellsAFailedReadFromALostQuorum(t *testing.T) {
	for want, voter := range map[string]membership.Member{
		"members cannot be read: timeout": {Responding: true},
		"there is no quorum: ":            {RaftTerm: 2},
		"or this host is cut off":         {},
	} {
		c := Cluster{View: membership.View{Error: "timeout", Members: []membership.Member{voter}}}
		if _, err := c.Plan(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
