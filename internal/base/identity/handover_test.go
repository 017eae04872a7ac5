package identity_test

import (
	"errors"
	"testing"

	"suffrage/internal/base/identity"
)

func TestAcceptFollowsHandovers(t *testing.T) {
	own, second, third, stranger := newRig(t), newRig(t), newRig(t), newRig(t)
	handover := func(from, to *rig) identity.Handover { return *from.authority.HandOver(to.authority) }
	chain := []identity.Handover{handover(own, second), handover(second, third)}
	for i, c := range []struct {
		name   string
		signer *rig
		list   identity.List
		taken  bool
	}{
		{"no handover", second, identity.List{}, false},
		{"a gap", third, identity.List{Handovers: chain[1:]}, false},
		{"a stranger's handover", stranger, identity.List{Handovers: []identity.Handover{chain[0], handover(stranger, stranger)}}, false},
		{"a stranger with the fleet's handovers", stranger, identity.List{Handovers: chain}, false},
		{"a handover without a key", second, identity.List{Handovers: []identity.Handover{{Signature: chain[0].Signature}}}, false},
		{"one replacement", second, identity.List{Handovers: chain[:1]}, true},
		{"one more under way", third, identity.List{Handovers: chain[:1], Handover: &chain[1]}, true},
		{"two replacements", third, identity.List{Handovers: chain}, true},
	} {
		c.list.Number, c.list.Hosts = uint64(i+1), []identity.RosterHost{own.self}
		signed, err := c.signer.authority.SignList(c.list)
		if err != nil {
			t.Fatal(err)
		}
		if taken, err := own.from.Accept(signed.Text()); taken != c.taken || errors.Is(err, identity.ErrUnknownSigner) == c.taken {
			t.Errorf("%s: taken %t, %v", c.name, taken, err)
		}
		if _, err := own.from.LoadList(); c.taken && err != nil {
			t.Errorf("%s: the host cannot read the list that it took: %v", c.name, err)
		}
		if _, err := own.from.Parse(signed.Text()); err == nil || own.authority.HandedOver(signed.Text()) != c.taken {
			t.Errorf("%s: the first CA would continue this list, or does not know its successor: %v", c.name, err)
		}
	}
}

func TestFormerCACannotSignForAHostThatKnowsItsSuccessor(t *testing.T) {
	former, own := newRig(t), newRig(t)
	signed, err := former.authority.SignList(identity.List{Number: 9, Hosts: []identity.RosterHost{own.self}, Handovers: []identity.Handover{*former.authority.HandOver(own.authority)}})
	if err != nil {
		t.Fatal(err)
	}
	if taken, err := own.from.Accept(signed.Text()); taken || err == nil {
		t.Errorf("taken %t, %v", taken, err)
	}
}
