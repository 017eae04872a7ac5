package agent

import (
	"path/filepath"
	"testing"
	"time"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll/polltest"
)

// h1 has restored the fleet of h1 and h2, and has a new key. h3 was no host of that fleet.
func TestOldHostLearnsOfItsReplacement(t *testing.T) {
	f := newTestFleet(t, "a1", "a2", "h1", "h2", "h3")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	withList := func(o Options, hosts ...identity.RosterHost) (Options, *identity.Roster) {
		dir := t.TempDir()
		authority, err := identity.NewAuthority(dir)
		must(err)
		l, err := authority.SignList(identity.List{Number: 1, Hosts: hosts})
		must(err)
		o.Roster.Authority, o.Roster.List = filepath.Join(dir, "ca.crt"), filepath.Join(dir, "hosts.signed")
		must(o.Roster.Write(l))
		return o, l.Roster()
	}
	newKey, err := identity.GenerateKey()
	must(err)
	newH1 := f.hosts["h1"]
	newH1.Fingerprint = newKey.Fingerprint()
	survivor, newRoster := withList(f.options("h1"), newH1)
	survivor.Key = newKey
	old, oldRoster := withList(f.options("h2"), f.hosts["a1"], f.hosts["a2"], f.hosts["h1"], f.hosts["h2"])

	fetch := func(name string) *identity.Replacement {
		return FetchReplacement(t.Context(), f.keys[name], oldRoster, f.hosts["h1"])
	}
	publish := func(r identity.Replacement) {
		must(survivor.Roster.AddFormerFleet(identity.FormerFleet{Replacement: r, Hosts: []identity.Fingerprint{f.hosts["h2"].Fingerprint}}))
	}
	proof := f.keys["h1"].SignReplacement("c1", time.Now())
	publish(proof)
	f.start(old) // h1 is still off, and the polls for a host list come to it only after a1 and a2
	f.start(survivor)
	polltest.Until(t, 2*listEvery, "h2 stores the proof", func() bool { return old.Roster.KeptReplacement(oldRoster) != nil })

	damaged := proof
	damaged.Cluster = "c2"
	for name, r := range map[string]identity.Replacement{"damaged": damaged, "signed with the new key": newKey.SignReplacement("c1", time.Now())} {
		if publish(r); fetch("h2") != nil {
			t.Errorf("h2 believes a proof that is %s", name)
		}
	}
	publish(proof)
	if r := fetch("h2"); r == nil || r.Cluster != "c1" || fetch("h3") != nil {
		t.Errorf("h2 got %+v, and only h2 may get it", r)
	}
	c := NewClient(f.keys["h2"], func() *identity.Roster { return newRoster })
	defer c.Close()
	if _, err := c.Pull(t.Context(), "h1", 0); err == nil {
		t.Error("the old h2 got a report of the new fleet")
	}

	if old.Roster.KeptReplacement(newRoster) != nil {
		t.Error("the proof still counts after h2 has joined the new fleet")
	}
}
