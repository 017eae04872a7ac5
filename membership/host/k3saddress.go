package host

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
)

// OwnersSettings returns the unit's settings without the server and the node-ip that Suffrage has written.
func (u K3sUnit) OwnersSettings(dir string) (Settings, error) { return u.Settings(dir, joinDropIn) }

// OwnOverride returns Suffrage's drop-in if that gives a key a different value than the owner's settings do, or else "".
func (u K3sUnit) OwnOverride(dir, key string) (file string, err error) {
	owners, ownersErr := u.OwnersSettings(dir)
	all, allErr := u.Settings(dir)
	if err := errors.Join(ownersErr, allErr); err != nil || all.Last(key).Value == owners.Last(key).Value {
		return "", err
	}
	return filepath.Join(dir, joinDropIn), nil
}

// IsServerListening reports whether something listens where K3s joins.
func (s Settings) IsServerListening(ctx context.Context) bool {
	return dialServer(ctx, s.Last("server").Value) == nil
}

// SetNodeIP gives K3s a new address for its next start, unless the owner's settings have one. Only a server needs
// the address. An agent gets it if Suffrage has written an earlier one.
func (u K3sUnit) SetNodeIP(dir string, address netip.Addr, isServer bool) error {
	owners, ownersErr := u.OwnersSettings(dir)
	all, allErr := u.Settings(dir)
	switch err := errors.Join(ownersErr, allErr); {
	case err != nil:
		return err
	case len(owners["node-ip"]) > 0:
		return u.setJoinKey(dir, "node-ip", "")
	case len(all["node-ip"]) > 0, isServer && !all.NeedsTwoAddresses():
		return u.setJoinKey(dir, "node-ip", address.String())
	}
	return nil
}

// SetServer makes K3s join at this URL from its next start on. Unlike PointAt, it keeps K3s's role and grade.
func (u K3sUnit) SetServer(dir, server string) error {
	s, err := u.Settings(dir)
	if err != nil {
		return err
	}
	if _, by := s.Overriding(u.underRoot(dir)); by.From != "" {
		return fmt.Errorf("%s overrides %s: change its server to %s", by.From, joinDropIn, server)
	}
	return u.setJoinKey(dir, s.Spelling("server"), server)
}

// setJoinKey changes one key of Suffrage's drop-in, and keeps the others. An empty value removes the key.
func (u K3sUnit) setJoinKey(dir, key, value string) error {
	files := fileStore{path: u.underRoot(dir)}
	old, err := readSmallFile(files.pathOf(joinDropIn))
	if errors.Is(err, fs.ErrNotExist) {
		old, err = []byte("# Written by Suffrage. It overrides other files.\n"), nil
	}
	if err != nil {
		return err
	}
	text := ""
	for line := range strings.Lines(string(old)) {
		if !strings.HasPrefix(line, key+":") {
			text += strings.TrimSuffix(line, "\n") + "\n"
		}
	}
	if value != "" {
		text += key + ": " + value + "\n"
	}
	if text == string(old) {
		return nil
	}
	if err := os.MkdirAll(files.path, 0o755); err != nil {
		return fmt.Errorf("host: make K3s's directory of settings: %w", err)
	}
	return files.writeWithMode(joinDropIn, []byte(text), publicMode)
}
