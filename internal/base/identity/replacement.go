package identity

import (
	"crypto/ed25519"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"suffrage/internal/base/durable"
)

// Replacement says that a host has restored its fleet's data into a new cluster. The host signs it with the
// key that it had in the old fleet, because the old hosts know no other. It stays valid after that key is gone.
// A reinstalled host has no such key, and signs nothing. An old host that joins it signs in its place.
type Replacement struct {
	// Cluster is the ID of the old cluster. It is empty if the host had no datastore.
	Cluster   string            `json:"cluster,omitempty"`
	At        time.Time         `json:"at"`
	Key       ed25519.PublicKey `json:"key"`
	Signature []byte            `json:"signature"`
	// Address is where a host that passes r on has joined the new fleet. It is zero in the restore's own Replacement.
	Address netip.Addr `json:"address,omitzero"`

	// The host that fetches the Replacement sets the fields below.

	// FoundAt names the listed host whose address has given an unsigned one.
	FoundAt Fingerprint `json:"found_at,omitzero"`
	// Unconfirmed is true while no voter has signed it, and the fetcher has not seen the new cluster. It is only a warning then.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// KeptRunning is true once the fetcher's etcd was left running beside this Replacement.
	KeptRunning bool `json:"kept_running,omitempty"`
	// Outlived has the times of the restores after whose Replacement the fetcher's cluster still had its quorum.
	Outlived []time.Time `json:"outlived,omitempty"`
}

// maxOutlived bounds Replacement.Outlived.
const maxOutlived = 16

// HasOutlived reports whether the fetcher of r has kept its quorum after it learned of a restore. All Replacements of one
// restore have the same time, whoever has signed them.
func (r Replacement) HasOutlived(restore Replacement) bool {
	return slices.ContainsFunc(r.Outlived, restore.At.Equal)
}

// IsExpired reports whether r keeps a server off only while the new cluster serves. The restore may have been a rehearsal.
func (r Replacement) IsExpired() bool { return r.HasOutlived(r) }

// WithExpiry returns r as expired, or as not expired.
func (r Replacement) WithExpiry(isExpired bool) Replacement {
	r.Outlived = slices.DeleteFunc(slices.Clone(r.Outlived), r.At.Equal)
	if isExpired {
		r.Outlived = append(r.Outlived[max(0, len(r.Outlived)+1-maxOutlived):], r.At)
	}
	return r
}

// IsBinding reports whether r by itself keeps a server off.
func (r Replacement) IsBinding() bool { return !r.Unconfirmed && !r.IsExpired() && !r.IsDoubtful() }

// Supersede returns what a host stores when it fetches r and has stored kept, which may be nil. ok is false if kept stays.
// So an expired Replacement hides no later restore, and a mere claim ends no alarm.
func (r Replacement) Supersede(kept *Replacement) (next Replacement, ok bool) {
	if kept == nil {
		return r, r.IsCredible()
	}
	r.Outlived = kept.Outlived
	if r.At.Equal(kept.At) {
		r.KeptRunning = kept.KeptRunning
		isFromRestorer := kept.Address.IsValid() && !r.Address.IsValid()
		return r, !r.Unconfirmed && (kept.Unconfirmed || isFromRestorer)
	}
	return r, !r.Unconfirmed && !kept.IsBinding() && (kept.Unconfirmed || !r.IsExpired())
}

// FetchedFrom returns r as a host's answer. It replaces what that host has put into the fetcher's fields.
func (r Replacement) FetchedFrom(h RosterHost) Replacement {
	r.FoundAt, r.Unconfirmed, r.KeptRunning, r.Outlived = Fingerprint{}, true, false, nil
	r.Address = r.Address.WithZone("") // a zone can be any text
	if len(r.Signature) == 0 {
		r.FoundAt = h.Fingerprint
	}
	return r
}

// IsSigned reports whether r comes from a host that had its old key.
func (r Replacement) IsSigned() bool { return r.FoundAt.IsZero() }

// IsCredible reports whether r is worth telling the owner. Any machine can give an unsigned one.
func (r Replacement) IsCredible() bool { return r.IsSigned() || !r.Unconfirmed }

// IsDoubtful reports whether r was only passed on, and has met a cluster that runs. The restore may have been a rehearsal.
func (r Replacement) IsDoubtful() bool { return r.Address.IsValid() && r.KeptRunning }

// signed is the text that the signature covers. Nothing else that a host's key signs begins so.
func (r Replacement) signed() []byte {
	return fmt.Appendf(nil, "suffrage replacement 1\n%q\n%d\n", r.Cluster, r.At.Unix())
}

// SignReplacement says that the cluster of this key's fleet was replaced.
func (k *Key) SignReplacement(cluster string, at time.Time) Replacement {
	r := Replacement{Cluster: cluster, At: at.UTC().Truncate(time.Second), Key: k.private.Public().(ed25519.PublicKey)}
	r.Signature = ed25519.Sign(k.private, r.signed())
	return r
}

// Restorer returns the host of the roster that signed r, or at whose address it was found. ok is false if there is none.
func (r Replacement) Restorer(roster *Roster) (host RosterHost, ok bool) {
	if !r.IsSigned() {
		return roster.ByFingerprint(r.FoundAt)
	}
	if len(r.Key) != ed25519.PublicKeySize || !ed25519.Verify(r.Key, r.signed(), r.Signature) {
		return host, false
	}
	key, err := FingerprintOf(r.Key)
	if err != nil {
		return host, false
	}
	return roster.ByFingerprint(key)
}

// FormerFleet is a fleet that this host has replaced. Its Hosts may ask for the Replacement.
type FormerFleet struct {
	Replacement Replacement   `json:"replacement"`
	Hosts       []Fingerprint `json:"hosts"`
}

// maxFormerFleets is how many restores a host remembers.
const maxFormerFleets = 4

// FormerFleetsFile has the Replacements that this host hands out.
func (s Source) FormerFleetsFile() string {
	return filepath.Join(filepath.Dir(s.List), "former-fleets.json")
}

// ReplacedFile is where a host of the old fleet keeps the Replacement.
func (s Source) ReplacedFile() string { return filepath.Join(filepath.Dir(s.List), "replaced.json") }

// AddFormerFleet stores a fleet that this host has replaced. It can be repeated.
func (s Source) AddFormerFleet(f FormerFleet) error {
	all := slices.DeleteFunc(s.formerFleets(), func(o FormerFleet) bool { return o.Replacement.Key.Equal(f.Replacement.Key) })
	all = append([]FormerFleet{f}, all...)
	return writeJSON(s.FormerFleetsFile(), all[:min(len(all), maxFormerFleets)])
}

func (s Source) formerFleets() (all []FormerFleet) {
	if s.List == "" || readJSON(s.FormerFleetsFile(), &all) != nil {
		return nil
	}
	return all
}

// ReplacementFor returns the Replacement of the peer's fleet, or nil if this host has not replaced that.
func (s Source) ReplacementFor(state tls.ConnectionState) *Replacement {
	peer, err := peerKey(state)
	if err != nil {
		return nil
	}
	for _, f := range s.formerFleets() {
		if slices.Contains(f.Hosts, peer) {
			return &f.Replacement
		}
	}
	return nil
}

// KeepReplacement stores that this host's own fleet was replaced.
func (s Source) KeepReplacement(r Replacement) error { return writeJSON(s.ReplacedFile(), r) }

// LearnReplacement stores a fetched Replacement if it supersedes the stored one, and reports whether it does.
func (s Source) LearnReplacement(roster *Roster, r Replacement) (isNew bool, err error) {
	if r, isNew = r.Supersede(s.KeptReplacement(roster)); isNew {
		err = s.KeepReplacement(r)
	}
	return isNew, err
}

// KeptReplacement returns the stored Replacement, or nil. It counts only while its Restorer is in the roster,
// so it ends when this host joins the new fleet, or when the old fleet removes that host.
func (s Source) KeptReplacement(roster *Roster) *Replacement {
	var r Replacement
	if s.List == "" || readJSON(s.ReplacedFile(), &r) != nil {
		return nil
	}
	if _, ok := r.Restorer(roster); !ok {
		return nil
	}
	return &r
}

func readJSON(path string, v any) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(json.NewDecoder(io.LimitReader(f, maxFormerFleets*MaxList)).Decode(v), f.Close())
}

func writeJSON(path string, v any) error {
	data, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return durable.WriteFile(path, data, 0o644)
}
