package snapshots

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// ErrNoDatabase means that a file or a folder can be read, and has no database of etcd. It comes with ErrBad.
var ErrNoDatabase = errors.New("snapshots: no database of etcd")

// SplitEntry splits BACKUP#ENTRY, which names one of several databases in a backup. A file with the
// whole name wins.
func SplitEntry(name string) (backup, entry string) {
	i := strings.LastIndexByte(name, '#')
	if _, err := os.Lstat(name); i < 0 || !errors.Is(err, fs.ErrNotExist) {
		return name, ""
	}
	return name[:i], cleanEntry(name[i+1:])
}

// withSnapshot calls use with a verified snapshot of a backup. If the backup is anything else than such a
// snapshot, one is made below dir for that time. check verifies a database that has a checksum.
func withSnapshot[T any](
	ctx context.Context, name, dir string, check verifier, use func(snapshot string, facts Facts) (T, error),
) (result T, err error) {
	s := search{ctx: ctx, work: &workDir{parent: dir}, left: searchBudget, logs: map[string]string{}}
	s.backup, s.only = SplitEntry(name)
	defer s.work.remove()
	d, err := s.choose()
	if err != nil {
		return result, err
	}
	snapshot, facts, err := s.snapshotOf(d, check)
	if err == nil {
		facts.Entry = text.Line(d.entry)
		result, err = use(snapshot, facts)
	}
	if damage, ok := errors.AsType[*badFile](err); ok {
		if damage.path = s.backup; d.unpacked || d.entry != "" {
			damage.why = unpackedAs(d.entry) + ": " + damage.why
		}
		if len(s.found) == 0 {
			damage.also = errUnknownKind
		}
	}
	return result, err
}

func unpackedAs(entry string) string {
	if entry == "" {
		return "unpacked"
	}
	return subject(entry)
}

// choose returns the only database. It does not guess among several: the highest revision may be that of
// another cluster, or of a datastore that was replaced on purpose.
func (s *search) choose() (database, error) {
	head := headOf(s.backup)
	if kindOf(head) == KindBundle {
		return database{}, advice.Errorf("%s is an encrypted bundle\n  → To check it: %s\n  → To restore it: %s",
			s.backup, advice.Run("suffrage snapshot verify FILE"), advice.Sudo("suffrage init --from FILE"))
	}
	err := s.run()
	own := slices.IndexFunc(s.found, func(d database) bool { return d.entry == "snap/db" && !d.unpacked && d.path != "" })
	switch {
	case s.ctx.Err() != nil:
		return database{}, fmt.Errorf("snapshots: verify: read %s: %w", s.backup, context.Cause(s.ctx))
	case err != nil:
		return database{}, err
	case len(s.found) > 0 && !slices.ContainsFunc(s.found, func(d database) bool { return d.damage == nil }):
		return database{}, s.found[0].damage
	case len(s.found) == 1:
		return s.found[0], nil
	case own >= 0: // the backup is a member's folder, and the others are a person's copies in it
		return s.found[own], nil
	case len(s.found) > 1:
		return database{}, s.ambiguous()
	case s.damage != nil:
		return database{}, s.damage
	case s.only != "":
		return database{}, fmt.Errorf("%s has no database of etcd at %s: leave out the # and what follows it", s.backup, subject(s.only))
	case s.hint != "":
		return database{}, &badFile{s.backup, s.hint, ErrNoDatabase}
	case head != nil && kindOf(head) == KindUnknown: // perhaps a snapshot whose first bytes are damaged
		return database{path: s.backup}, nil
	}
	cause := ErrNoDatabase
	if s.sawEmptyBackup {
		cause = errEmptyInside
	}
	return database{}, &badFile{s.backup, "it contains no snapshot and no datastore of etcd", cause}
}

func (s *search) ambiguous() error {
	const shown = 20
	var list strings.Builder
	for _, d := range s.found[:min(len(s.found), shown)] {
		entry := d.entry
		if member, ok := d.datastore(); ok && member != "" {
			entry = member[1:]
		}
		fmt.Fprintf(&list, "\n  %s", text.ShellQuote(s.backup+"#"+subject(entry)))
		if d.damage != nil {
			list.WriteString(" (cannot be unpacked)")
		}
	}
	if more := len(s.found) - shown; more > 0 {
		fmt.Fprintf(&list, "\n  and %d more", more)
	}
	return fmt.Errorf("%s has %d databases. Name one of them in its place:%s", s.backup, len(s.found), &list)
}

// snapshotOf verifies a database. It turns a bare one into a snapshot, with the writes in its log.
func (s *search) snapshotOf(d database, check verifier) (snapshot string, facts Facts, err error) {
	info, err := os.Stat(d.path)
	if err != nil {
		return "", facts, err
	}
	if !isBare(info, KindOf(d.path)) {
		facts, err = check(s.ctx, d.path)
		return d.path, facts, err
	}
	if snapshot = d.path; !d.unpacked {
		if snapshot, err = s.work.copy(s.ctx, d.path); err != nil {
			return "", facts, err
		}
	}
	if _, err := checkTree(s.ctx, snapshot); err != nil {
		return "", facts, err
	}
	if facts, err = replayLog(s.ctx, snapshot, s.logOf(d)); err != nil {
		return "", facts, err
	}
	if facts.Content, err = readDatabase(s.ctx, snapshot); err != nil {
		return "", facts, err
	}
	facts.NoChecksum = true
	facts.Size, err = appendHash(s.ctx, snapshot)
	return snapshot, facts, err
}

// isBare reports whether a file is a database without a checksum. One that this package named had a
// checksum, so it is cut off.
func isBare(info fs.FileInfo, kind Kind) bool {
	_, err := ParseName(info.Name())
	return kind == KindDatabase && info.Size()%512 == 0 && err != nil
}

// appendHash ends a database as etcd ends its stream, and returns the new size.
func appendHash(ctx context.Context, path string) (int64, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return 0, err
	}
	h := sha256.New()
	n, err := io.Copy(h, &ctxReader{ctx, f})
	if err == nil {
		_, err = f.Write(h.Sum(nil))
	}
	return n + sha256.Size, errors.Join(err, f.Close())
}

// Unpack verifies a backup, and writes it to w as a snapshot that etcdutl and K3s restore. w has to be a
// file in dir, which also gets the temporary files.
func Unpack(ctx context.Context, path string, w io.Writer, dir string) (Facts, error) {
	return withSnapshot(ctx, path, dir, verify, func(snapshot string, facts Facts) (Facts, error) {
		if err := needFree(dir, facts.Size, "the unpacked snapshot"); err != nil {
			return facts, err
		}
		f, err := os.Open(snapshot)
		if err != nil {
			return facts, err
		}
		defer f.Close()
		_, err = io.Copy(w, &ctxReader{ctx, f})
		return facts, err
	})
}

const workPrefix = "suffrage-unpacked-"

// workDir holds temporary files. It is made for the first one, so a plain snapshot needs no writable disk.
type workDir struct{ parent, path string }

// write copies r to a new file, as long as etcd's log has room on that disk.
func (w *workDir) write(r io.Reader) (file string, err error) {
	if w.path == "" {
		if err := makeDir(w.parent); err != nil {
			return "", err
		}
		if w.path, err = os.MkdirTemp(w.parent, workPrefix+"*"+partial); err != nil {
			return "", err
		}
	}
	f, err := os.CreateTemp(w.path, "")
	if err != nil {
		return "", err
	}
	_, err = io.Copy(Sparing(f), r)
	return f.Name(), errors.Join(err, f.Close())
}

func (w *workDir) copy(ctx context.Context, path string) (file string, err error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	return w.write(&ctxReader{ctx, f})
}

func (w *workDir) remove() { _ = os.RemoveAll(w.path) } // which ignores an empty path
