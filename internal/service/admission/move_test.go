package admission

import (
	"context"
	"errors"
	"net/netip"
	"testing"

	"suffrage/internal/base/identity"
)

// TestMove: a host of the list gets another address, and nobody else learns or changes anything.
func TestMove(t *testing.T) {
	r := newRig(t)
	h2, h3 := r.newcomer(2), r.newcomer(3)
	r.mu.Lock()
	for _, n := range []Newcomer{h2, h3} {
		if err := r.editAndSign(t.Context(), func(l *identity.List) (bool, error) { return addHost(l, n.Host) }); err != nil {
			t.Fatal(err)
		}
	}
	r.mu.Unlock()
	r.run(t)
	number := r.List().Number
	for _, test := range []struct {
		why  string
		from Newcomer
		to   string
		want Reason
	}{
		{"a stranger", r.newcomer(4), "10.9.9.4", NotListed},
		{"with another name", func() Newcomer { n := h2; n.Host.Name = "h3"; return n }(), "10.9.9.2", NotListed},
		{"to the address of another host", h2, h3.Host.Address.String(), Taken},
	} {
		test.from.Host.Address = netip.MustParseAddr(test.to)
		_, err := test.from.Move(t.Context(), r.source)
		if refused, ok := errors.AsType[*Refused](err); !ok || refused.Reason != test.want || r.List().Number != number {
			t.Errorf("%s: %v, list %d", test.why, err, r.List().Number)
		}
	}
	h2.Host.Address = netip.MustParseAddr("10.9.9.2")
	answer, err := h2.Move(t.Context(), r.source)
	if err != nil {
		t.Fatal(err)
	}
	list, err := r.source.Parse([]byte(answer.List))
	if err != nil {
		t.Fatal(err)
	}
	h, _ := list.Roster().ByName("h2")
	cert, err := identity.ParseCertificate([]byte(answer.Certificate))
	if err != nil || h.Address != h2.Host.Address || cert.VerifyHostname("10.9.9.2") != nil {
		t.Errorf("h2 is at %s, %v", h.Address, err)
	}
	if len(list.Hosts) != 3 || list.Number != number+1 {
		t.Errorf("%d hosts on list %d", len(list.Hosts), list.Number)
	}
}

// TestMoveAuthority: where the authority's folder is, a host moves without the authority. An authority moves along with
// its host.
func TestMoveAuthority(t *testing.T) {
	r := newRig(t)
	h2 := r.newcomer(2)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.editAndSign(t.Context(), func(l *identity.List) (bool, error) { return addHost(l, h2.Host) }); err != nil {
		t.Fatal(err)
	}
	number := r.list.Number
	h2.Host.Address = netip.MustParseAddr("10.9.9.2")
	if _, err := MoveAuthority(r.dir, r.newcomer(4).Key, h2.Host, nil, false); err == nil {
		t.Error("a host moved with the key of another one")
	}
	answer, err := MoveAuthority(r.dir, h2.Key, h2.Host, nil, false)
	if err != nil {
		t.Fatal(err)
	}
	kept, err := r.source.LoadList()
	if err != nil || string(kept.Text()) != answer.List || kept.Number != number+1 {
		t.Errorf("list %d is kept, %v", kept.Number, err)
	}
	l := *kept
	first := l.Hosts[0]
	first.Address = netip.MustParseAddr("10.9.9.1")
	if changed, err := setHostAddress(&l, first, nil); !changed || err != nil || l.Authority.Addr() != first.Address || l.Authority.Port() != r.at.Port() {
		t.Errorf("the authority is at %s, %v", l.Authority, err)
	}
}

// silentAgents are hosts whose agents do not answer.
type silentAgents struct{ *fakeAgents }

func (silentAgents) List(context.Context, string, uint64) ([]byte, error) {
	return nil, errors.New("another key answers there")
}

// A host gets the address of another one only if the owner has confirmed it, if it connects from that address, and if
// the other one does not answer there.
func TestTradeOfAddresses(t *testing.T) {
	r := newRig(t)
	h2, h3, h4 := r.newcomer(2), r.newcomer(3), r.newcomer(4)
	h3.Host.Address = netip.MustParseAddr("127.0.0.1") // this test connects from there
	old := h2.Host.Address
	r.mu.Lock()
	for _, n := range []Newcomer{h2, h3, h4} {
		if err := r.editAndSign(t.Context(), func(l *identity.List) (bool, error) { return addHost(l, n.Host) }); err != nil {
			t.Fatal(err)
		}
	}
	r.mu.Unlock()
	r.run(t)
	for _, c := range []struct {
		why    string
		to     netip.Addr
		trade  bool
		agents Agents
		want   Reason
	}{
		{"nobody has confirmed it", h3.Host.Address, false, silentAgents{r.agents}, Taken},
		{"it connects from another address", h4.Host.Address, true, silentAgents{r.agents}, Taken},
		{"the other host answers there", h3.Host.Address, true, r.agents, Taken},
		{"the other host has left", h3.Host.Address, true, silentAgents{r.agents}, ""},
	} {
		r.mu.Lock()
		r.Server.agents = c.agents
		r.mu.Unlock()
		h2.Host.Address, h2.Trade = c.to, c.trade
		if _, err := h2.Move(t.Context(), r.source); refusalReason(err) != c.want || (err == nil) != (c.want == "") {
			t.Fatalf("%s: %v", c.why, err)
		}
	}
	moved, _ := r.List().Roster().ByName("h2")
	left, _ := r.List().Roster().ByName("h3")
	if moved.Address != h3.Host.Address || left.Address != old {
		t.Errorf("h2 is listed at %s, and h3 at %s", moved.Address, left.Address)
	}
}
