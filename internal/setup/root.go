package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"suffrage/internal/admission"
	"suffrage/internal/durable"
	"suffrage/internal/identity"
	"suffrage/internal/settings"
)

// rootDir has the host's root key. Unlike the host's other folders, it never belongs to the services' user.
func rootDir(s settings.Settings) string { return s.Data + "-root" }

func rootKeyFile(s settings.Settings) string { return filepath.Join(rootDir(s), "root.key") }

// PublicRootKey is the path of the root key's public half.
func PublicRootKey(s settings.Settings) string { return filepath.Join(rootDir(s), "root.pub") }

// ensureRootKey loads this host's root key, or creates it.
func ensureRootKey(s settings.Settings) (identity.Root, error) {
	if err := os.MkdirAll(rootDir(s), 0o755); err != nil {
		return identity.Root{}, err
	}
	if err := os.Chmod(rootDir(s), 0o755); err != nil { // the umask may have hidden it from the agent
		return identity.Root{}, err
	}
	key, err := identity.LoadKey(rootKeyFile(s))
	if errors.Is(err, fs.ErrNotExist) {
		if key, err = identity.GenerateKey(); err == nil {
			err = key.Save(rootKeyFile(s))
		}
	}
	if err != nil {
		return identity.Root{}, err
	}
	root, err := key.Root()
	if err != nil {
		return root, err
	}
	text, _ := root.MarshalText() // never fails
	if old, err := os.ReadFile(PublicRootKey(s)); err == nil && string(old) == string(text) {
		return root, nil
	}
	return root, durable.WriteFile(PublicRootKey(s), text, 0o644)
}

// PrepareRootKey creates the root key of a host that joined with an older version, and says what it did.
func PrepareRootKey(path string, dry bool) (did []string, err error) {
	s, err := settings.Load(path)
	if err != nil || !pathExists(s.HostList().List) || pathExists(rootKeyFile(s)) && pathExists(PublicRootKey(s)) {
		return nil, err
	}
	if !dry {
		_, err = ensureRootKey(s)
	}
	return []string{"make this host's root key, " + rootKeyFile(s)}, err
}

func loadRootKey(s settings.Settings) (*identity.Key, error) {
	key, err := identity.LoadKey(rootKeyFile(s))
	switch {
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("only root may do that: put sudo before the command: %w", fs.ErrPermission)
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("%s has no root key: run here: sudo suffrage standby prepare; then on the CA's host: sudo suffrage authority copies", s.Host)
	}
	return key, err
}

// firstList completes the first list of a fleet: its first host's root key, and the wish for copies of the CA.
func firstList(s settings.Settings, l identity.List) (identity.List, error) {
	root, err := ensureRootKey(s)
	l.Roots, l.Copies = map[string]identity.Root{s.Host: root}, &identity.Copies{Want: admission.DefaultCopies}
	return l, err
}
