package identity

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"slices"
)

const (
	handoverHead = "suffrage-handover-1 "
	// maxHandovers is how many replacements of the CA a host may miss.
	maxHandovers = 32
)

// Handover is the next CA's public key, signed by the CA that it replaces.
type Handover struct {
	Next      ed25519.PublicKey `json:"next"`
	Signature []byte            `json:"signature"`
}

// HandOver names the next CA.
func (a *Authority) HandOver(next *Authority) *Handover {
	public := next.publicKey()
	return &Handover{public, ed25519.Sign(a.key.private, append([]byte(handoverHead), public...))}
}

func (a *Authority) publicKey() ed25519.PublicKey { return a.key.private.Public().(ed25519.PublicKey) }

func (h Handover) isSignedBy(ca ed25519.PublicKey) bool {
	return len(h.Next) == ed25519.PublicKeySize && ed25519.Verify(ca, append([]byte(handoverHead), h.Next...), h.Signature)
}

// Succeeds reports whether the list hands over to this CA, and its former CA signed it.
func (a *Authority) Succeeds(l *List) bool {
	return l.Handover != nil && a.publicKey().Equal(l.Handover.Next) && !a.Signed(l)
}

// CompleteHandover moves the handover of a replacement that has ended to the completed ones.
func (l *List) CompleteHandover() {
	l.Handovers, l.Handover = l.lastHandovers(maxHandovers), nil
}

// lastHandovers returns at most n handovers, the oldest first. It includes that of a replacement under way.
func (l *List) lastHandovers(n int) []Handover {
	all := slices.Clone(l.Handovers)
	if l.Handover != nil {
		all = append(all, *l.Handover)
	}
	return all[max(0, len(all)-n):]
}

// HandedOver reports whether a list is of a CA to which this one's key has handed over, perhaps on another host.
func (a *Authority) HandedOver(text []byte) bool {
	_, err := ParseList(text, successors(text, []ed25519.PublicKey{a.publicKey()}))
	return err == nil
}

// parseListOrSuccessor reads a list that one of the CAs signed, or a CA to which they have handed over.
func parseListOrSuccessor(text []byte, trusted []ed25519.PublicKey) (*List, error) {
	l, err := ParseList(text, trusted)
	if errors.Is(err, ErrUnknownSigner) {
		return ParseList(text, successors(text, trusted))
	}
	return l, err
}

// successors follows the handovers in a list from the trusted CAs, and returns the CAs that they lead to. The list is
// not verified yet, so only the handovers' own signatures count.
func successors(text []byte, trusted []ed25519.PublicKey) []ed25519.PublicKey {
	_, body, _ := bytes.Cut(text, []byte("\n"))
	var l List
	if len(text) > MaxList || json.Unmarshal(body, &l) != nil {
		return nil
	}
	reached := slices.Clone(trusted)
	for _, h := range l.lastHandovers(maxHandovers + 1) {
		if slices.ContainsFunc(reached, h.isSignedBy) {
			reached = append(reached, h.Next)
		}
	}
	return reached[len(trusted):]
}
