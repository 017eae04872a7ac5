package identity

import (
	"net/netip"
	"testing"
	"time"
)

func TestWhichReplacementIsStored(t *testing.T) {
	now := time.Date(2026, 5, 1, 12, 0, 0, 0, time.UTC)
	rehearsal, restore := Replacement{At: now.AddDate(0, -1, 0)}, Replacement{At: now}
	claimed := func(r Replacement) Replacement { r.Unconfirmed = true; return r }
	passed := func(r Replacement) Replacement { r.Address = netip.MustParseAddr("192.0.2.9"); return r }
	expired := rehearsal.WithExpiry(true)
	expired.KeptRunning = true
	both, _ := restore.Supersede(&expired)

	for name, c := range map[string]struct {
		kept, fetched Replacement
		want          string
	}{
		"the same again":                {expired, rehearsal, "stays"},
		"a restore after a rehearsal":   {expired, restore, "binds"},
		"a claim ends no alarm":         {expired, claimed(restore), "stays"},
		"a claim hides no restore":      {claimed(expired), restore, "binds"},
		"an expired claim is confirmed": {claimed(expired), rehearsal, "expired"},
		"the restorer's own comes":      {passed(expired), rehearsal, "expired"},
		"a binding one stays":           {rehearsal, restore, "stays"},
		"two rehearsals take no turns":  {both.WithExpiry(true), rehearsal, "stays"},
	} {
		got := "stays"
		if next, ok := c.fetched.Supersede(&c.kept); ok && next.IsExpired() {
			got = "expired"
		} else if ok && next.IsBinding() && !next.KeptRunning {
			got = "binds"
		} else if ok {
			got = "something else"
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestOnlyTheFetcherLetsAReplacementExpire(t *testing.T) {
	var r Replacement
	for i := range 2 * maxOutlived {
		r.At = time.Unix(int64(i), 0)
		if r = r.WithExpiry(true); !r.IsExpired() || len(r.Outlived) > maxOutlived {
			t.Fatalf("got %+v", r)
		}
	}
	if r.WithExpiry(false).IsExpired() || len(r.FetchedFrom(RosterHost{}).Outlived) > 0 {
		t.Error("the expiry stays")
	}
}
