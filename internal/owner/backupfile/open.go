package backupfile

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/fleet"
	"suffrage/snapshots"
)

// Backup is a backup on this host that is not encrypted. Nothing has verified it yet.
type Backup struct {
	// Path is for package snapshots. It can end in #ENTRY.
	Path string
	// Bundle is nil unless it is the snapshot of a bundle.
	Bundle *bundle.Content
	// from is its name as the owner gave it, and file is what stands for it here.
	from, file string
	// temp has what was downloaded or decrypted, or is empty.
	temp string
}

// Opener downloads and decrypts backups.
type Opener struct {
	// Config is the settings file. It need not exist.
	Config   string
	Progress fleet.Progress
	// Dir gets the temporary files.
	Dir string
	// Key is only called for an encrypted backup.
	Key func() (bundle.Key, error)
}

// Open returns a backup that the caller has to close. from may be on another host or in a bucket.
func (o Opener) Open(ctx context.Context, from string) (*Backup, error) {
	from, entry := snapshots.SplitEntry(from)
	b := &Backup{from: from, file: from}
	var err error
	if IsRemote(from) {
		err = o.download(ctx, b)
	}
	if err == nil && snapshots.KindOf(b.file) == snapshots.KindBundle {
		err = o.decrypt(ctx, b)
	}
	if err != nil {
		b.Close()
		return nil, err
	}
	if b.Path = b.file; entry != "" {
		b.Path += "#" + entry
	}
	return b, nil
}

// nextFile makes a temporary file stand for the backup.
func (o Opener) nextFile(b *Backup, name string) (err error) {
	if b.temp == "" {
		if err := os.MkdirAll(o.Dir, 0o700); err != nil {
			return err
		}
		b.temp, err = os.MkdirTemp(o.Dir, "suffrage-bundle-")
	}
	b.file = filepath.Join(b.temp, name)
	return err
}

func (o Opener) download(ctx context.Context, b *Backup) error {
	defer o.Progress.IfSlow("Downloading the backup")()
	if err := o.nextFile(b, "download"); err != nil {
		return err
	}
	return fetchRemote(ctx, o.Config, b.from, b.file)
}

func (o Opener) decrypt(ctx context.Context, b *Backup) error {
	f, err := os.Open(b.file)
	if err != nil {
		return err
	}
	defer f.Close()
	if b.temp != "" {
		defer os.Remove(f.Name()) // the download
	}
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if err := snapshots.Room(o.Dir, info.Size()); err != nil {
		return err
	}
	key, err := o.Key()
	if err != nil {
		return err
	}
	if err := o.nextFile(b, "decrypted"); err != nil {
		return err
	}
	defer o.Progress.IfSlow("Decrypting the bundle")()
	err = writeTemporary(b.file, func(w io.Writer) error {
		content, err := bundle.Read(contextReader{ctx, f}, key, w, func(size int64) error { return snapshots.Room(o.Dir, size) })
		if content.IsBundle() {
			content.Unseal(key)
			b.Bundle = &content
		}
		return err
	})
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(err, bundle.ErrWrongKey):
		return advice.Errorf("%s: %w: use the private key that '%s' printed for it", b.from, err, advice.Sudo("suffrage snapshot key --new"))
	case errors.Is(err, bundle.ErrDamaged):
		return fmt.Errorf("%s: %w: copy it again, or use an older one", b.from, err)
	}
	return err
}

// writeTemporary writes a file that need not survive a crash. Large writes cost the kernel less CPU time.
func writeTemporary(path string, fill func(io.Writer) error) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	buffered := bufio.NewWriterSize(struct{ io.Writer }{f}, 512<<10) // the file's ReadFrom would bypass the buffer
	if err = fill(buffered); err == nil {
		err = buffered.Flush()
	}
	return errors.Join(err, f.Close())
}

// Close removes the temporary files.
func (b *Backup) Close() { _ = os.RemoveAll(b.temp) }

// Explain makes an error name the backup as the owner did, and not its temporary file. It returns nil for nil.
func (b *Backup) Explain(err error) error {
	if err == nil {
		return nil
	}
	return renamedError{err, strings.ReplaceAll(err.Error(), b.file, b.from)}
}

type renamedError struct {
	error
	text string
}

func (e renamedError) Error() string { return e.text }

func (e renamedError) Unwrap() error { return e.error }

// SaveSnapshot verifies the backup, and writes it to a new file as a plain snapshot.
func (b *Backup) SaveSnapshot(ctx context.Context, to string) (facts snapshots.Facts, err error) {
	if b.Bundle != nil && snapshots.KindOf(b.file) == snapshots.KindDatabase {
		if facts, err = snapshots.Verify(ctx, b.file); err != nil {
			return facts, b.Explain(err)
		}
		if !facts.NoChecksum {
			if err := durable.Sync(b.file); err != nil {
				return facts, err
			}
			return facts, durable.Rename(b.file, to) // a second copy may not fit
		}
	}
	err = writeAtomically(to, func(w io.Writer) (err error) {
		facts, err = snapshots.Unpack(ctx, b.Path, w, filepath.Dir(to))
		return err
	})
	return facts, b.Explain(err)
}
