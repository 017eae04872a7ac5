package authority

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"suffrage/internal/base/identity"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/standby"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/machine/machinetest"
)

// A host that reaches no member may only be cut off, and its etcd may be one that the others need.
func TestResetRestartsEtcdBlindlyOnlyAfterAConfirmation(t *testing.T) {
	manager := &machinetest.Recorder{}
	machinetest.UseManager(t, manager)
	restarted := func() bool { return slices.Contains(manager.Calls, "restart suffrage-member.service") }
	s := settings.Default()
	s.Host, s.Etcd.Endpoints = "h1", []string{"http://127.0.0.1:1"}
	f := &fleet.Client{Settings: s, Roster: func() *identity.Roster { return nil }}
	synctest.Test(t, func(t *testing.T) {
		a := &resetter{oldList: &identity.List{}, newList: &identity.List{}}
		// etcd served while the command was planned, so nobody was asked.
		if err := a.restartOwnEtcd(t.Context(), f); err == nil || !strings.Contains(err.Error(), "cannot tell") || restarted() {
			t.Fatalf("without a confirmation: %v; restarted: %t", err, restarted())
		}
		for before, want := range map[string]string{"": "the other voters are off", "the CA on h2 is lost": "the CA on h2 is lost; the other voters are off"} {
			if p := a.planRestart(t.Context(), f, action.Preview{Phrase: before}); p.Phrase != want || !strings.Contains(p.Report, "h1 cannot tell") {
				t.Errorf("the phrase is %q, want %q:\n%s", p.Phrase, want, p.Report)
			}
		}
		if err := a.restartOwnEtcd(t.Context(), f); !restarted() {
			t.Errorf("no restart after the confirmation: %v", err)
		}
	})
}

func TestResetFollowsOnlyItsOwnLink(t *testing.T) {
	s := settings.Default()
	s.Dir, s.Data = t.TempDir(), t.TempDir()
	file, kept := s.HostList().Authority, filepath.Join(standby.Kept(s.Data), "ca.crt")
	other := filepath.Join(t.TempDir(), "ca.crt")
	for _, c := range []struct{ link, want string }{{"", file}, {kept, kept}, {other, ""}} {
		err := os.RemoveAll(file)
		if err == nil && c.link == "" {
			err = os.WriteFile(file, nil, 0o644)
		} else if err == nil {
			err = os.Symlink(c.link, file)
		}
		if err != nil {
			t.Fatal(err)
		}
		if got, err := ownCAFile(s); got != c.want || (err != nil) != (c.want == "") {
			t.Errorf("a link to %q: writes %q, %v; want %q", c.link, got, err, c.want)
		}
	}
}
