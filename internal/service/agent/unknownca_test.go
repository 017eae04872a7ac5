package agent

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll/polltest"
)

// No handover leads to a CA from authority reset, so the host cannot help itself, and has to say so.
func TestReportsAListOfAnUnknownCA(t *testing.T) {
	f := newTestFleet(t, "h1", "h2")
	start := func(name string, number uint64) (*running, *identity.Authority) {
		dir := t.TempDir()
		ca, err := identity.NewAuthority(dir)
		if err != nil {
			t.Fatal(err)
		}
		o := f.options(name)
		o.Roster.Authority, o.Roster.List = filepath.Join(dir, "ca.crt"), filepath.Join(dir, "hosts.signed")
		o.Certificates.Renew = func(context.Context) (bool, error) { return true, nil }
		l, err := ca.SignList(identity.List{Number: number, Hosts: []identity.RosterHost{f.hosts["h1"], f.hosts["h2"]}})
		if err != nil || o.Roster.Write(l) != nil {
			t.Fatal("no list: ", err)
		}
		return f.start(o), ca
	}
	start("h1", 2)
	h2, ca := start("h2", 1)
	reports := func(want bool) func() bool {
		return func() bool {
			h2.renewCertificate(t.Context())
			return h2.store.report(0).Facts.Renewal.UnknownCA == want
		}
	}
	polltest.Until(t, time.Minute, "h2 reports the unknown CA", reports(true))

	l, err := ca.SignList(identity.List{Number: 3, Hosts: []identity.RosterHost{f.hosts["h1"], f.hosts["h2"]}})
	if err := errors.Join(err, h2.acceptList(l.Text())); err != nil {
		t.Fatal(err)
	}
	polltest.Until(t, time.Minute, "the report ends with a newer list", reports(false))
}
