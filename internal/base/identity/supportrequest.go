package identity

import (
	"crypto/ed25519"
	"fmt"
)

// SupportRequest proves to one host that root on another asks for its part of a bug report. It has no time, so a wrong
// clock does not matter: only the asked host sees it, and it is valid for no other.
type SupportRequest struct {
	Key       ed25519.PublicKey `json:"key"`
	Signature []byte            `json:"signature"`
}

// formatSupportRequest returns the text that the signature covers. Nothing else that a root key signs begins so.
func formatSupportRequest(asked Fingerprint) []byte {
	return fmt.Appendf(nil, "suffrage support 1\n%s\n", asked)
}

// SignSupportRequest returns the request of a root key to the host with this fingerprint.
func (k *Key) SignSupportRequest(asked Fingerprint) SupportRequest {
	return SupportRequest{k.private.Public().(ed25519.PublicKey), ed25519.Sign(k.private, formatSupportRequest(asked))}
}

// IsFrom reports whether a root key has signed the request for the asked host.
func (r SupportRequest) IsFrom(root Root, asked Fingerprint) bool {
	if len(r.Key) != ed25519.PublicKeySize {
		return false
	}
	signer, err := FingerprintOf(r.Key)
	return err == nil && signer == root.Key && ed25519.Verify(r.Key, formatSupportRequest(asked), r.Signature)
}
