package etcd

import (
	"testing"
	"time"

	"suffrage/lease"
)

func TestForgetOldFleet(t *testing.T) {
	r := newRig(t, 1)
	client, ctx := r.client(), t.Context()
	stays := map[string]bool{
		policyKey: true, hostsPrefix + "h2" + markSuffix: true, operationsPrefix + "1": true, "/registry/pods/a": true,
		downtimeKey: false, hostsPrefix + "h2" + removeSuffix: false, standbysDownPrefix + "h4": false, electionPrefix + "/1": false, journalKey: false,
	}
	for key := range stays {
		r.put(client, key, "{}")
	}
	l := OwnLease(client)
	old := lease.Record{Holder: lease.NewHolder("h2"), Term: 2, Duration: lease.DefaultConfig().Duration, Journal: []byte("open")}
	if _, err := l.Put(ctx, old, ""); err != nil {
		t.Fatal(err)
	}
	for range 2 { // a restore may be killed, and repeat it
		if err := ForgetOldFleet(ctx, client, l); err != nil {
			t.Fatal(err)
		}
	}
	for key, want := range stays {
		if g, err := client.Get(ctx, key); err != nil || (g.Count > 0) != want {
			t.Errorf("%s: want it kept %t; %v", key, want, err)
		}
	}
	if seen, err := l.Get(ctx); err != nil || seen.Record.Term <= old.Term || seen.Record.Holder != (lease.Holder{}) || seen.Record.Journal != nil {
		t.Errorf("the Lease is not free: %+v, %v", seen.Record, err)
	}
}

// A new key needs a new proof that the owner has it.
func TestBundleIsDecryptedPerKey(t *testing.T) {
	client, ctx := newRig(t, 1).client(), t.Context()
	save := func(keys string) func() error {
		return func() error { return NoteBundleSaved(ctx, client, Bundle{At: time.Now(), Keys: keys}) }
	}
	for i, step := range []struct {
		do        func() error
		decrypted bool
	}{
		{save("a"), false},
		{func() error { return NoteBundleDecrypted(ctx, client, "a") }, true},
		{save("a"), true},
		{save("b"), false},
	} {
		if err := step.do(); err != nil {
			t.Fatal(err)
		}
		if b, err := LoadBundle(ctx, client); err != nil || b.At.IsZero() || b.Decrypted != step.decrypted {
			t.Errorf("step %d: %+v, %v", i, b, err)
		}
	}
}

func TestBundleByHandKeepsTheLastScheduled(t *testing.T) {
	client, ctx, sent := newRig(t, 1).client(), t.Context(), time.Unix(1e9, 0)
	for _, saved := range []Bundle{{At: sent, Sent: sent}, {At: sent.Add(time.Hour)}} {
		if err := NoteBundleSaved(ctx, client, saved); err != nil {
			t.Fatal(err)
		}
		if b, err := LoadBundle(ctx, client); err != nil || !b.At.Equal(saved.At) || !b.Sent.Equal(sent) {
			t.Errorf("after %+v: %+v, %v", saved, b, err)
		}
	}
}
