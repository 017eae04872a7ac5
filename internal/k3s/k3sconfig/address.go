package k3sconfig

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path/filepath"

	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
)

// OwnersSettings returns the unit's settings without the server and the node-ip that Suffrage has written.
func (u Unit) OwnersSettings(dir string) (Settings, error) {
	return u.withoutAddedVariables(dir).Settings(dir, joinDropIn)
}

// OwnOverride returns Suffrage's drop-in if that gives a key a different value than the owner's settings do, or else "".
func (u Unit) OwnOverride(dir, key string) (file string, err error) {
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
func (u Unit) SetNodeIP(dir string, address netip.Addr, isServer bool) error {
	s, err := u.Settings(dir)
	servers, _ := ReadSettings(u.underRoot(dir)) // an agent may have other files, and gets Suffrage's address from these
	if err != nil || !s.needsNodeIP(isServer) && len(servers["node-ip"]) == 0 {
		return err
	}
	return u.request(context.Background(), durable.Folder{}, dir, additions.Undecided, additions.Request{NodeIP: address.String()})
}

// needsNodeIP reports whether K3s needs this host's address as node-ip, or has one already. With dual-stack one
// address would not do.
func (s Settings) needsNodeIP(isServer bool) bool {
	return len(s["node-ip"]) > 0 || isServer && !s.NeedsTwoAddresses()
}

// SetServer makes K3s join at this URL from its next start on. Unlike PointAt, it keeps K3s's role and grade.
func (u Unit) SetServer(dir, server string) error {
	s, err := u.Settings(dir)
	if err != nil {
		return err
	}
	if _, by := s.Overriding(u.underRoot(dir)); by.From != "" {
		return fmt.Errorf("%s overrides %s: change its server to %s", by.From, joinDropIn, server)
	}
	return u.request(context.Background(), durable.Folder{}, dir, additions.Undecided, additions.Request{Server: server})
}
