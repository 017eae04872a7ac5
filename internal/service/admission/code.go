package admission

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base32"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
)

// Code is what the owner carries to a new host.
type Code struct {
	// Fleet is the first half of the fingerprint of the fleet's authority. Nobody can make another key with
	// the same 128 bits.
	Fleet [16]byte
	// Secret is random.
	Secret [16]byte
}

// NewCode draws a code for the fleet with this fingerprint.
func NewCode(fleet identity.Fingerprint) Code {
	var c Code
	copy(c.Fleet[:], fleet[:])
	_, _ = rand.Read(c.Secret[:]) // never fails
	return c
}

// MatchesFleet reports whether f is the fingerprint of the CA that made the code.
func (c Code) MatchesFleet(f identity.Fingerprint) bool { return [16]byte(f[:16]) == c.Fleet }

// codeEncoding has only characters that survive every terminal. A double click selects the whole code.
var codeEncoding = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

const checksumBytes = 3

// String returns the code as 56 letters and digits. The last ones are a checksum.
func (c Code) String() string {
	b := append(c.Fleet[:], c.Secret[:]...)
	sum := sha256.Sum256(b)
	return codeEncoding.EncodeToString(append(b, sum[:checksumBytes]...))
}

// ErrCode means that a text is not a complete code.
var ErrCode = advice.Errorf("this is not a whole code: copy the line from '%s' again", advice.Sudo("suffrage host invite"))

// ParseCode reads a code and verifies its checksum. It ignores spaces, dashes and the case of letters.
func ParseCode(s string) (Code, error) {
	s = strings.Map(func(r rune) rune {
		if strings.ContainsRune(" -\t\r\n", r) {
			return -1
		}
		return r
	}, strings.ToLower(s))
	var c Code
	b, err := codeEncoding.DecodeString(s)
	if err != nil || len(b) != len(c.Fleet)+len(c.Secret)+checksumBytes {
		return c, ErrCode
	}
	copy(c.Fleet[:], b)
	copy(c.Secret[:], b[len(c.Fleet):])
	if c.String() != s {
		return Code{}, ErrCode
	}
	return c, nil
}
