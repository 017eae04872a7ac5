package backupfile

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"

	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/services"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/rules/distro"
	"suffrage/snapshots"
)

// Restorable is what a restore needs to know of a backup.
type Restorable struct {
	snapshots.Origin
	// Hosts are those on the bundle's host list.
	Hosts []identity.RosterHost
	// Records are K3s's bootstrap data.
	Records bootstrap.Records
}

// Inspect refuses a verified snapshot, or the bundle around it, if no host could restore it. c is nil for a bare
// snapshot. Sealing, verifying and restoring all call it, and then Records.ChooseToken. So a new reason to refuse a
// backup belongs here.
func Inspect(ctx context.Context, c *bundle.Content, snapshot string) (r Restorable, err error) {
	if r.Origin, err = snapshots.ReadOrigin(ctx, snapshot); err != nil {
		return r, err
	}
	if len(r.Members) > identity.MaxHosts {
		return r, fmt.Errorf("the snapshot lists %d members, which no cluster has", len(r.Members))
	}
	if c != nil && c.Files[bundle.HostList] != nil {
		list, err := identity.ParseStoredList(c.Files[bundle.HostList], c.Files[bundle.CACert])
		if err != nil {
			return r, fmt.Errorf("the host list in the bundle: %w", err)
		}
		r.Hosts = list.Hosts
	}
	if len(r.Bootstrap) > 0 {
		r.Records, err = bootstrap.Read(ctx, snapshot)
	}
	return r, err
}

// BundledToken returns K3s's token in a bundle. It returns "" if that has none, or is nil.
func BundledToken(c *bundle.Content) string {
	if c == nil {
		return ""
	}
	return string(bytes.TrimSpace(c.Files[bundle.K3sToken]))
}

// FindToken returns this host's token that opens K3s's records, or "". After a rotation on another server, K3s's own
// file has the old one until K3s restarts.
func FindToken(ctx context.Context, s settings.Settings, records bootstrap.Records) string {
	if token := records.ChooseToken(bootstrap.ReadToken(localk3s.TokenFile(s))); token != "" || !s.Distro().Embedded {
		return token
	}
	u, _ := services.ReadK3sUnit(ctx, services.LocalManager(), cmp.Or(s.Agent.Unit, s.Distro().ServerUnit)) // then only the files count
	return records.ChooseToken(bootstrap.Tokens(u, s.K3s.ConfigDir, localk3s.TokenFile(s))...)
}

// completeBundle adds the token that opens the snapshot. It refuses a bundle that a restore would refuse. The token of
// a K3s that is only a client of etcd is optional, because the services' user may not read it.
func completeBundle(ctx context.Context, s settings.Settings, c *bundle.Content, snapshot string) error {
	r, err := Inspect(ctx, c, snapshot)
	if err != nil {
		return err
	}
	switch token := FindToken(ctx, s, r.Records); {
	case token != "":
		c.Files[bundle.K3sToken] = []byte(token + "\n")
	case s.Distro().Embedded:
		return fmt.Errorf("no K3s token on %s opens the snapshot: set the current token in K3s's settings there", s.Host)
	}
	return nil
}

// CheckRestorable refuses a bundle that a fresh host could not restore. The error is bundle.ErrDamaged.
// Verify its snapshot first.
func (b *Backup) CheckRestorable(ctx context.Context) error {
	if b.Bundle == nil {
		return nil
	}
	r, err := Inspect(ctx, b.Bundle, b.file)
	if err == nil && b.Bundle.Flavour == distro.K3s.Name && r.Records.ChooseToken(BundledToken(b.Bundle)) == "" {
		err = errors.New("its data are intact, but its K3s token does not open them: " +
			"to restore it, set the token of that time in K3s's settings")
	}
	if err != nil && ctx.Err() == nil {
		return renamedError{bundle.ErrDamaged, fmt.Sprintf("%s: %v", b.from, b.Explain(err))}
	}
	return err
}
