package readdress

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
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

func TestCertificateFollowsNoForeignLink(t *testing.T) {
	data := t.TempDir()
	for to, followed := range map[string]bool{filepath.Join(data, "fleet", "host.crt"): true, filepath.Join(data, "shadow"): false} {
		s := settings.Settings{Dir: t.TempDir(), Data: data}
		want := filepath.Join(s.Dir, "host.crt")
		if err := os.Symlink(to, want); err != nil {
			t.Fatal(err)
		}
		if followed {
			want = to
		}
		if got := certificateFile(s); got != want {
			t.Errorf("a link to %s: it writes %s, want %s", to, got, want)
		}
	}
}
