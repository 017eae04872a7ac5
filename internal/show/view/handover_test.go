package view

import (
	"strings"
	"testing"

	"suffrage/internal/fleet"
	"suffrage/membership"
)

func TestStatusFollowsTheHandover(t *testing.T) {
	for _, c := range []struct {
		a    fleet.Authority
		want string
	}{
		{fleet.Authority{Host: "l1", Holders: []string{"l2", "w2"}},
			"CA on l1, with a copy on l2, w2\nthe CA is on l1, which has no vote; to move it now, run on w2: sudo suffrage authority take"},
		{fleet.Authority{Host: "l1", Holders: []string{"w2"}, Chosen: true}, "CA on l1, with a copy on w2\n"},
		{fleet.Authority{Host: "l1", Holders: []string{"w1"}, Successor: "w1"},
			"CA on l1, with a copy on w1\nthe CA is moving from l1 to w1; if that takes more than some minutes, run on w1: sudo suffrage authority take"},
		{fleet.Authority{Host: "w1", Holders: []string{"w2", "w3"}, Former: []string{"l1", "l2"}},
			"CA on w1, with a copy on w2, w3; former holders: l1, l2\n"},
	} {
		var s Status
		for _, host := range []string{"w1", "w2", "w3", "l1", "l2"} {
			v := &s.state.Inputs.View
			if v.Hosts = append(v.Hosts, membership.Host{Name: host}); host[0] == 'w' {
				v.Members = append(v.Members, membership.Member{ID: host, Name: host, Host: host, Responding: true})
			}
		}
		c.a.Alive, c.a.Answers = true, true
		s.SetAuthority(&c.a)
		var out strings.Builder
		s.printAuthority(&out)
		if got := out.String() + strings.Join(s.Decision.Warnings, "\n"); got != c.want {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
	}
}
