package identity_test

import (
	"bytes"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/base/identity"
)

// rig is a host that takes lists, with the authority that signs them.
type rig struct {
	t         testing.TB
	key       *identity.Key
	self      identity.RosterHost
	authority *identity.Authority
	from      identity.Source
}

func newRig(t testing.TB) *rig {
	t.Helper()
	dir := t.TempDir()
	r := &rig{t: t, from: identity.Source{Roster: filepath.Join(dir, "roster.yaml"), List: filepath.Join(dir, "hosts.signed"), Authority: filepath.Join(dir, "ca.crt")}}
	var err error
	if r.authority, err = identity.NewAuthority(dir); err != nil {
		t.Fatal(err)
	}
	if r.key, err = identity.GenerateKey(); err != nil {
		t.Fatal(err)
	}
	r.self = hostN(1)
	r.self.Fingerprint = r.key.Fingerprint()
	return r
}

func (r *rig) list(number uint64, hosts ...identity.RosterHost) *identity.List {
	r.t.Helper()
	l, err := r.authority.SignList(identity.List{Number: number, Hosts: hosts, Authority: netip.MustParseAddrPort("100.64.0.1:7404"), Voters: 3, First: []string{"h1"}})
	if err != nil {
		r.t.Fatal(err)
	}
	return l
}

func TestAcceptList(t *testing.T) {
	r, other := newRig(t), newRig(t)
	changed := bytes.Replace(r.list(9, r.self).Text(), []byte(`"number":9`), []byte(`"number":8`), 1)
	for _, c := range []struct {
		name  string
		text  []byte
		taken bool
		err   string
	}{
		{"the first", r.list(3, r.self).Text(), true, ""},
		{"the same again", r.list(3, r.self).Text(), false, ""},
		{"an older one", r.list(2, r.self, hostN(2)).Text(), false, ""},
		{"a newer one", r.list(4, r.self, hostN(2)).Text(), true, ""},
		{"of another fleet", other.list(9, r.self).Text(), false, "no authority of ca.crt signed it"},
		{"changed on its way", changed, false, "no authority of ca.crt signed it"},
		{"a roster", []byte("hosts:\n" + r.self.Entry()), false, "its first line is no signature"},
		{"too large", make([]byte, identity.MaxList+1), false, "larger than 512 KiB"},
	} {
		taken, err := r.from.Accept(c.text)
		if taken != c.taken || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s: taken %v, %v; want %v, %q", c.name, taken, err, c.taken, c.err)
		}
	}
	if l, err := r.from.LoadList(); err != nil || l.Number != 4 || len(l.Hosts) != 2 || l.Authority.Port() != 7404 {
		t.Errorf("it keeps %+v, %v", l, err)
	}
}

// TestSourceOfHosts: a roster counts until there is a list, and not again when the list is damaged.
func TestSourceOfHosts(t *testing.T) {
	r := newRig(t)
	write(t, r.from.Roster, []byte("hosts:\n"+r.self.Entry()), 0o644)
	f, err := identity.Follow(r.from, "h1", r.key)
	if err != nil || f.Load().Len() != 1 || r.from.Path() != r.from.Roster {
		t.Fatalf("%v", err)
	}
	if _, err := r.from.Accept(r.list(1, r.self, hostN(2)).Text()); err != nil {
		t.Fatal(err)
	}
	if taken, err := f.Look(); !taken || err != nil || f.Load().Len() != 2 || r.from.Path() != r.from.List {
		t.Errorf("a list: taken up %v, %v, %d hosts", taken, err, f.Load().Len())
	}
	for name, l := range map[string]*identity.List{"without this host": r.list(2, hostN(2)), "this host with another key": r.list(3, hostN(1))} {
		if err := r.from.Write(l); err != nil {
			t.Fatal(err)
		}
		if taken, err := f.Look(); taken || !errors.Is(err, identity.ErrRemoved) {
			t.Errorf("%s: taken up %v, %v", name, taken, err)
		}
	}
	if err := os.WriteFile(r.from.List, []byte("x"), 0o644); err != nil {
		t.Fatal(err)
	}
	if taken, err := f.Look(); taken || !errors.Is(err, identity.ErrList) || f.Load().Len() != 2 {
		t.Errorf("a damaged list: taken up %v, %v", taken, err)
	}
	if err := os.Remove(r.from.Authority); err != nil {
		t.Fatal(err)
	}
	if _, err := r.from.Load(); err == nil || !strings.Contains(err.Error(), "ca.crt") {
		t.Errorf("nobody can check it: %v", err)
	}
}

func TestFounders(t *testing.T) {
	for _, c := range []struct {
		list identity.List
		n    int
		all  bool
	}{
		{identity.List{}, 0, false}, // set up by hand
		{identity.List{Voters: 3, First: []string{"h1", "h2"}}, 2, false},
		{identity.List{Voters: 3, First: []string{"h1", "h2", "h3"}}, 3, true},
		{identity.List{Voters: 3, First: []string{"h1", "h2", "h9"}}, 2, false}, // it was removed
	} {
		c.list.Hosts = []identity.RosterHost{hostN(1), hostN(2), hostN(3)}
		if hosts, all := c.list.Founders(); len(hosts) != c.n || all != c.all {
			t.Errorf("%d voters, first %v: %v, %v", c.list.Voters, c.list.First, hosts, all)
		}
	}
}

// FuzzParseList: nothing but a list that the authority signed is read.
func FuzzParseList(f *testing.F) {
	r := newRig(f)
	good := r.list(1, r.self).Text()
	f.Add(good)
	f.Add([]byte("suffrage-hosts-1 \n{}"))
	f.Fuzz(func(t *testing.T, text []byte) {
		taken, err := r.from.Accept(text)
		if taken && !bytes.Equal(text, good) {
			t.Errorf("taken: %q", text)
		}
		if err == nil && !bytes.Equal(text, good) && !bytes.Equal(append(text, '\n'), good) {
			t.Errorf("no error: %q", text)
		}
	})
}
