package admission

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
)

const (
	// InvitationTime is how long an unused code is valid.
	InvitationTime = 15 * time.Minute
	// ContinueTime is how long the host that used a code may use it again, after an interruption.
	ContinueTime = 24 * time.Hour

	maxInvitations = 100
	maxAsking      = 16
)

// Invitation is a code without its secret.
type Invitation struct {
	// ID is the short name by which the owner knows it.
	ID string `json:"id"`
	// Secret is the SHA-256 of the code's secret.
	Secret string    `json:"secret"`
	Until  time.Time `json:"until"`
	// Host is the host that has used it, or nil.
	Host *identity.RosterHost `json:"host,omitempty"`
	// By is the voter on which it was made, unless that is the CA's host.
	By string `json:"by,omitempty"`
}

// Asking is a host that wants to join without a code, and needs the owner's confirmation.
type Asking struct {
	Host identity.RosterHost `json:"host"`
	// Until is when it is forgotten, unless it asks again.
	Until time.Time `json:"until"`
	// Admitted: the owner confirmed its fingerprint.
	Admitted bool `json:"admitted,omitempty"`
	// By is the voter on which it was confirmed, unless that is the CA's host.
	By string `json:"by,omitempty"`
	// Proof is a K3s server's signature of Host, made with the key of its etcd.
	Proof []byte `json:"proof,omitempty"`
	// Replaces is the listed key that the owner has allowed it to replace.
	Replaces identity.Fingerprint `json:"replaces,omitzero"`
}

// Store has the open invitations, and the hosts that ask without one.
type Store struct {
	Invitations []Invitation `json:"invitations"`
	Asking      []Asking     `json:"asking"`
}

// These are the errors of a Store.
var (
	ErrWrongCode = errors.New("the fleet does not know this code, or it was cancelled")
	ErrLateCode  = errors.New("the code is older than 15 minutes")
	ErrUsedCode  = errors.New("another host has used this code, and a code is good for one host")
	ErrTooMany   = advice.Errorf("too many invitations are open: %s", advice.Sudo("suffrage host pending"))
)

// hashSecret returns the form in which a code's secret is stored: its SHA-256, in hexadecimal digits.
func hashSecret(secret [16]byte) string {
	sum := sha256.Sum256(secret[:])
	return hex.EncodeToString(sum[:])
}

// DropExpired drops the invitations that nobody can use any more, and the hosts that have stopped asking.
func (s *Store) DropExpired(now time.Time) {
	s.Invitations = slices.DeleteFunc(s.Invitations, func(i Invitation) bool { return !now.Before(i.Until.Add(ContinueTime)) })
	s.Asking = slices.DeleteFunc(s.Asking, func(a Asking) bool { return !now.Before(a.Until) })
}

// Invite adds an invitation for a code.
func (s *Store) Invite(c Code, now time.Time) (Invitation, error) {
	s.DropExpired(now)
	if s.countOpen(now) >= maxInvitations {
		return Invitation{}, ErrTooMany
	}
	secret := hashSecret(c.Secret)
	i := Invitation{ID: secret[:6], Secret: secret, Until: now.Add(InvitationTime)}
	s.Invitations = append(s.Invitations, i)
	return i, nil
}

// cloneInvitations returns a Store in which a code can be tried without using it up.
func (s *Store) cloneInvitations() *Store { return &Store{Invitations: slices.Clone(s.Invitations)} }

// countOpen counts the invitations that a new host could use now.
func (s *Store) countOpen(now time.Time) (n int) {
	for _, i := range s.Invitations {
		if i.Host == nil && now.Before(i.Until) {
			n++
		}
	}
	return n
}

// expectsHost reports whether the owner has invited or confirmed a host that is not listed yet.
func (s *Store) expectsHost(listed []identity.RosterHost, now time.Time) bool {
	invited := slices.ContainsFunc(s.Invitations, func(i Invitation) bool {
		return now.Before(i.Until) && (i.Host == nil || !hasKey(listed, i.Host.Fingerprint))
	})
	return invited || slices.ContainsFunc(s.Asking, func(a Asking) bool {
		return now.Before(a.Until) && a.Admitted && !hasKey(listed, a.Host.Fingerprint)
	})
}

// hasKey reports whether one of the hosts has this key.
func hasKey(hosts []identity.RosterHost, key identity.Fingerprint) bool {
	return slices.ContainsFunc(hosts, func(h identity.RosterHost) bool { return h.Fingerprint == key })
}

// UseCode marks the invitation with this secret as used by a host, or returns why that host cannot use it.
// The first host that uses a code may use it again for a day.
func (s *Store) UseCode(secret [16]byte, h identity.RosterHost, now time.Time) error {
	sum := []byte(hashSecret(secret))
	for n := range s.Invitations {
		i := &s.Invitations[n]
		if subtle.ConstantTimeCompare([]byte(i.Secret), sum) != 1 {
			continue
		}
		switch {
		case i.Host != nil && i.Host.Fingerprint != h.Fingerprint:
			return ErrUsedCode
		case i.Host != nil && !now.Before(i.Until.Add(ContinueTime)), i.Host == nil && !now.Before(i.Until):
			return ErrLateCode
		}
		i.Host = &h
		return nil
	}
	return ErrWrongCode
}

// Cancel drops the invitation with this ID or host name, and the asking hosts of this name. It reports
// whether it found one.
func (s *Store) Cancel(name string) bool {
	before := len(s.Invitations) + len(s.Asking)
	s.Invitations = slices.DeleteFunc(s.Invitations, func(i Invitation) bool {
		return i.ID == name || i.Host != nil && i.Host.Name == name
	})
	s.Asking = slices.DeleteFunc(s.Asking, func(a Asking) bool { return a.Host.Name == name })
	return len(s.Invitations)+len(s.Asking) < before
}

// NoteAsking records that a host without a code asks to join, and reports whether the owner has admitted
// it. It fails if too many hosts are asking.
func (s *Store) NoteAsking(h identity.RosterHost, now time.Time) (admitted bool, err error) {
	s.DropExpired(now)
	for n := range s.Asking {
		if a := &s.Asking[n]; a.Host == h {
			a.Until = now.Add(InvitationTime)
			return a.Admitted, nil
		}
	}
	if len(s.Asking) >= maxAsking {
		return false, errors.New("too many hosts ask at the moment: try again in 15 minutes, or use a code")
	}
	s.Asking = append(s.Asking, Asking{Host: h, Until: now.Add(InvitationTime)})
	return false, nil
}

// noteInvitedAsking records that a reinstalled server with a valid code asks, and reports whether the owner has confirmed
// its key. The number of codes limits these hosts, so strangers cannot crowd them out.
func (s *Store) noteInvitedAsking(h identity.RosterHost, proof []byte, now time.Time) (confirmed bool) {
	s.DropExpired(now)
	s.Asking = slices.DeleteFunc(s.Asking, func(a Asking) bool { return a.Host.Fingerprint == h.Fingerprint && a.Host != h })
	i := slices.IndexFunc(s.Asking, func(a Asking) bool { return a.Host == h })
	if i < 0 {
		i = len(s.Asking)
		s.Asking = append(s.Asking, Asking{Host: h})
	}

	s.Asking[i].Until, s.Asking[i].Proof = now.Add(InvitationTime), proof
	return !s.Asking[i].Replaces.IsZero()
}

// noteProof keeps the newest proof of a host that asks.
func (s *Store) noteProof(h identity.RosterHost, proof []byte) {
	for n := range s.Asking {
		if s.Asking[n].Host == h {
			s.Asking[n].Proof = proof
		}
	}
}

// mayReplace reports whether the owner has confirmed that a host replaces this key.
func (s *Store) mayReplace(h identity.RosterHost, old identity.Fingerprint) bool {
	return slices.ContainsFunc(s.Asking, func(a Asking) bool { return a.Host == h && a.Replaces == old })
}

// Admit marks an asking host as confirmed by the owner, and returns it. The fingerprint may be zero, unless
// several hosts ask under that name.
func (s *Store) Admit(name string, fingerprint identity.Fingerprint, now time.Time) (identity.RosterHost, error) {
	s.DropExpired(now)
	var found []*Asking
	for n := range s.Asking {
		if a := &s.Asking[n]; a.Host.Name == name && (fingerprint.IsZero() || a.Host.Fingerprint == fingerprint) {
			found = append(found, a)
		}
	}
	switch len(found) {
	case 0:
		return identity.RosterHost{}, advice.Errorf("no host asks by the name %s: %s", name, advice.Sudo("suffrage host pending"))
	case 1:
		found[0].Admitted = true
		found[0].Until = now.Add(InvitationTime)
		return found[0].Host, nil
	}
	return identity.RosterHost{}, fmt.Errorf("%d hosts ask by the name %s: say which with --fingerprint", len(found), name)
}

// Revoke drops what would let a removed key in again. A reinstalled host of the same name keeps its code.
func (s *Store) Revoke(key identity.Fingerprint) {
	s.Invitations = slices.DeleteFunc(s.Invitations, func(i Invitation) bool { return i.Host != nil && i.Host.Fingerprint == key })
	s.Asking = slices.DeleteFunc(s.Asking, func(a Asking) bool { return a.Host.Fingerprint == key })
}

// noteInviter records the voter on which an invitation was made.
func (s *Store) noteInviter(id, voter string) {
	for n := range s.Invitations {
		if s.Invitations[n].ID == id {
			s.Invitations[n].By = voter
		}
	}
}

// noteAdmitter records the voter on which a host was confirmed.
func (s *Store) noteAdmitter(h identity.RosterHost, voter string) {
	for n := range s.Asking {
		if s.Asking[n].Host == h {
			s.Asking[n].By = voter
		}
	}
}

// CancelBy drops the invitations and confirmations that were made on a host. A thief may have made them.
func (s *Store) CancelBy(host string) {
	s.Invitations = slices.DeleteFunc(s.Invitations, func(i Invitation) bool { return i.By == host })
	s.Asking = slices.DeleteFunc(s.Asking, func(a Asking) bool { return a.By == host })
}
