package daemon

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"

	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/event"
	"suffrage/membership/host"
)

// The host is as init --voters 3 leaves it. No agent answers, so only its files show that there is no etcd yet.
func TestNoMessageWhileFirstVotersJoin(t *testing.T) {
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	dir, caDir := t.TempDir(), t.TempDir()
	key, err1 := identity.GenerateKey()
	ca, err2 := identity.NewAuthority(caDir)
	l, err3 := net.Listen("tcp", "127.0.79.10:0")
	must(err1, err2, err3)
	at := l.Addr().(*net.TCPAddr).AddrPort()
	self := identity.RosterHost{Name: "h1", Address: at.Addr(), Port: at.Port(), Fingerprint: key.Fingerprint()}
	writeList := func(voters int) *identity.List {
		list, err := ca.SignList(identity.List{Number: 1, Hosts: []identity.RosterHost{self}, Voters: voters, First: []string{"h1"}})
		must(err, os.MkdirAll(dir+"/data/fleet", 0o755))
		must(os.WriteFile(dir+"/data/fleet/hosts.signed", list.Text(), 0o644))
		return list
	}
	request, err1 := identity.Request(key, self.Name, self.Address)
	certificate, err2 := ca.Sign(request, writeList(3).Roster(), 0)
	path := filepath.Join(dir, "suffrage.yaml")
	must(err1, err2, l.Close(), key.Save(dir+"/host.key"), os.Link(caDir+"/ca.crt", dir+"/ca.crt"), os.WriteFile(dir+"/host.crt", certificate, 0o644),
		os.WriteFile(path, fmt.Appendf(nil, "host: h1\ndir: %s\ndata: %[1]s/data\n", dir), 0o644))
	s, err := settings.Load(path)
	must(err)
	n := newNotifyFleet(s, key)
	defer n.agents.Close()
	defer n.Rest()
	problems := func() []event.Notice {
		n.Peers(t.Context())
		return n.Look(t.Context()).Problems
	}

	if got := problems(); got != nil {
		t.Errorf("while two voters are missing: %v", got)
	}
	writeList(1)
	if got := problems(); got != nil {
		t.Errorf("all are listed, and the last join still runs: %v", got)
	}
	founding, err := host.Found(t.Context(), s.Data, s.Member.DataDir)
	must(err)
	must(founding.Make(host.Cluster{By: host.ByCreate}, func(dir string) error {
		return errors.Join(os.MkdirAll(dir+"/member/wal", 0o700), os.WriteFile(dir+"/member/wal/0.wal", nil, 0o600))
	}))
	founding.Close()
	if got := problems(); got != nil {
		t.Errorf("while the others make their datastores: %v", got)
	}
	must(host.Begin(t.Context(), s.Data))
	if got := problems(); len(got) != 1 || got[0].Kind != event.QuorumLost {
		t.Errorf("the member has started, and nothing answers: %v", got)
	}
}
