package admission

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"suffrage/internal/base/identity"
)

// wipedAgents are agents of which h2's answers only while oldKeyAnswers is set.
type wipedAgents struct {
	Agents
	oldKeyAnswers *atomic.Bool
}

func (w wipedAgents) List(ctx context.Context, host string, after uint64) ([]byte, error) {
	if host == "h2" && !w.oldKeyAnswers.Load() {
		return nil, errors.New("connection refused")
	}
	return w.Agents.List(ctx, host, after)
}

// reinstalledFleet is a fleet beside K3s. Its voter h2 had a copy of the CA, and has a fresh system.
type reinstalledFleet struct {
	*fleet
	kube          *fakeKubernetes
	old           identity.RosterHost
	oldKeyAnswers atomic.Bool
	h2            Newcomer
	root          *identity.Key
}

func newReinstalledFleet(t *testing.T, holders ...string) *reinstalledFleet {
	f := &reinstalledFleet{fleet: newFleet(t), kube: &fakeKubernetes{name: "ours"}}
	f.kubernetes = f.kube
	f.chooseHolders(OwnerRequest{Holders: holders})
	f.Server.agents = wipedAgents{f.rig.agents, &f.oldKeyAnswers}
	f.old, _ = f.List().Roster().ByName("h2")

	var err error
	f.root, err = identity.GenerateKey()
	f.must(err)
	root, err := f.root.Root()
	f.must(err)
	f.h2 = f.newcomer(2)
	f.h2.K3s, f.h2.Root, f.h2.Proof = "ours", &root, []byte("the voter checks this")

	// Without Run there is no upkeep, whose calls would race with the test.
	server := f.newPublicServer()
	listener, err := net.Listen("tcp", f.at.String())
	f.must(err)
	go server.ServeTLS(listener, "", "") //nolint:errcheck // it ends with Close
	t.Cleanup(func() { f.must(server.Close()) })
	return f
}

func (f *reinstalledFleet) invite() Code {
	code := NewCode(f.Fingerprint())
	_, err := f.store.Invite(code, time.Now())
	f.must(err)
	return code
}

func (f *reinstalledFleet) confirm(h identity.RosterHost) error {
	_, err := f.handleReadmit(f.t.Context(), OwnerRequest{Host: h.Name, Fingerprint: h.Fingerprint, from: "h3"})
	return err
}

func (f *reinstalledFleet) wantRefusal(n Newcomer, code Code, want Reason) Refused {
	f.t.Helper()
	_, err := n.Join(f.t.Context(), code)
	refusal, _ := errors.AsType[*Refused](err)
	if refusalReason(err) != want || !hasKey(f.List().Hosts, f.old.Fingerprint) {
		f.t.Fatalf("got %v, want the refusal %s and the old key on the list", err, want)
	}
	return *refusal
}

func TestReinstalledServerGetsANewKey(t *testing.T) {
	for name, c := range map[string]struct {
		holders []string
		newName string
	}{
		"the CA has chosen the holders": {newName: "h2"},
		"the owner has chosen them":     {holders: []string{"h2"}, newName: "h2"},
		"it has another name":           {newName: "h9"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newReinstalledFleet(t, c.holders...)
			f.h2.Host.Name, f.etcd.voters[1] = c.newName, c.newName
			code := f.invite()
			f.wantRefusal(f.h2, code, NewKey)
			f.wantRefusal(f.h2, code, NewKey) // asking again confirms nothing

			f.store = Store{}
			f.must(f.loadStore()) // as after a restart of the CA
			f.must(f.confirm(f.h2.Host))
			for range 2 { // the second time after an interruption
				_, err := f.h2.Join(t.Context(), code)
				f.must(err)
			}

			l := f.List()
			if listed, _ := l.Roster().ByAddress(f.old.Address); listed != f.h2.Host || len(l.Hosts) != 4 {
				t.Errorf("the hosts are %v", l.Hosts)
			}
			if !slices.Contains(l.Removed, f.old.Fingerprint) || !slices.Equal(f.kube.revoked, []string{TokenID(f.old.Fingerprint)}) {
				t.Errorf("the old key is not revoked: removed %v, tokens %v", l.Removed, f.kube.revoked)
			}
			if !slices.Equal(l.Exposed(), []string{"h2"}) {
				t.Errorf("the list asks for a new CA because of %v", l.Exposed())
			}
			if _, err := OpenCopy(l, c.newName, f.root); err != nil {
				t.Errorf("its new root key: %v", err)
			}
			if _, err := OpenCopy(l, c.newName, f.roots["h2"]); err == nil {
				t.Error("the old root key opens the new copy")
			}

			replacement, err := f.finishCAReplacement()
			if err != nil || !replacement.Done || len(f.List().Retiring) > 0 {
				t.Errorf("a new CA: %+v, %v", replacement, err)
			}
		})
	}
}

// finishCAReplacement replaces the CA while all agents answer.
func (f *reinstalledFleet) finishCAReplacement() (Replacement, error) {
	f.oldKeyAnswers.Store(true) // the fake knows only names
	r, err := f.handleReplace(f.t.Context(), OwnerRequest{})
	return r.(Replacement), err
}

func TestReinstalledServerWithoutACode(t *testing.T) {
	f := newReinstalledFleet(t)
	if _, err := f.h2.Ask(t.Context(), f.Fingerprint()); refusalReason(err) != Waits {
		t.Fatalf("a stranger learns more than that it waits: %v", err)
	}
	f.must(f.confirm(f.h2.Host))
	if _, err := f.h2.Ask(t.Context(), f.Fingerprint()); err != nil || !hasKey(f.List().Hosts, f.h2.Host.Fingerprint) {
		t.Errorf("after the confirmation: %v", err)
	}
}

func TestListedKeyStays(t *testing.T) {
	t.Run("without a proof", func(t *testing.T) {
		f := newReinstalledFleet(t)
		f.h2.Proof = nil
		if r := f.wantRefusal(f.h2, f.invite(), Taken); !r.Advice().Has("suffrage", "host", "replace", "h2") {
			t.Errorf("a reinstalled standby hears: %v", r)
		}
		if _, err := f.h2.Ask(t.Context(), f.Fingerprint()); refusalReason(err) != Waits || f.confirm(f.h2.Host) == nil {
			t.Errorf("the owner can confirm it; it hears: %v", err)
		}
	})
	t.Run("at another address", func(t *testing.T) {
		f := newReinstalledFleet(t)
		f.h2.Host.Address = hostN(9).Address
		if r := f.wantRefusal(f.h2, f.invite(), Taken); !r.SawProof || strings.Contains(r.Text, "--name") {
			t.Errorf("a server, which cannot choose its name, hears: %+v", r)
		}
	})
	t.Run("with Suffrage's etcd", func(t *testing.T) {
		f := newReinstalledFleet(t)
		f.kubernetes = nil
		f.wantRefusal(f.h2, f.invite(), Taken)
	})
	t.Run("if the owner has confirmed another key", func(t *testing.T) {
		f := newReinstalledFleet(t)
		other := f.newcomer(2)
		other.K3s, other.Proof = f.h2.K3s, f.h2.Proof
		code := f.invite()
		f.wantRefusal(other, code, NewKey)
		f.wantRefusal(f.h2, f.invite(), NewKey)
		f.must(f.confirm(f.h2.Host))
		f.wantRefusal(other, code, NewKey)
	})
	t.Run("after the plain confirmation of an older version", func(t *testing.T) {
		f := newReinstalledFleet(t)
		code := f.invite()
		f.wantRefusal(f.h2, code, NewKey)
		if _, err := f.handleAdmit(t.Context(), OwnerRequest{Host: "h2"}); err == nil || !strings.Contains(err.Error(), "on h1") {
			t.Errorf("it hears: %v", err)
		}
		f.wantRefusal(f.h2, f.invite(), NewKey)
	})
	t.Run("while it answers", func(t *testing.T) {
		f := newReinstalledFleet(t)
		code := f.invite()
		f.wantRefusal(f.h2, code, NewKey)
		f.oldKeyAnswers.Store(true)
		if err := f.confirm(f.h2.Host); err == nil || !strings.Contains(err.Error(), "still answers") {
			t.Errorf("the confirmation: %v", err)
		}

		f.oldKeyAnswers.Store(false)
		f.must(f.confirm(f.h2.Host))
		f.oldKeyAnswers.Store(true)
		f.wantRefusal(f.h2, code, Taken)
	})
}

func TestProofBindsNameAddressAndKey(t *testing.T) {
	r := newRig(t)
	curve, curveErr := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	modulus, modulusErr := rsa.GenerateKey(rand.Reader, 2048)
	_, edwards, edwardsErr := ed25519.GenerateKey(nil)
	r.must(errors.Join(curveErr, modulusErr, edwardsErr))

	h := r.newcomer(2).Host
	renamed, moved, rekeyed := h, h, r.newcomer(2).Host
	renamed.Name, moved.Address = "h3", hostN(3).Address
	for algorithm, key := range map[x509.PublicKeyAlgorithm]crypto.Signer{x509.ECDSA: curve, x509.RSA: modulus, x509.Ed25519: edwards} {
		cert := &x509.Certificate{PublicKeyAlgorithm: algorithm, PublicKey: key.Public()}
		proof, err := SignProof(key, h)
		r.must(errors.Join(err, CheckProof(cert, h, proof)))
		for _, other := range []identity.RosterHost{renamed, moved, rekeyed} {
			if CheckProof(cert, other, proof) == nil {
				t.Errorf("%s: the proof of %v is valid for %v", algorithm, h, other)
			}
		}
	}
}
