package snapshots

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/rules/retention"
)

// Copy saves and verifies a snapshot of a datastore that no process has open: for
// a member that cannot serve any more. host is whose datastore it is. The snapshot counts as that of an operation.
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
	if err := errors.Join(removeLeftovers(dir), needFree(dir, info.Size(), "the copy")); err != nil {
		return fail(err)
	}
	at, err := freshSecond(ctx, dir, host)
	if err != nil {
		return fail(err)
	}
	out := Saved{Time: at, Host: host}
	fill := func(w io.Writer) error {
		h := sha256.New()
		if _, err := io.Copy(io.MultiWriter(w, h), &ctxReader{ctx, src}); err != nil {
			return err
		}
		_, err := w.Write(h.Sum(nil)) // as etcd ends its stream
		return err
	}
	err = written(ctx, dir, &out, 0, fill, func(string) error { return saveRecord{Kind: retention.Operation}.write(out.Path) })
	if err != nil {
		return fail(err)
	}
	out.Took = time.Since(began).Milliseconds()
	return out, nil
}

// Latest is the newest snapshot in a directory by its name, which only a verified
// one gets. Where that is dated after now, a clock was or is wrong, and which one has
// the newest data only a person can tell. A person also has to choose between a suspect one and an older one.
// Exception: after a lost quorum, a survivor's last snapshot has all that is left. It counts unless a good one has a higher revision.
// It changes nothing there.
func Latest(dir string) (File, error) {
	files, err := list(dir)
	if err != nil {
		return File{}, err
	}
	for _, f := range files { // the newest first
		isAhead := func(other File) bool { return other.isGood() && other.Revision > f.Revision }
		switch {
		case f.State != StateSaved:
		case f.Time.After(time.Now()):
			return File{}, advice.Errorf("snapshots: %s is dated after now: a clock was ahead or this one is behind, so another may be newer: compare the revisions (%s), and name a file",
				f.Path, advice.Run("suffrage snapshot list"))
		case f.Doubt == NoQuorum && !slices.ContainsFunc(files, isAhead):
			return f, nil
		case f.Doubt != "":
			return File{}, explainSuspectLatest(f, files)
		default:
			return f, nil
		}
	}
	return File{}, fmt.Errorf("snapshots: %s holds no snapshot: bring one there, or name a file", dir)
}

func (f File) isGood() bool { return f.State == StateSaved && f.Doubt == "" }

// explainSuspectLatest names the newest snapshot that is not suspect. files has the newest first.
func explainSuspectLatest(latest File, files []File) error {
	other := "This host has no good snapshot, but another voter may have one"
	if i := slices.IndexFunc(files, File.isGood); i >= 0 {
		other = "The newest good one is " + files[i].Path
	}
	return advice.Errorf("snapshots: the newest snapshot, %s, is not proven, because %s. %s. Name a file with --from; to see all: %s",
		latest.Path, latest.Doubt.Reason(), other, advice.Run("suffrage snapshot list"))
}
