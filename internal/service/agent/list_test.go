package agent

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll/polltest"
)

// leave stops a host's etcd on this answer, so only a key that the list has removed may get it.
func TestHasRemoved(t *testing.T) {
	f := newTestFleet(t, "h1", "h2", "h3", "h4")
	dir := t.TempDir()
	authority, err := identity.NewAuthority(dir)
	if err != nil {
		t.Fatal(err)
	}
	o := f.options("h1")
	o.Roster.Authority, o.Roster.List = filepath.Join(dir, "ca.crt"), filepath.Join(dir, "hosts.signed")
	l, err := authority.SignList(identity.List{Number: 1, Hosts: []identity.RosterHost{f.hosts["h1"], f.hosts["h2"]}, Removed: []identity.Fingerprint{f.hosts["h3"].Fingerprint}})
	if err == nil {
		err = o.Roster.Write(l)
	}
	if err != nil {
		t.Fatal(err)
	}
	f.start(o)
	roster := f.load()
	for name, want := range map[string]bool{"h2": false, "h3": true, "h4": false} { // listed, removed, unknown
		c := NewClient(f.options(name).Key, func() *identity.Roster { return roster })
		defer c.Close()
		if got := c.HasRemoved(t.Context(), "h1"); got != want {
			t.Errorf("h1 has removed %s: %t, want %t", name, got, want)
		}
	}
}

// The authority sends a list to one agent. An agent that was away gets it from there. A host
// that is not in the list is refused.
func TestListSpreads(t *testing.T) {
	f := newTestFleet(t, "h1", "h2", "h3")
	dir := t.TempDir()
	authority, err := identity.NewAuthority(dir)
	if err != nil {
		t.Fatal(err)
	}
	lists := map[string]string{}
	options := func(name string) Options {
		o := f.options(name)
		o.Roster.Authority, o.Roster.List = filepath.Join(dir, "ca.crt"), filepath.Join(t.TempDir(), "hosts.signed")
		lists[name] = o.Roster.List
		return o
	}
	sign := func(number uint64, names ...string) *identity.List {
		l := identity.List{Number: number}
		for _, n := range names {
			l.Hosts = append(l.Hosts, f.hosts[n])
		}
		signed, err := authority.SignList(l)
		if err != nil {
			t.Fatal(err)
		}
		return signed
	}
	h1 := f.start(options("h1"))
	roster := f.load()
	c := NewClient(authority.Key(), func() *identity.Roster { return roster })
	defer c.Close()
	if text, err := c.List(t.Context(), "h1", 0); text != nil || err != nil {
		t.Errorf("h1 has no list yet: %q, %v", text, err)
	}
	if err := c.SendList(t.Context(), "h1", sign(2, "h1", "h2").Text()); err != nil {
		t.Fatal(err)
	}
	if text, err := c.List(t.Context(), "h1", 1); !strings.Contains(string(text), `"number":2`) || err != nil {
		t.Errorf("h1 has list 2: %q, %v", text, err)
	}
	if text, err := c.List(t.Context(), "h1", 2); text != nil || err != nil {
		t.Errorf("h1 has none above 2: %q, %v", text, err)
	}
	if _, err := c.Pull(t.Context(), "h1", 0); err == nil || !strings.Contains(err.Error(), "403") {
		t.Errorf("the authority is no host, and asks for a report: %v", err)
	}
	if _, err := c.Standing(t.Context(), "h1"); err == nil || !strings.Contains(err.Error(), "403") {
		t.Errorf("the authority asks what h1 has: %v", err)
	}
	polltest.Until(t, time.Minute, "h1 takes it up", func() bool { return h1.roster.Load().Len() == 2 })

	h2 := f.start(options("h2"))
	polltest.Until(t, time.Minute, "h2, which was away, gets it from h1", func() bool { return h2.roster.Load().Len() == 2 })
	out := f.client("h3")
	if _, err := out.Pull(t.Context(), "h1", 0); err == nil || !strings.Contains(err.Error(), "refused this host's key") {
		t.Errorf("h3 was never on the list: %v", err)
	}

	removed := identity.List{Number: 3, Hosts: []identity.RosterHost{f.hosts["h1"]}, Removed: []identity.Fingerprint{f.keys["h2"].Fingerprint()}}
	last, err := authority.SignList(removed)
	if err != nil {
		t.Fatal(err)
	}
	if err := h2.stop(); err != nil {
		t.Fatal(err)
	}
	if err := c.SendList(t.Context(), "h1", last.Text()); err != nil {
		t.Fatal(err)
	}
	polltest.Until(t, time.Minute, "h1 takes it up", func() bool { return h1.roster.Load().Len() == 1 })
	if _, err := f.client("h2").Pull(t.Context(), "h1", 0); err == nil {
		t.Error("h2 was taken out, and h1 tells it a report")
	}
	kept := lists["h2"]
	o := options("h2")
	o.Roster.List = kept
	back, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	if err := back.Run(t.Context()); !errors.Is(err, identity.ErrRemoved) {
		t.Errorf("h2 comes back, and learns that it was taken out: %v", err)
	}
}
