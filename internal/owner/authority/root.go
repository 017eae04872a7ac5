package authority

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
)

// RootDir has the host's root key. Unlike the host's other folders, it never belongs to the services' user.
func RootDir(s settings.Settings) string { return s.Data + "-root" }

// RootKeyFile returns the path of the root key's private half.
func RootKeyFile(s settings.Settings) string { return filepath.Join(RootDir(s), "root.key") }

// PublicRootKey is the path of the root key's public half.
func PublicRootKey(s settings.Settings) string { return filepath.Join(RootDir(s), "root.pub") }

// EnsureRootKey loads this host's root key, or creates it.
func EnsureRootKey(s settings.Settings) (identity.Root, error) {
	if err := durable.MkdirPublic(RootDir(s)); err != nil {
		return identity.Root{}, err
	}
	if err := os.Chmod(RootDir(s), 0o755); err != nil { // it may exist already, and the agent must read it
		return identity.Root{}, err
	}
	key, err := identity.LoadKey(RootKeyFile(s))
	if errors.Is(err, fs.ErrNotExist) {
		if key, err = identity.GenerateKey(); err == nil {
			err = key.Save(RootKeyFile(s))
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
	if err != nil || !durable.Exists(s.HostList().List) || durable.Exists(RootKeyFile(s)) && durable.Exists(PublicRootKey(s)) {
		return nil, err
	}
	if !dry {
		_, err = EnsureRootKey(s)
	}
	return []string{"make this host's root key, " + RootKeyFile(s)}, err
}

// LoadRootKey reads this host's root key. Its errors say what the operator has to do.
func LoadRootKey(s settings.Settings) (*identity.Key, error) {
	key, err := identity.LoadKey(RootKeyFile(s))
	switch {
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("only root may do that: put sudo before the command: %w", fs.ErrPermission)
	case errors.Is(err, fs.ErrNotExist):
		return nil, advice.Errorf("%s has no root key: run here: %s; then on the CA's host: %s",
			s.Host, advice.Sudo("suffrage standby prepare"), advice.Sudo("suffrage authority copies").There())
	}
	return key, err
}
