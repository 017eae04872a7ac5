package agent

import (
	"context"
	"path/filepath"
	"sync/atomic"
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
	newKey, err := identity.GenerateKey()
	must(err)
	newH1 := f.hosts["h1"]
	newH1.Fingerprint = newKey.Fingerprint()
	survivor, newRoster := f.withList(f.options("h1"), newH1)
	survivor.Key = newKey
	old, oldRoster := f.withList(f.options("h2"), f.hosts["a1"], f.hosts["a2"], f.hosts["h1"], f.hosts["h2"])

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
	forged := identity.Replacement{FoundAt: f.hosts["a1"].Fingerprint}
	if publish(forged); !fetch("h2").Unconfirmed || fetch("h2").FoundAt != f.hosts["h1"].Fingerprint {
		t.Errorf("h1 has set the fetcher's fields: %+v", fetch("h2"))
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

// h1 was reinstalled, and has restored the fleet. h2 stores its word only once it can confirm it.
func TestUnsignedProofIsKeptOnlyIfConfirmed(t *testing.T) {
	f, fresh := newTestFleet(t, "h1", "h2"), newTestFleet(t, "h1")
	newH1 := f.hosts["h1"]
	newH1.Fingerprint = fresh.hosts["h1"].Fingerprint
	restorer, _ := f.withList(fresh.options("h1"), newH1)
	former := identity.FormerFleet{Replacement: identity.Replacement{At: time.Now()}, Hosts: []identity.Fingerprint{f.hosts["h2"].Fingerprint}}
	if err := restorer.Roster.AddFormerFleet(former); err != nil {
		t.Fatal(err)
	}
	f.start(restorer)

	old, roster := f.withList(f.options("h2"), f.hosts["h1"], f.hosts["h2"])
	var asked atomic.Int32
	var confirms atomic.Bool
	old.Etcd.ConfirmsReplacement = func(context.Context, *identity.Roster, identity.Replacement) bool {
		asked.Add(1)
		return confirms.Load()
	}
	h2 := f.start(old)

	polltest.Until(t, listEvery, "h2 gets the proof", func() bool {
		h2.learnReplacement(t.Context(), f.hosts["h1"])
		return asked.Load() > 0
	})
	if kept := old.Roster.KeptReplacement(roster); kept != nil {
		t.Fatalf("h2 keeps a stranger's word: %+v", kept)
	}

	confirms.Store(true)
	polltest.Until(t, listEvery, "h2 stores the proof", func() bool {
		h2.learnReplacement(t.Context(), f.hosts["h1"])
		return old.Roster.KeptReplacement(roster) != nil
	})
	kept := old.Roster.KeptReplacement(roster)
	if by, _ := kept.Restorer(roster); by.Name != "h1" || kept.Unconfirmed {
		t.Errorf("h2 keeps %+v, from %q", kept, by.Name)
	}

	_, rejoined := f.withList(f.options("h2"), newH1, f.hosts["h2"])
	if r := FetchReplacement(t.Context(), f.keys["h2"], rejoined, newH1); r != nil {
		t.Errorf("h1 has joined the old fleet again, and h2 still gets its proof: %+v", r)
	}
}

// withList gives a host a signed list of these hosts.
func (f *testFleet) withList(o Options, hosts ...identity.RosterHost) (Options, *identity.Roster) {
	f.t.Helper()
	dir := f.t.TempDir()
	authority, err := identity.NewAuthority(dir)
	if err != nil {
		f.t.Fatal(err)
	}
	o.Roster.Authority, o.Roster.List = filepath.Join(dir, "ca.crt"), filepath.Join(dir, "hosts.signed")
	l, err := authority.SignList(identity.List{Number: 1, Hosts: hosts})
	if err == nil {
		err = o.Roster.Write(l)
	}
	if err != nil {
		f.t.Fatal(err)
	}
	return o, l.Roster()
}
