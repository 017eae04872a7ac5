package identity

import (
	"crypto/ecdh"
	"crypto/hpke"
	"encoding/base64"
	"errors"
	"fmt"
)

// Root is the public half of a host's root key. Only root can read that key, unlike the host's key. It
// proves a command of the owner to the CA, and opens the host's copy of the CA.
type Root struct {
	Key Fingerprint
	// sealing is the X25519 key to which copies are encrypted.
	sealing [32]byte
}

// sealInfo binds a ciphertext to its use.
const sealInfo = "suffrage CA copy 1"

func (k *Key) opener() (hpke.PrivateKey, error) {
	return hpke.DHKEM(ecdh.X25519()).DeriveKeyPair(k.private.Seed())
}

// Root returns the public half of a root key.
func (k *Key) Root() (Root, error) {
	opener, err := k.opener()
	if err != nil {
		return Root{}, fmt.Errorf("identity: derive the root key: %w", err)
	}
	return Root{k.Fingerprint(), [32]byte(opener.PublicKey().Bytes())}, nil
}

// Seal encrypts a secret with HPKE (RFC 9180). Only the root key opens it.
func (r Root) Seal(secret []byte) ([]byte, error) {
	public, err := hpke.DHKEM(ecdh.X25519()).NewPublicKey(r.sealing[:])
	if err != nil {
		return nil, err
	}
	return hpke.Seal(public, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), []byte(sealInfo), secret)
}

// Open decrypts what Seal encrypted to this key.
func (k *Key) Open(sealed []byte) ([]byte, error) {
	opener, err := k.opener()
	if err != nil {
		return nil, err
	}
	return hpke.Open(opener, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), []byte(sealInfo), sealed)
}

// MarshalText writes both public keys in base64.
func (r Root) MarshalText() ([]byte, error) {
	return base64.StdEncoding.AppendEncode(nil, append(r.Key[:], r.sealing[:]...)), nil
}

// UnmarshalText reads what MarshalText writes.
func (r *Root) UnmarshalText(text []byte) error {
	raw, err := base64.StdEncoding.Strict().AppendDecode(nil, text)
	if err != nil || len(raw) != len(r.Key)+len(r.sealing) {
		return errors.New("identity: not a root key")
	}
	*r = Root{Fingerprint(raw), [32]byte(raw[len(r.Key):])}
	return nil
}

// ParseRoot reads a root key that a host sent. It refuses one to which nothing can be encrypted.
func ParseRoot(text []byte) (r Root, err error) {
	if err := r.UnmarshalText(text); err != nil {
		return Root{}, err
	}
	if _, err := r.Seal(nil); err != nil {
		return Root{}, fmt.Errorf("identity: not a root key: %w", err)
	}
	return r, nil
}
