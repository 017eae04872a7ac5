package backupfile

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"

	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/fleet/settings"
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
// snapshot. Sealing, verifying and restoring all call it. So a new reason to refuse a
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

// completeBundle adds K3s's token and set-up, and notes the bundle's doubt. It refuses a bundle that no restore would take.
func completeBundle(ctx context.Context, s settings.Settings, c *bundle.Content, to bundle.Recipients, snapshot string) error {
	r, err := Inspect(ctx, c, snapshot)
	if err != nil {
		return err
	}
	k := readK3s(ctx, s, r.Records)
	files, err := k.files()
	if err != nil {
		return err
	}
	maps.Copy(c.Files, files)

	hasToken := k.token != "" || !r.needsToken(c)
	if !hasToken && !s.Distro().Embedded {
		hasToken, err = addSealed(ctx, c.Files, snapshot, r.Records, to)
	}
	if !hasToken {
		c.Doubt = cmp.Or(c.Doubt, snapshots.NoToken)
	}
	return err
}

// needsToken reports whether the data of a bundle are K3s's.
func (r Restorable) needsToken(c *bundle.Content) bool {
	return len(r.Records) > 0 || c.Flavour == distro.K3s.Name
}

// Doubt returns why a decrypted bundle may not restore its cluster by itself. It tries the token, because the manifest
// knows nothing of the owner's key, and stored bundles may lack a doubt.
func (r Restorable) Doubt(c *bundle.Content) snapshots.Doubt {
	switch {
	case c.Doubt != "" && c.Doubt != snapshots.NoToken:
		return c.Doubt
	case r.needsToken(c) && r.Records.ChooseToken(BundledToken(c)) == "":
		return snapshots.NoToken
	}
	return ""
}

// CheckRestorable refuses a bundle that no host could restore, with bundle.ErrDamaged. Otherwise it returns the backup's
// doubt. Verify its snapshot first.
func (b *Backup) CheckRestorable(ctx context.Context) (snapshots.Doubt, error) {
	if b.Bundle == nil {
		return snapshots.DoubtOf(b.from), nil
	}
	r, err := Inspect(ctx, b.Bundle, b.file)
	switch {
	case err == nil:
		return r.Doubt(b.Bundle), nil
	case ctx.Err() == nil:
		err = renamedError{bundle.ErrDamaged, fmt.Sprintf("%s: %v", b.from, b.Explain(err))}
	}
	return "", err
}
