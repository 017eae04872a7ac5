package admission

import (
	"context"
	"crypto"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
)

// A K3s server with a fresh system joins its cluster by K3s's steps. It then votes at a listed address, without the
// listed key. It keeps its vote, and the list takes its new key:
//
//  1. The host asks to join, with a proof: its etcd's key signs its new key.
//  2. On another voter the owner confirms the new key. That voter checks the proof against the certificate that etcd
//     shows at the address. The CA cannot do that, because it has none of K3s's certificates.
//  3. The host asks again. If the old key is silent, one signed list replaces it.

// proofHeader carries Newcomer.Proof. The CA refuses a Request with a field that it does not know.
const proofHeader = "Suffrage-Etcd-Proof"

// maxProof is the size of a signature by an RSA key of 8,192 bits, in bytes.
const maxProof = 1024

// proofText is what a proof signs. No TLS handshake signs a text that begins like this.
func proofText(h identity.RosterHost) []byte {
	return fmt.Appendf(nil, "suffrage-reinstall-1 %s %s %s", h.Name, h.Address, h.Fingerprint)
}

// SignProof signs a host's name, address and key with the key of its etcd's server certificate.
func SignProof(etcdKey crypto.Signer, h identity.RosterHost) ([]byte, error) {
	if _, signsWholeText := etcdKey.Public().(ed25519.PublicKey); signsWholeText {
		return etcdKey.Sign(rand.Reader, proofText(h), crypto.Hash(0))
	}

	digest := sha256.Sum256(proofText(h))
	return etcdKey.Sign(rand.Reader, digest[:], crypto.SHA256)
}

// CheckProof returns nil if the key of etcd's certificate has signed this host. The caller verifies the certificate.
func CheckProof(etcd *x509.Certificate, h identity.RosterHost, proof []byte) error {
	algorithms := map[x509.PublicKeyAlgorithm]x509.SignatureAlgorithm{
		x509.ECDSA: x509.ECDSAWithSHA256, x509.RSA: x509.SHA256WithRSA, x509.Ed25519: x509.PureEd25519,
	}
	return etcd.CheckSignature(algorithms[etcd.PublicKeyAlgorithm], proofText(h), proof)
}

// FindPredecessor returns the listed host that has a new host's address, and another key.
func FindPredecessor(l *identity.List, h identity.RosterHost) (identity.RosterHost, bool) {
	old, isTaken := l.Roster().ByAddress(h.Address)
	return old, isTaken && !hasKey(l.Hosts, h.Fingerprint)
}

// isReinstalled reports whether a host claims to be a K3s server at the address of a listed one. The caller holds mu.
func (s *Server) isReinstalled(h identity.RosterHost, proof []byte) bool {
	_, hasPredecessor := FindPredecessor(s.list, h)
	return s.kubernetes != nil && hasPredecessor && len(proof) > 0
}

// checkNewKeyConfirmed lets a reinstalled server with a valid code pass once the owner has confirmed its key. Until
// then it notes the host as asking. The caller holds mu.
func (s *Server) checkNewKeyConfirmed(h identity.RosterHost, proof []byte, now time.Time) error {
	isConfirmed := s.store.noteInvitedAsking(h, proof, now)
	if err := s.saveStore(); err != nil || isConfirmed { // the host does not keep asking, so a restart must not forget it
		return err
	}
	return newRefused(NewKey, "the fleet lists its address with another key, as after a reinstallation")
}

// handleReadmit confirms the new key of a reinstalled server. The command that sends it has checked the proof.
func (s *Server) handleReadmit(ctx context.Context, cmd OwnerRequest) (any, error) {
	if err := s.postponeMove(ctx); err != nil {
		return nil, err
	}

	s.store.DropExpired(time.Now())
	i := slices.IndexFunc(s.store.Asking, func(a Asking) bool { return a.Host.Name == cmd.Host && a.Host.Fingerprint == cmd.Fingerprint })
	if i < 0 || !s.isReinstalled(s.store.Asking[i].Host, s.store.Asking[i].Proof) {
		return nil, advice.Errorf("no reinstalled server asks by the name %s with that key: %s",
			cmd.Host, advice.Sudo("suffrage host pending"))
	}

	// A trial, so that the owner hears of an obstacle now.
	asking := &s.store.Asking[i]
	old, _ := FindPredecessor(s.list, asking.Host)
	if err := s.replaceKey(ctx, new(*s.list), old, asking.Host); err != nil {
		return nil, fmt.Errorf("nothing was changed: %w", err)
	}

	asking.Admitted, asking.Replaces, asking.By = true, old.Fingerprint, cmd.from
	asking.Until = time.Now().Add(InvitationTime)
	return asking.Host, s.saveStore()
}

// addOrReplaceHost puts a host that joins on a list. It returns the host whose key the new one replaces, if the owner
// has confirmed that. The caller holds mu.
func (s *Server) addOrReplaceHost(ctx context.Context, l *identity.List, h identity.RosterHost) (*identity.RosterHost, bool, error) {
	old, hasPredecessor := FindPredecessor(l, h)
	if !hasPredecessor || !s.store.mayReplace(h, old.Fingerprint) {
		changed, err := addHost(l, h)
		return nil, changed, err
	}

	return &old, true, s.replaceKey(ctx, l, old, h)
}

// replaceKey removes a host from a list, and adds its successor at the same address. It refuses while the old key answers.
// The old host's certificates name that address too, so the list asks for a new CA.
func (s *Server) replaceKey(ctx context.Context, l *identity.List, old, h identity.RosterHost) error {
	if s.agentAnswers(ctx, old.Name) {
		return advice.Errorf("%s still answers with its listed key. To stop that agent, run %s; then run the same command again",
			old.Name, advice.Sudo("systemctl stop suffrage-agent").On(old.Name))
	}

	wasChosenHolder := slices.Contains(l.Holders(), old.Name) && l.Copies.Chosen
	if err := removeHost(l, old.Name, true); err != nil {
		return err
	}
	s.noteRemovedHost(l, old)
	if _, err := addHost(l, h); err != nil {
		return err
	}

	if wasChosenHolder { // addCopies never changes the owner's choice
		setHolders(l, append(l.Holders(), h.Name))
	}
	return nil
}

// newTakenRefusal says why a list cannot take a host. A host with a proof is a K3s server, which cannot choose its name.
func newTakenRefusal(l *identity.List, h identity.RosterHost, proof []byte, err error) *Refused {
	taken := newRefused(Taken, "%v", err)
	namesake, isNameTaken := l.Roster().ByName(h.Name)
	isElsewhere := isNameTaken && namesake.Address != h.Address && namesake.Fingerprint != h.Fingerprint
	if isElsewhere && len(proof) > 0 {
		taken = newRefused(Taken, "the fleet has a host %s already, at %s: if that host is gone, run %s; then run the same command again",
			h.Name, namesake.Address, advice.Sudo("suffrage host replace %s", h.Name).On("another voter"))
	}
	taken.SawProof = len(proof) > 0
	return taken
}
