package backupfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/container"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/admission"
	"suffrage/membership/etcd"
	"suffrage/snapshots"
)

// recipientsFile has the public keys for this host's bundles.
func recipientsFile(s settings.Settings) string { return machine.InheritFiles(s).Recipients() }

// ChangeRecipients adds and removes public keys for this host's bundles, and returns all of them.
func ChangeRecipients(s settings.Settings, add, remove []string) (bundle.Recipients, error) {
	keys, err := PlanRecipients(s, add, remove)
	if err != nil || len(add)+len(remove) == 0 {
		return keys, err
	}
	return keys, keys.Save(machine.InheritFiles(s).OwnRecipients())
}

// PlanRecipients returns what ChangeRecipients would, and changes nothing.
func PlanRecipients(s settings.Settings, add, remove []string) (bundle.Recipients, error) {
	files := machine.InheritFiles(s)
	// Root may list the agent's file. It encrypts for those keys only after it has made the file its own.
	if keys, err := files.InheritedRecipients(); len(add)+len(remove) == 0 && (err != nil || len(keys) > 0) {
		return keys, err
	}
	keys, err := bundle.LoadRecipients(files.Recipients())
	if err != nil || len(add)+len(remove) == 0 {
		return keys, err
	}
	if len(add) > 0 && !s.Distro().MovesVotes {
		return nil, config.Invalid(s.Distro().ErrNoMember)
	}
	for _, key := range remove {
		if !slices.Contains(keys, key) {
			return nil, config.Invalid(advice.Errorf("%s does not have that key; to list its keys: %s", s.Host, advice.Sudo("suffrage snapshot key")))
		}
	}
	keys = slices.DeleteFunc(append(keys, add...), func(key string) bool { return slices.Contains(remove, key) })
	return slices.Compact(slices.Sorted(slices.Values(keys))), nil
}

// BundleWriter has all of a bundle but the snapshot.
type BundleWriter struct {
	f     *fleet.Client
	path  string
	to    bundle.Recipients
	files map[string][]byte
}

// NewBundleWriter reads this host's files. It fails early, before a snapshot is taken for nothing.
func NewBundleWriter(ctx context.Context, f *fleet.Client, path string) (*BundleWriter, error) {
	s := f.Settings
	if !s.Distro().MovesVotes {
		return nil, config.Invalid(s.Distro().ErrNoMember)
	}
	if info, err := os.Stat(filepath.Dir(path)); path == "" || err != nil || !info.IsDir() {
		return nil, config.Invalid(fmt.Errorf("--bundle %q: name a new file in a directory that exists", path))
	}
	if err := container.CheckKept(filepath.Dir(path)); err != nil {
		return nil, config.Invalid(err)
	}
	if durable.Exists(path) {
		return nil, fmt.Errorf("%s exists, and a bundle replaces no file: choose another name", path)
	}
	files, err := bundleFiles(s, false)
	if err == nil {
		err = addAuthorityKey(s, files)
	}
	if _, denied := os.ReadFile(localk3s.TokenFile(s)); errors.Is(denied, fs.ErrPermission) {
		err = denied
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil, config.Invalid(fmt.Errorf("%w: put sudo before the command", err))
	}
	if err != nil {
		return nil, err
	}
	to, err := bundle.LoadRecipients(recipientsFile(s))
	if err != nil {
		return nil, err
	}
	if len(to) == 0 {
		return nil, errNoKey(ctx, s)
	}
	if files[bundle.CAKey] == nil {
		f.Progress.Printf("note: %s has no copy of the CA, so the bundle lacks it. A restore makes a new one.", s.Host)
	}
	return &BundleWriter{f, path, to, files}, nil
}

// bundleFiles reads all small files but the CA's key and K3s's token. With skipDenied it leaves out an optional file
// that this user may not read.
func bundleFiles(s settings.Settings, skipDenied bool) (map[string][]byte, error) {
	from := s.HostList()
	required := map[string]string{bundle.Settings: s.Path, bundle.HostList: from.List}
	if from.Path() == from.Roster {
		required = map[string]string{bundle.Settings: s.Path, bundle.Roster: from.Roster}
	}
	paths := map[string]string{bundle.CACert: from.Authority, bundle.SharedSettings: s.SharedFile()}
	for name, path := range required {
		paths[name] = path
	}
	files := map[string][]byte{}
	for name, path := range paths {
		data, err := os.ReadFile(path)
		switch {
		case err == nil:
			files[name] = data
		case required[name] != "" || !errors.Is(err, fs.ErrNotExist) && !(skipDenied && errors.Is(err, fs.ErrPermission)):
			return nil, fmt.Errorf("collect the files of the bundle on %s: %w", s.Host, err)
		}
	}
	return files, nil
}

func addAuthorityKey(s settings.Settings, files map[string][]byte) error {
	key, err := authorityKey(s)
	if key != nil {
		files[bundle.CAKey] = key
	}
	return err
}

// authorityKey is ca.key from the CA's folder, or from this host's copy. It is nil if the host has neither.
func authorityKey(s settings.Settings) ([]byte, error) {
	l, err := s.HostList().LoadList()
	switch {
	case err != nil:
		return nil, nil // the fleet was set up by hand
	case l.Copies != nil && l.Copies.Sealed[s.Host] != nil:
		root, err := authority.LoadRootKey(s)
		if err != nil {
			return nil, err
		}
		secrets, err := admission.OpenCopy(l, s.Host, root)
		return []byte(secrets.Key), err
	case l.Signer().Name != s.Host:
		return nil, nil
	}
	key, err := os.ReadFile(filepath.Join(s.AuthorityDir(), "ca.key"))
	if errors.Is(err, fs.ErrNotExist) { // it is offline
		return nil, nil
	}
	return key, err
}

// Save writes the bundle with a verified snapshot, and returns its doubt. The file gets its name when it is complete.
func (b *BundleWriter) Save(ctx context.Context, saved snapshots.Saved) (doubt snapshots.Doubt, err error) {
	defer b.f.Progress.IfSlow("Encrypting the bundle")()
	s := b.f.Settings
	err = writeAtomically(b.path, func(w io.Writer) (err error) {
		doubt, err = writeBundle(ctx, w, s, b.to, b.files, saved)
		return err
	})
	if err != nil {
		return "", fmt.Errorf("write the bundle %s: %w", b.path, err)
	}
	if doubt != "" { // status must not count it as a current backup
		return doubt, nil
	}
	err = b.f.Call(ctx, func(ctx context.Context) error {
		return etcd.NoteBundleSaved(ctx, b.f.KV, etcd.Bundle{At: saved.Time, Host: s.Host, Keys: b.to.Digest()})
	})
	if err != nil {
		b.f.Progress.Printf("note: the bundle is complete, but status will not know of it: %v", err)
	}
	return "", nil
}

// WriteScheduledBundle writes a bundle of what the agent can read, and returns its doubt.
func WriteScheduledBundle(ctx context.Context, s settings.Settings, saved snapshots.Saved, w io.Writer) (snapshots.Doubt, error) {
	to, err := bundle.LoadRecipients(recipientsFile(s))
	if err != nil {
		return "", err
	}
	files, err := bundleFiles(s, true)
	if err != nil {
		return "", err
	}
	return writeBundle(ctx, w, s, to, files, saved)
}

func writeBundle(
	ctx context.Context, w io.Writer, s settings.Settings, to bundle.Recipients, files map[string][]byte, saved snapshots.Saved,
) (snapshots.Doubt, error) {
	snapshot, err := os.Open(saved.Path)
	if err != nil {
		return "", err
	}
	defer snapshot.Close()
	c := bundle.Content{Files: files, Manifest: bundle.Manifest{
		Time: saved.Time, Host: s.Host, Flavour: s.Flavour, ClusterID: saved.ClusterID, NoQuorum: saved.NoQuorum, Doubt: saved.Doubt,
	}}
	if err := completeBundle(ctx, s, &c, to, saved.Path); err != nil {
		return "", err
	}
	return c.Doubt, bundle.Write(w, to, c, contextReader{ctx, snapshot}, saved.Size)
}

// writeAtomically fills PATH.partial and renames it. It reuses what a killed run left.
func writeAtomically(path string, fill func(io.Writer) error) error {
	partial := path + ".partial"
	f, err := os.OpenFile(partial, os.O_WRONLY|os.O_CREATE|syscall.O_NOFOLLOW, 0o600)
	if err != nil {
		return err
	}
	defer f.Close()
	// Unlike durable.TryLockFile, this goes on where a file system has no locks, as on some network shares.
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); errors.Is(err, syscall.EWOULDBLOCK) {
		return errors.New("another command is writing it")
	}
	for _, step := range []func() error{
		func() error { return f.Truncate(0) },
		func() error { return fill(f) },
		f.Sync,
		func() error { return durable.Rename(partial, path) },
	} {
		if err := step(); err != nil {
			return errors.Join(err, os.Remove(partial))
		}
	}
	return durable.Sync(filepath.Dir(path))
}

// NoteDecrypted records in etcd that the owner could decrypt a bundle, which ends the reminder in status. It does
// nothing on a machine that is in no fleet.
func NoteDecrypted(ctx context.Context, path string, m bundle.Manifest) error {
	if !durable.Exists(path) {
		return nil
	}
	f, err := fleet.Open(path, nil)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Call(ctx, func(ctx context.Context) error { return etcd.NoteBundleDecrypted(ctx, f.KV, m.Keys) })
}

// contextReader ends when its context does.
type contextReader struct {
	ctx context.Context
	r   io.Reader
}

func (r contextReader) Read(p []byte) (int, error) {
	if r.ctx.Err() != nil {
		return 0, context.Cause(r.ctx)
	}
	return r.r.Read(p)
}
