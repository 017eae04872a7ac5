package setup

import (
	"context"
	"errors"
	"path/filepath"
	"testing"

	"suffrage/internal/fleet"
	"suffrage/internal/member"
	"suffrage/membership"
)

func TestReaddressNeedsALostQuorumOrAConfirmation(t *testing.T) {
	view := func(err string, members ...membership.Member) membership.View {
		return membership.View{Error: err, Members: members, Hosts: make([]membership.Host, len(members))}
	}
	serves, leaderless, silent := membership.Member{Responding: true}, membership.Member{RaftTerm: 7}, membership.Member{}
	cutOff := view("timeout", leaderless, silent, silent)
	for name, c := range map[string]struct {
		views  []membership.View
		answer error
		want   string
		asks   bool
	}{
		"healthy":                {views: []membership.View{view("", serves, serves, serves)}, want: "guarded"},
		"one read failed":        {views: []membership.View{view("no marks", serves, serves, serves)}, want: "refused"},
		"lost":                   {views: []membership.View{view("timeout", leaderless, leaderless, silent)}, want: "unguarded"},
		"the only host":          {views: []membership.View{view("timeout", silent)}, want: "unguarded"},
		"unknown, not confirmed": {views: []membership.View{cutOff}, answer: errors.New("no"), want: "refused", asks: true},
		"unknown, confirmed":     {views: []membership.View{cutOff, cutOff}, want: "unguarded", asks: true},
		"the others come back":   {views: []membership.View{cutOff, view("", serves, serves, silent)}, want: "guarded", asks: true},
	} {
		read := func(context.Context) (state fleet.State, _ error) {
			state.Inputs.View, c.views = c.views[0], c.views[1:]
			return state, nil
		}
		asked := false
		v, err := viewForReaddress(t.Context(), read, nil, func(string) error { asked = true; return c.answer })
		got := "guarded"
		if err != nil {
			got = "refused"
		} else if v.Error != "" {
			got = "unguarded"
		}
		if got != c.want || asked != c.asks {
			t.Errorf("%s: %s (%v), asked %t; want %s, asked %t", name, got, err, asked, c.want, c.asks)
		}
	}
}

func TestSilentEtcdIsNotTheLastMember(t *testing.T) {
	one, two := filepath.Join(t.TempDir(), "etcd"), filepath.Join(t.TempDir(), "etcd")
	must(t, member.Create(one, "h1", map[string]string{"h1": "http://127.0.0.1:1"}, "t"))
	must(t, member.Create(two, "h1", map[string]string{"h1": "http://127.0.0.1:1", "h2": "http://127.0.0.2:1"}, "t"))
	for dir, want := range map[string]bool{one: true, two: false, t.TempDir(): true} {
		if got := isOnlyMember(nil, dir); got != want {
			t.Errorf("%s: %t, want %t", dir, got, want)
		}
	}
}
