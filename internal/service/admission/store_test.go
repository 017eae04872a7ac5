package admission

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/identity"
)

func hostN(i byte) identity.RosterHost {
	return identity.RosterHost{Name: fmt.Sprintf("h%d", i), Address: netip.AddrFrom4([4]byte{100, 64, 0, i}), Port: identity.DefaultPort, Fingerprint: identity.Fingerprint{i}}
}

func TestCode(t *testing.T) {
	c := NewCode(identity.Fingerprint{1, 2, 3})
	s := c.String()
	if len(s) != 56 || strings.Trim(s, "abcdefghijklmnopqrstuvwxyz234567") != "" {
		t.Errorf("%q does not survive pasting", s)
	}
	for _, same := range []string{s, strings.ToUpper(s), " " + s + "\n", s[:20] + "\n" + s[20:], s[:8] + "-" + s[8:]} {
		if got, err := ParseCode(same); got != c || err != nil {
			t.Errorf("%q: %v", same, err)
		}
	}
	for _, bad := range []string{"", s[1:], s[:55], s + "a", "h1", strings.Repeat("a", 56), strings.Repeat("ä", 28)} {
		if _, err := ParseCode(bad); !errors.Is(err, ErrCode) {
			t.Errorf("%q is read", bad)
		}
	}
	if !c.MatchesFleet(identity.Fingerprint{1, 2, 3}) || c.MatchesFleet(identity.Fingerprint{1, 2, 4}) {
		t.Error("it is of one fleet")
	}
}

func FuzzParseCode(f *testing.F) {
	f.Add(NewCode(identity.Fingerprint{1}).String())
	f.Fuzz(func(t *testing.T, s string) {
		if c, err := ParseCode(s); err == nil {
			if again, err := ParseCode(c.String()); again != c || err != nil {
				t.Errorf("%q: %v", s, err)
			}
		}
	})
}

func TestInvitation(t *testing.T) {
	began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	type use struct {
		after time.Duration
		host  byte
		want  error
	}
	for _, tt := range []struct {
		name string
		uses []use
	}{
		{"in time", []use{{14 * time.Minute, 2, nil}}},
		{"too late", []use{{15 * time.Minute, 2, ErrLateCode}}},
		{"good for one host", []use{{time.Minute, 2, nil}, {2 * time.Minute, 3, ErrUsedCode}}},
		{"after an interruption", []use{{time.Minute, 2, nil}, {23 * time.Hour, 2, nil}}},
		{"after a day", []use{{time.Minute, 2, nil}, {25 * time.Hour, 2, ErrLateCode}}},
	} {
		var b Store
		c := NewCode(identity.Fingerprint{1})
		if _, err := b.Invite(c, began); err != nil {
			t.Fatal(err)
		}
		if err := b.UseCode([16]byte{}, hostN(9), began); !errors.Is(err, ErrWrongCode) {
			t.Errorf("%s: another secret: %v", tt.name, err)
		}
		for _, u := range tt.uses {
			if err := b.UseCode(c.Secret, hostN(u.host), began.Add(u.after)); !errors.Is(err, u.want) {
				t.Errorf("%s: h%d after %v: %v, want %v", tt.name, u.host, u.after, err, u.want)
			}
		}
	}
}

func TestStoreIsBounded(t *testing.T) {
	var b Store
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for range maxInvitations {
		if _, err := b.Invite(NewCode(identity.Fingerprint{1}), now); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := b.Invite(NewCode(identity.Fingerprint{1}), now); !errors.Is(err, ErrTooMany) {
		t.Errorf("one more: %v", err)
	}
	if !b.Cancel(b.Invitations[0].ID) || b.Cancel("nobody") {
		t.Error("one is cancelled, and nobody is not")
	}
	for i := range byte(maxAsking) {
		if _, err := b.NoteAsking(hostN(i), now); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := b.NoteAsking(hostN(200), now); err == nil {
		t.Error("one more host asks")
	}
	b.DropExpired(now.Add(2 * ContinueTime))
	if len(b.Invitations)+len(b.Asking) != 0 {
		t.Errorf("it keeps %+v", b)
	}
}

func TestAsking(t *testing.T) {
	var b Store
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	ask := func(h identity.RosterHost) bool {
		t.Helper()
		admitted, err := b.NoteAsking(h, now)
		if err != nil {
			t.Fatal(err)
		}
		return admitted
	}
	other := hostN(5)
	other.Name = "h4"
	for _, h := range []identity.RosterHost{hostN(4), hostN(4), other} {
		if ask(h) {
			t.Errorf("%s is admitted by itself", h.Name)
		}
	}
	if _, err := b.Admit("h4", identity.Fingerprint{}, now); err == nil || !strings.Contains(err.Error(), "--fingerprint") {
		t.Errorf("two are h4: %v", err)
	}
	if _, err := b.Admit("h4", identity.Fingerprint{4}, now); err != nil {
		t.Error(err)
	}
	if !ask(hostN(4)) || ask(other) {
		t.Error("one of the two was admitted")
	}
	if _, err := b.Admit("h7", identity.Fingerprint{}, now); err == nil {
		t.Error("h7 does not ask")
	}
}

func TestListRules(t *testing.T) {
	list := identity.List{Number: 1, Hosts: []identity.RosterHost{hostN(1), hostN(2)}, Voters: 3, First: []string{"h1", "h2"}, Authority: netip.MustParseAddrPort("100.64.0.1:7404")}
	with := func(change func(*identity.RosterHost)) identity.RosterHost {
		h := hostN(3)
		change(&h)
		return h
	}
	for _, tt := range []struct {
		name string
		host identity.RosterHost
		want string // empty: it is on the list then
	}{
		{"new", hostN(3), ""},
		{"there already", hostN(2), ""},
		{"name taken", with(func(h *identity.RosterHost) { h.Name = "h2" }), "choose another name"},
		{"address taken", with(func(h *identity.RosterHost) { h.Address = hostN(2).Address }), "belongs to host h2"},
		{"key taken", with(func(h *identity.RosterHost) { h.Fingerprint = hostN(2).Fingerprint }), "as h2 at"},
	} {
		l := list
		changed, err := addHost(&l, tt.host)
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) || changed != (len(l.Hosts) == 3) {
			t.Errorf("%s: %v, %v", tt.name, changed, err)
		}
	}
	l := list
	for _, i := range []byte{3, 4} {
		if _, err := addHost(&l, hostN(i)); err != nil {
			t.Fatal(err)
		}
	}
	if !slices.Equal(l.First, []string{"h1", "h2", "h3"}) || len(list.Hosts) != 2 {
		t.Errorf("first voters %v", l.First)
	}
	if err := removeHost(&l, "h1", false); err == nil || !strings.Contains(err.Error(), "authority") {
		t.Errorf("remove the authority's host: %v", err)
	}
	if err := removeHost(&l, "h9", false); err == nil {
		t.Error("there is no h9")
	}
	before := l
	if err := removeHost(&l, "h2", false); err != nil || !slices.Equal(l.First, []string{"h1", "h3"}) || len(l.Hosts) != 3 {
		t.Errorf("before the cluster is made another host takes its place: %v, %v", l.First, err)
	}
	if err := removeHost(&before, "h2", true); err != nil || before.Voters != 0 || before.First != nil {
		t.Errorf("after it nobody does: %v, %v", before.First, err)
	}
}
