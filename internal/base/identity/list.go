package identity

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

const (
	// MaxList bounds a signed list, in bytes.
	MaxList = 512 << 10

	// listHead begins a signed list, and what is signed. A certificate never begins so.
	listHead = "suffrage-hosts-1 "
)

// List is the list of hosts that the fleet's authority signed. Of two lists the one with the higher
// number counts. Its JSON fields are added, never renamed: hosts of other versions read them.
type List struct {
	Number uint64       `json:"number"`
	Hosts  []RosterHost `json:"hosts"`
	// Authority is where the process listens that signs lists and admits hosts.
	Authority netip.AddrPort `json:"authority,omitzero"`
	// Voters is how many hosts make the fleet's first cluster, and First who they are so far. The
	// cluster is made once they are that many. Both are empty in a fleet that was set up by hand.
	Voters int      `json:"voters,omitempty"`
	First  []string `json:"first,omitempty"`
	// Removed are the keys of hosts that were taken out. Agents still tell them this list, so that they
	// learn it and stand down. Members and endpoints refuse their certificates.
	Removed []Fingerprint `json:"removed,omitempty"`
	// CA is what ca.crt is to be on all hosts, once the authority was replaced or is being replaced. Empty: it
	// stays as it is.
	CA string `json:"ca,omitempty"`
	// Roots are the hosts' root keys, by name. A host that joined with an older version may have none.
	Roots map[string]Root `json:"roots,omitempty"`
	// Copies is nil in a fleet of an older version, until its owner has chosen.
	Copies *Copies `json:"copies,omitempty"`
	// Retiring are the CAs that must be replaced. An entry goes when no host and no etcd trusts its CA.
	Retiring []Retiring `json:"retiring,omitempty"`
	// Revocable are the keys of listed hosts that a removal can shut out without a new CA. They never had this CA or
	// a copy, and all their certificates have the serial number SerialOf.
	Revocable []Fingerprint `json:"revocable,omitempty"`
	// Revoked are the removed hosts that were revocable. Each is also in Retiring while some etcd may accept it.
	Revoked []Revoked `json:"revoked,omitempty"`
	// Handover is set during a replacement. A former CA that missed it can verify this, but not the list.
	Handover *Handover `json:"handover,omitempty"`
	// Handovers are those of completed replacements, the oldest first. They lead a host that missed some from its
	// own ca.crt to the CA that signed this list.
	Handovers []Handover `json:"handovers,omitempty"`

	text []byte // as it was signed
}

// Copies are the encrypted copies of the CA.
type Copies struct {
	// Want is how many hosts besides the CA's should have one.
	Want int `json:"want"`
	// Chosen is true if the owner named the hosts. The CA then adds none.
	Chosen bool `json:"chosen,omitempty"`
	// Sealed has the copy for each host's root key. The CA's own host has one too.
	Sealed map[string][]byte `json:"sealed,omitempty"`
	// Digest changes when the content of the copies does.
	Digest string `json:"digest,omitempty"`
	// Former are listed hosts that had a copy of this CA. An older list still gives them its key.
	Former []string `json:"former,omitempty"`
	// Successor is the holder that is to take the CA over, because the CA's host has no vote. It stays until the CA
	// runs there.
	Successor string `json:"successor,omitempty"`
}

// Retiring is a CA that must be replaced.
type Retiring struct {
	CA Fingerprint `json:"ca"`
	// Host is a removed host that has a certificate, a token or a copy of that CA. It is empty if the
	// owner asked for the replacement.
	Host string `json:"host,omitempty"`
}

// Signer is the host on which the CA runs.
func (l *List) Signer() RosterHost {
	h, _ := l.Roster().ByAddress(l.Authority.Addr())
	return h
}

// Holders are the other hosts that can take the CA over, sorted.
func (l *List) Holders() []string {
	if l.Copies == nil {
		return nil
	}
	signer := l.Signer().Name
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.Copies.Sealed)), func(name string) bool { return name == signer })
}

// Successor is the host that is to take the CA over, or "".
func (l *List) Successor() string {
	if l.Copies == nil {
		return ""
	}
	return l.Copies.Successor
}

// Exposed are the removed hosts that keep some power until the CA is replaced, sorted.
func (l *List) Exposed() (hosts []string) {
	for _, r := range l.Retiring {
		if r.Host != "" {
			hosts = append(hosts, r.Host)
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// Replacing reports whether a replacement of the CA has begun, and is not complete.
func (l *List) Replacing() bool { return l.Handover != nil || len(authorityKeys([]byte(l.CA))) > 1 }

// Founding reports whether the fleet still waits for its first voters.
func (l *List) Founding() bool { return len(l.First) < l.Voters }

// ErrList is why a text is no list of this fleet.
var ErrList = errors.New("identity: not a signed list of this fleet")

// ErrUnknownSigner is the ErrList of a list whose CA this host does not trust.
var ErrUnknownSigner = fmt.Errorf("%w: no authority of ca.crt signed it", ErrList)

// SignList signs a list. It refuses what cannot stand in a roster.
func (a *Authority) SignList(l List) (*List, error) {
	roster, err := NewRoster(l.Hosts)
	if err != nil {
		return nil, fmt.Errorf("identity: sign the list of hosts: %w", err)
	}
	if l.Number == 0 {
		return nil, errors.New("identity: sign the list of hosts: lists are numbered from 1")
	}
	if err := checkCA(l.CA); err != nil {
		return nil, fmt.Errorf("identity: sign the list of hosts: %w", err)
	}
	l.Hosts = roster.Hosts()
	body, err := json.Marshal(l)
	if err != nil {
		return nil, fmt.Errorf("identity: sign the list of hosts: %w", err)
	}
	signature := ed25519.Sign(a.key.private, append([]byte(listHead), body...))
	l.text = slices.Concat([]byte(listHead), []byte(base64.StdEncoding.EncodeToString(signature)), []byte("\n"), body, []byte("\n"))
	if len(l.text) > MaxList {
		return nil, fmt.Errorf("identity: sign the list of hosts: it is larger than %d KiB, so no host would take it", MaxList>>10)
	}
	return &l, nil
}

// Signed reports whether this authority signed a list, and not the one before it.
func (a *Authority) Signed(l *List) bool {
	_, err := ParseList(l.text, []ed25519.PublicKey{a.publicKey()})
	return err == nil
}

// ParseList reads a list that one of the authorities signed.
func ParseList(text []byte, authorities []ed25519.PublicKey) (*List, error) {
	if len(text) > MaxList {
		return nil, fmt.Errorf("%w: larger than %d KiB", ErrList, MaxList>>10)
	}
	head, body, _ := bytes.Cut(text, []byte("\n"))
	encoded, ok := strings.CutPrefix(string(head), listHead)
	signature, err := base64.StdEncoding.Strict().DecodeString(encoded)
	if !ok || err != nil {
		return nil, fmt.Errorf("%w: its first line is no signature", ErrList)
	}
	body = bytes.TrimSuffix(body, []byte("\n"))
	signed := append([]byte(listHead), body...)
	if !slices.ContainsFunc(authorities, func(k ed25519.PublicKey) bool { return ed25519.Verify(k, signed, signature) }) {
		return nil, ErrUnknownSigner
	}
	var b List
	if err := json.Unmarshal(body, &b); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrList, err)
	}
	roster, err := NewRoster(b.Hosts)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrList, err)
	}
	if err := checkCA(b.CA); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrList, err)
	}
	b.Hosts, b.text = roster.Hosts(), slices.Clone(text)
	return &b, nil
}

// ClaimedHosts returns the hosts of a list whose signature nobody can check, or nil. Give them no rights.
func ClaimedHosts(text []byte) []RosterHost {
	var l List
	if _, body, _ := bytes.Cut(text, []byte("\n")); len(text) > MaxList || json.Unmarshal(body, &l) != nil {
		return nil
	}
	return l.Hosts
}

// checkCA refuses what would leave a host without an authority.
func checkCA(text string) error {
	if text == "" {
		return nil
	}
	all, err := parseCertificates([]byte(text))
	if err == nil && len(authorityKeys([]byte(text))) != len(all) {
		err = errors.New("not all its certificates are authorities")
	}
	if err != nil {
		return fmt.Errorf("its ca.crt: %w", err)
	}
	return nil
}

// Text is the signed list as hosts keep it and send it to each other.
func (l *List) Text() []byte { return l.text }

// Roster is the list as a roster. It was checked when the list was signed.
func (l *List) Roster() *Roster { return build(l.Hosts) }

// Founders are the hosts of the fleet's first cluster, once all of them are known.
func (l *List) Founders() (hosts []RosterHost, all bool) {
	roster := l.Roster()
	for _, name := range l.First {
		if h, ok := roster.ByName(name); ok {
			hosts = append(hosts, h)
		}
	}
	return hosts, l.Voters > 0 && len(hosts) == l.Voters
}

// authorityKeys are the keys of all authorities in a PEM text: two while one replaces the other.
func authorityKeys(data []byte) (keys []ed25519.PublicKey) {
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil || !cert.IsCA {
			continue
		}
		if key, ok := cert.PublicKey.(ed25519.PublicKey); ok {
			keys = append(keys, key)
		}
	}
	return keys
}

// ParseStoredList reads a copy of a host's list and ca.crt as that host does. So it follows handovers to a later CA.
func ParseStoredList(text, authorities []byte) (*List, error) {
	return parseListOrSuccessor(text, authorityKeys(authorities))
}

// ParseListBy reads a list that an authority of this PEM text signed.
func ParseListBy(text, authorities []byte) (*List, error) {
	return ParseList(text, authorityKeys(authorities))
}
