package snapshots

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// Copy saves and verifies a snapshot of a datastore that no process has open: for
// a member that cannot serve any more. host is whose datastore it is.
//
// etcd writes its database some 100 ms after it acknowledged a write. A member
// that was told to stop has all of it there; one that was killed may lack the
// newest writes, which Save from the running member has.
func Copy(ctx context.Context, dataDir, host, dir string) (Saved, error) {
	began := time.Now()
	from := filepath.Join(dataDir, "member", "snap", "db")
	fail := func(err error) (Saved, error) {
		return Saved{}, fmt.Errorf("snapshots: copy %s: %w", from, err)
	}
	if !text.IsHostName(host) {
		return fail(fmt.Errorf("host %q: want its name in the host list", host))
	}
	src, err := os.Open(from)
	if err != nil {
		return fail(err)
	}
	defer src.Close()
	info, err := src.Stat()
	if err != nil {
		return fail(err)
	}
	if err := makeDir(dir); err != nil {
		return fail(err)
	}
	unlock, err := lock(dir)
	if err != nil {
		return fail(err)
	}
	defer unlock()
	if err := errors.Join(removePartial(dir), needFree(dir, info.Size(), "the copy")); err != nil {
		return fail(err)
	}
	at, err := freshSecond(ctx, dir, host)
	if err != nil {
		return fail(err)
	}
	out := Saved{Time: at, Host: host}
	out.Path, out.Facts, err = written(ctx, dir, Name{Time: at, Host: host}, 0, func(w io.Writer) error {
		h := sha256.New()
		if _, err := io.Copy(io.MultiWriter(w, h), &ctxReader{ctx, src}); err != nil {
			return err
		}
		_, err := w.Write(h.Sum(nil)) // as etcd ends its stream
		return err
	})
	if err != nil {
		return fail(err)
	}
	out.Took = time.Since(began).Milliseconds()
	return out, nil
}

// Latest is the newest snapshot in a directory by its name, which only a verified
// one gets. Where that is dated after now, a clock was or is wrong, and which one has
// the newest data only a person can tell. It changes nothing there.
func Latest(dir string) (File, error) {
	files, err := list(dir)
	if err != nil {
		return File{}, err
	}
	for _, f := range files { // the newest first
		switch {
		case f.State != StateSaved:
		case f.Time.After(time.Now()):
			return File{}, advice.Errorf("snapshots: %s is dated after now: a clock was ahead or this one is behind, so another may be newer: compare the revisions (%s), and name a file",
				f.Path, advice.Run("suffrage snapshot list"))
		default:
			return f, nil
		}
	}
	return File{}, fmt.Errorf("snapshots: %s holds no snapshot: bring one there, or name a file", dir)
}
