package admission

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/identity"
)

// newLaptops has the voters h1 to h3 with the CA and its copies, and the standbys h4 to h6.
func newLaptops(t *testing.T) *fleet {
	f := newFleet(t)
	for i := byte(5); i <= 6; i++ {
		name := fmt.Sprint("h", i)
		key, err := identity.GenerateKey()
		f.must(errors.Join(err, f.add(f.Server, i)))
		f.roots[name] = key
		f.agents.roots[name], err = key.Root()
		f.must(err)
	}
	f.chooseHolders(OwnerRequest{})
	return f
}

// setVoters sets the voters, and lets the CA look.
func (f *fleet) setVoters(voters string) {
	f.t.Helper()
	f.etcd.voters = strings.Fields(voters)
	f.must(f.followVotes(f.t.Context()))
}

func (f *fleet) wantCopies(want string) {
	f.t.Helper()
	l := f.List()
	if got := fmt.Sprintf("CA %s, copies %v, former %v, successor %q", l.Signer().Name, l.Holders(), l.Copies.Former, l.Successor()); got != want {
		f.t.Fatalf("with the voters %v:\n got %s\nwant %s", f.etcd.voters, got, want)
	}
}

// handOver does what the successor's agent does. The fleet then uses the new CA.
func (f *fleet) handOver() {
	f.t.Helper()
	old, successor := f.Server, f.List().Successor()
	take := f.newTakeover(successor)
	take.IfSuccessor = true
	_, err := take.Take(f.t.Context())
	f.must(err)
	f.Server = f.takeOver(successor) // as after a crash before the CA has started
	if err := old.followVotes(f.t.Context()); err == nil || !Inactive(old.dir) {
		f.t.Errorf("the former CA runs on: %v", err)
	}
	f.must(f.followVotes(f.t.Context()))
}

func TestCAFollowsTheVotes(t *testing.T) {
	f := newLaptops(t)
	number := f.List().Number
	for _, voters := range []string{"h1 h2 h3", "h1 h2 h3 h4", "h1 h2 h3"} { // a swap that is undone
		if f.setVoters(voters); f.List().Number != number {
			t.Fatalf("it signs a list with the voters %s", voters)
		}
	}
	f.setVoters("h1 h3 h4")
	f.wantCopies(`CA h1, copies [h3 h4], former [h2], successor ""`)
	f.setVoters("h3 h4 h5")
	f.wantCopies(`CA h1, copies [h3 h4 h5], former [h2], successor "h5"`)
	f.handOver()
	f.wantCopies(`CA h5, copies [h3 h4], former [h1 h2], successor ""`)
	f.setVoters("h4 h5 h6")
	f.wantCopies(`CA h5, copies [h4 h6], former [h1 h2 h3], successor ""`)
	if _, err := OpenCopy(f.List(), "h6", f.roots["h6"]); err != nil {
		t.Error(err)
	}
	if _, err := OpenCopy(f.List(), "h1", f.roots["h1"]); !errors.Is(err, ErrNoCopy) {
		t.Errorf("a former holder's copy: %v", err)
	}
	f.must(f.add(f.Server, 7))
	f.checkOneHistory()

	_, err := f.handleReplace(t.Context(), OwnerRequest{})
	f.must(err)
	f.wantCopies(`CA h5, copies [h4 h6], former [], successor ""`)
}

func TestOwnersChoiceOfHoldersStays(t *testing.T) {
	for _, choice := range []OwnerRequest{{Holders: []string{"h2"}}, {None: true}} {
		f := newLaptops(t)
		f.chooseHolders(choice)
		number := f.List().Number
		if f.setVoters("h4 h5 h6"); f.List().Number != number {
			t.Errorf("%+v: it signs a list with the holders %v", choice, f.List().Holders())
		}
	}
}

func TestSuccessorChanges(t *testing.T) {
	f := newLaptops(t)
	invited, err := f.handleInvite(t.Context(), OwnerRequest{})
	f.must(err)
	f.setVoters("h2 h3 h4")
	f.wantCopies(`CA h1, copies [h2 h3], former [], successor ""`) // a takeover would end the invitation
	f.store.Cancel(invited.(Invited).ID)
	f.setVoters("h2 h3 h4")
	f.wantCopies(`CA h1, copies [h2 h3 h4], former [], successor "h4"`)
	named := f.newTakeover("h4")
	f.setVoters("h2 h3 h5")
	f.wantCopies(`CA h1, copies [h2 h3 h5], former [h4], successor "h5"`)
	if named.IfSuccessor = true; !isRefused(named.Take(t.Context())) {
		t.Error("a host takes the CA over with an old list")
	}
	f.Server = f.takeOver("h2") // the owner is faster
	if successor := f.List().Successor(); successor != "" {
		t.Errorf("%s would take the CA from the owner's host", successor)
	}
}

func isRefused(_ *identity.List, err error) bool {
	return errors.Is(err, ErrNotSuccessor) || errors.Is(err, ErrNoCopy)
}

// The agent starts the takeover, and it can write this host's list and ca.crt.
func TestOnlyTheCANamesItsSuccessor(t *testing.T) {
	f := newLaptops(t)
	take := f.newTakeover("h2")
	if take.IfSuccessor = true; !isRefused(take.Take(t.Context())) {
		t.Error("a holder that is not named takes the CA over")
	}
	other, err := identity.NewAuthority(t.TempDir())
	f.must(err)
	l := *f.List()
	l.Copies = new(*l.Copies)
	l.Number, l.Copies.Successor = l.Number+1, "h2"
	l.CA = string(slices.Concat(f.ca, identity.EncodeCertificates(other.Certificate())))
	signed, err := other.SignList(l)
	f.must(errors.Join(err, take.Fleet.Write(signed), os.WriteFile(take.Fleet.Authority, []byte(l.CA), 0o644)))
	if !isRefused(take.Take(t.Context())) {
		t.Error("it takes the CA over by a list of another CA")
	}
}

func TestHandoverTrustsNoOtherCA(t *testing.T) {
	f := newLaptops(t)
	f.setVoters("h2 h3 h4")
	take := f.newTakeover("h4")
	other, err := identity.NewAuthority(t.TempDir())
	f.must(err)
	f.must(os.WriteFile(take.Fleet.Authority, slices.Concat(f.ca, identity.EncodeCertificates(other.Certificate())), 0o644))
	take.IfSuccessor = true
	_, err = take.Take(t.Context())
	f.must(err)
	trusted, err := identity.LoadAuthorities(take.Dir + "/ca.crt")
	if err != nil || len(trusted) != 1 || trusted[0].Equal(other.Certificate()) {
		t.Errorf("the new CA trusts %d certificates: %v", len(trusted), err)
	}
}

// Of an invitation or a confirmation and a takeover, exactly one counts.
func TestExpectedHostPostponesTheMove(t *testing.T) {
	verbs := map[string]func(*Server, context.Context, OwnerRequest) (any, error){"invite": (*Server).handleInvite, "admit": (*Server).handleAdmit}
	for verb, expect := range verbs {
		moving := func(t *testing.T) (*fleet, identity.RosterHost, Takeover) {
			f := newLaptops(t)
			h := f.newcomer(7).Host
			_, err := f.store.NoteAsking(h, time.Now())
			f.must(err)
			f.setVoters("h2 h3 h4")
			take := f.newTakeover("h4")
			take.IfSuccessor = true
			return f, h, take
		}
		t.Run(verb+" first", func(t *testing.T) {
			f, h, take := moving(t)
			f.etcd.before = func() {
				_, err := expect(f.Server, t.Context(), OwnerRequest{Host: h.Name})
				f.must(err)
			}
			if !isRefused(take.Take(t.Context())) {
				t.Fatal("the takeover counts too")
			}
			for i := range f.store.Invitations { // the host has shown its code, and is not listed yet
				f.store.Invitations[i].Host = &h
			}
			f.setVoters("h2 h3 h4")
			f.wantCopies(`CA h1, copies [h2 h3 h4], former [], successor ""`)
			if f.store.expectsHost(f.List().Hosts, time.Now().Add(InvitationTime)) {
				t.Error("a host that never comes holds the CA")
			}
			f.must(f.editAndSign(t.Context(), func(l *identity.List) (bool, error) { return addHost(l, h) }))
			f.setVoters("h2 h3 h4")
			f.handOver()
			f.wantCopies(`CA h4, copies [h2 h3], former [h1], successor ""`)
			f.checkOneHistory()
		})
		t.Run(verb+" second", func(t *testing.T) {
			f, h, take := moving(t)
			f.etcd.before = func() {
				_, err := take.Take(t.Context())
				f.must(err)
			}
			if _, err := expect(f.Server, t.Context(), OwnerRequest{Host: h.Name}); err == nil || !strings.Contains(err.Error(), "h4 has taken the CA over") {
				t.Errorf("the former CA answers: %v", err)
			}
		})
	}
}

// regrowRegister is etcd after a restore.
type regrowRegister struct {
	*fakeRegister
	has bool
}

func (r *regrowRegister) HasRegrow(context.Context) (bool, error) { return r.has, nil }

func TestFirstVotersOfAnOlderRestoreBecomeStandbys(t *testing.T) {
	f := newFleet(t)
	etcd := &regrowRegister{fakeRegister: f.etcd}
	f.newRegister = func(*identity.Authority, *identity.List) Register { return etcd }
	f.must(f.editAndSign(t.Context(), func(l *identity.List) (bool, error) {
		l.Voters, l.First = 5, []string{"h1", "h2", "h3", "h4"}
		return true, nil
	}))
	expect := func(want string) {
		t.Helper()
		f.must(f.releaseFirstVoters(t.Context()))
		if l := f.List(); fmt.Sprint(l.Voters, l.First, len(l.Hosts)) != want {
			t.Fatalf("%d first voters %v of %d hosts, want %s", l.Voters, l.First, len(l.Hosts), want)
		}
	}
	expect("5 [h1 h2 h3 h4] 4") // the controller has not read the number yet
	etcd.has = true
	expect("1 [h1] 4")
	number := f.List().Number
	if expect("1 [h1] 4"); f.List().Number != number {
		t.Error("it signs the same list again")
	}
}
