package bundle

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"

	"filippo.io/age"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
)

const (
	maxRecipients = 16
	maxKeyFile    = 64 << 10
)

// Key has the private keys that may decrypt a bundle. No host stores them.
type Key struct{ identities []age.Identity }

// NewKey makes a key pair.
func NewKey() (private, public string, err error) {
	id, err := age.GenerateX25519Identity()
	if err != nil {
		return "", "", err
	}
	return id.String(), id.Recipient().String(), nil
}

// ReadKey reads a file of private keys, as age-keygen writes it. Its error never quotes the file.
func ReadKey(r io.Reader) (Key, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxKeyFile))
	if err != nil {
		return Key{}, err
	}
	identities, err := age.ParseIdentities(bytes.NewReader(bytes.TrimSpace(data)))
	if err != nil {
		return Key{}, errors.New("that is no private key: it has to begin with AGE-SECRET-KEY-")
	}
	return Key{identities}, nil
}

// Recipients returns the public keys.
func (k Key) Recipients() (r Recipients) {
	for _, id := range k.identities {
		switch id := id.(type) {
		case *age.X25519Identity:
			r = append(r, id.Recipient().String())
		case *age.HybridIdentity:
			r = append(r, id.Recipient().String())
		}
	}
	return r
}

// Recipients are the public keys for which a host encrypts.
type Recipients []string

// LoadRecipients reads a file with one public key a line. A missing file has none. A user who can
// write the file gets every secret of the fleet. So it must belong to root or to the caller.
func LoadRecipients(path string) (Recipients, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOFOLLOW, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if uid := int(info.Sys().(*syscall.Stat_t).Uid); uid != 0 && uid != os.Geteuid() || info.Mode()&0o022 != 0 {
		return nil, advice.Errorf("another user than root can write %s: check the keys in it, then run: %s && %s",
			path, advice.Sudo("chown root %s", path), advice.Sudo("chmod 0644 %s", path))
	}
	data, err := io.ReadAll(io.LimitReader(f, maxKeyFile))
	if err != nil {
		return nil, err
	}
	var r Recipients
	for line := range strings.Lines(string(data)) {
		if line = strings.TrimSpace(line); line != "" && line[0] != '#' {
			r = append(r, line)
		}
	}
	return r, nil
}

// Save replaces the file. It refuses keys for which no bundle could be written.
func (r Recipients) Save(path string) error {
	if err := r.tryEncrypt(); err != nil {
		return err
	}
	lines := append([]string{"# Public keys for backup bundles. To change them: suffrage snapshot key"}, r...)
	return durable.WriteFile(path, []byte(strings.Join(lines, "\n")+"\n"), 0o644)
}

// tryEncrypt finds what parsing does not: age refuses some keys, and some combinations.
func (r Recipients) tryEncrypt() error {
	recipients, err := r.parse()
	if err != nil || len(recipients) == 0 {
		return err
	}
	if _, err := age.Encrypt(io.Discard, recipients...); err != nil {
		return fmt.Errorf("no key was changed, because age cannot encrypt for these keys: %w\n"+
			"  → To switch between classic and post-quantum keys, use --add and --remove in one command", err)
	}
	return nil
}

// Digest names this set of keys, and does not reveal them.
func (r Recipients) Digest() string {
	sum := sha256.Sum256([]byte(strings.Join(slices.Sorted(slices.Values(r)), "\n")))
	return hex.EncodeToString(sum[:8])
}

func (r Recipients) parse() (out []age.Recipient, err error) {
	if len(r) > maxRecipients {
		return nil, fmt.Errorf("at most %d public keys are allowed", maxRecipients)
	}
	for _, key := range r {
		if strings.Contains(strings.ToUpper(key), "AGE-SECRET-KEY-") {
			return nil, errors.New("that is a private key: hosts keep only the public one, which begins with age1")
		}
		parsed, err := age.ParseRecipients(strings.NewReader(key))
		if err != nil || strings.ContainsAny(key, "\r\n") {
			return nil, fmt.Errorf("%.70q is no public key of age: it has to begin with age1", key)
		}
		out = append(out, parsed...)
	}
	return out, nil
}
