package snapshots

import (
	"archive/tar"
	"archive/zip"
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"suffrage/internal/base/text"
)

// budget is what one search may still go through.
type budget struct {
	// layers counts packings inside each other. A tar.gz has two.
	layers, files int
	bytes         int64
}

var searchBudget = budget{layers: 8, files: 100_000, bytes: 256 << 30}

// search finds etcd's databases in a file or a folder, through all packings. It reads each file once, and
// unpacks only databases and etcd's logs. No name from an archive becomes a path on this host.
//
// An entry is the place of a file in the backup, such as "backup/etcd.zip/snapshot.db". It is empty for
// the backup itself.
type search struct {
	ctx context.Context
	// backup is the file or folder. only limits the search to that entry, and to those below it.
	backup, only string
	work         *workDir
	left         budget

	found []database
	// logs has the directory into which each entry "…/wal" was unpacked.
	logs map[string]string
	// logFiles counts the files of logs that were met in archives.
	logFiles int
	// damage is that of the first packing inside the backup that could not be read.
	damage error
	// hint names a file that may be a backup of another kind.
	hint string
	// sawEmptyBackup is true if the only file in a packing is empty, or one with the name of a snapshot.
	sawEmptyBackup bool
}

// database is one that was found.
type database struct {
	entry string
	// path is empty if it is damaged, or if the search was ambiguous already and did not unpack it.
	path string
	// unpacked is true if path is a temporary file.
	unpacked bool
	// damage is why it could not be unpacked, or nil.
	damage error
}

var (
	logName = regexp.MustCompile(`(^|/)wal/[0-9a-f]{16}-[0-9a-f]{16}\.wal$`)
	// leftover matches what etcd receives from a leader or writes while it defragments, and a person's db.bak.
	leftover = regexp.MustCompile(`(^|/)snap/([0-9a-f]{16}\.snap\.db|(db\.|tmp)[^/]+)$`)
)

func (s *search) run() error {
	info, err := os.Stat(s.backup)
	switch {
	case err != nil:
		return fmt.Errorf("snapshots: verify: %w", err)
	case info.Mode().IsRegular():
		return s.file(s.backup, "")
	case !info.IsDir():
		return bad(s.backup, "it is not a regular file")
	}
	return fs.WalkDir(os.DirFS(s.backup), ".", func(entry string, d fs.DirEntry, err error) error {
		switch {
		case entry != "." && d.IsDir() && (!s.wants(entry) || d.Name() == "lost+found" || strings.HasPrefix(d.Name(), workPrefix)):
			return fs.SkipDir
		case err != nil:
			return fmt.Errorf("snapshots: read %s: %w", s.backup, err)
		}
		if err := s.countFile(); err != nil || !d.Type().IsRegular() || !s.wants(entry) || logName.MatchString(entry) {
			return err // a log is read where it is
		}
		return s.file(filepath.Join(s.backup, entry), entry)
	})
}

func (s *search) wants(entry string) bool {
	below := s.only == "" || strings.HasPrefix(entry, s.only+"/")
	return below && !leftover.MatchString(entry) || strings.HasPrefix(s.only+"/", entry+"/")
}

func (s *search) countFile() error {
	if s.left.files--; s.left.files < 0 {
		return s.tooMuch("files")
	}
	return context.Cause(s.ctx)
}

func (s *search) tooMuch(what string) error {
	return &badFile{s.backup, "it has too many " + what + " for a backup: unpack it, and name the snapshot", errOverBudget}
}

// file searches a file of this host. It leaves a database where it is.
func (s *search) file(file, entry string) error {
	f, err := os.OpenFile(file, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return fmt.Errorf("snapshots: verify: %w", err)
	}
	defer f.Close()
	switch kindOf(readHead(io.NewSectionReader(f, 0, headSize), headSize)) {
	case KindDatabase:
		s.add(database{entry: entry, path: file})
		return nil
	case KindZip:
		return s.layer("zip archive", entry, nil, func() error { return s.zip(f, entry) })
	}
	return s.stream(f, entry)
}

// stream searches the content of one entry.
func (s *search) stream(from io.Reader, entry string) error {
	r := bufio.NewReaderSize(&metered{s: s, r: from}, headSize)
	head, err := r.Peek(headSize) // after an error, head still tells what was lost, and r returns that error again
	switch c := compressionOf(head); {
	case isDatabase(head):
		return s.unpackDatabase(r, head, entry)
	case isTar(head):
		return s.layer("tar archive", entry, r, func() error { return s.tar(r, entry) })
	case isZip(head):
		return s.layer("zip archive", entry, r, func() error { return s.innerZip(r, entry) })
	case c != nil:
		return s.layer(c.name+" file", entry, r, func() error {
			plain, err := c.open(r)
			if err != nil {
				s.suspectByName(entry)
				return err
			}
			return s.stream(plain, entry)
		})
	case err != nil && err != io.EOF:
		if len(head) < databaseMagicEnd {
			s.suspectByName(entry)
		}
		return err
	}
	if len(head) == 0 && (entry == "" || strings.HasSuffix(entry, suffix)) {
		s.sawEmptyBackup = true
	}
	if why := whyUnreadable(head); why != "" && s.hint == "" {
		s.hint = subject(entry) + " is " + why
	}
	return nil
}

// subject names an entry in a sentence about its backup.
func subject(entry string) string {
	if entry == "" {
		return "it"
	}
	return text.Clip(text.Line(entry), 200)
}

func (s *search) tar(r io.Reader, entry string) error {
	for archive := tar.NewReader(r); ; {
		h, err := archive.Next()
		if err == io.EOF {
			_, err := io.Copy(io.Discard, r) // the checksum of a compression comes last
			return err
		}
		if err == nil {
			err = s.archived(entry, h.Name, h.FileInfo().Mode(), func() (io.ReadCloser, error) { return io.NopCloser(archive), nil })
		}
		if err != nil {
			return err
		}
	}
}

// innerZip writes the archive to the disk, because its list of files is at its end.
func (s *search) innerZip(r io.Reader, entry string) error {
	file, cutOff := s.work.write(r) // a part of it still tells what was lost
	if s.endsSearch(cutOff) {
		return cutOff
	}
	defer os.Remove(file)
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	defer f.Close()
	return cmp.Or(cutOff, s.zip(f, entry))
}

// zip goes on after a file that cannot be read, to learn whether the archive has a database.
func (s *search) zip(f *os.File, entry string) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	archive, err := zip.NewReader(f, info.Size())
	if err != nil {
		if other := s.searchFirstFile(io.NewSectionReader(f, 0, info.Size()), entry); s.endsSearch(other) {
			return other
		}
		return err
	}
	for method, open := range zipMethods {
		archive.RegisterDecompressor(method, func(r io.Reader) io.ReadCloser {
			plain, err := open(r)
			if err != nil {
				return nil // which zip reports
			}
			return io.NopCloser(plain)
		})
	}
	var first error
	for _, file := range archive.File {
		err := s.archived(entry, file.Name, file.Mode(), func() (io.ReadCloser, error) {
			if file.Flags&zipEncrypted != 0 {
				return nil, bad(s.backup, "%s is a zip archive with a password: unpack it first", subject(entry))
			}
			return file.Open()
		})
		if s.endsSearch(err) {
			return cmp.Or(err, context.Cause(s.ctx))
		}
		first = cmp.Or(first, err)
	}
	return first
}

// archived searches one file of an archive.
func (s *search) archived(archive, name string, mode fs.FileMode, open func() (io.ReadCloser, error)) error {
	entry := path.Join(archive, cleanEntry(name))
	if err := s.countFile(); err != nil || !mode.IsRegular() || !s.wants(entry) {
		return err
	}
	isLog := logName.MatchString(entry)
	if isLog {
		s.logFiles++
	}
	r, err := open()
	if err != nil {
		s.suspectByName(entry)
		return err
	}
	defer r.Close()
	if isLog {
		return s.unpackLog(&metered{s: s, r: r}, entry)
	}
	return s.stream(r, entry)
}

func cleanEntry(name string) string { return path.Clean("/" + strings.ReplaceAll(name, `\`, "/"))[1:] }

// unpackDatabase writes no more than the first pages announce, and what bbolt allocates ahead.
func (s *search) unpackDatabase(r *bufio.Reader, head []byte, entry string) error {
	if len(s.found) > 1 {
		s.found = append(s.found, database{entry: entry})
		return nil
	}
	h, err := readHeader(head)
	if err != nil {
		s.found = append(s.found, database{entry: entry, damage: bad(s.backup, "%s: %v", unpackedAs(entry), err)})
		_, err := r.Peek(headSize) // the head may be short because its packing is cut off
		return ignoreEOF(err)
	}
	if err := Room(s.work.parent, h.size()); err != nil {
		return err
	}

	limited := &io.LimitedReader{R: r, N: 2*h.size() + 64<<20}
	d := database{entry: entry, unpacked: true}
	if d.path, err = s.work.write(limited); s.endsSearch(err) {
		return cmp.Or(err, context.Cause(s.ctx))
	}
	if limited.N == 0 {
		d.damage = bad(s.backup, "%s: it is far larger than its database of %s", unpackedAs(entry), text.Size(h.size()))
	}
	if !s.add(d) {
		return cmp.Or(err, os.Remove(d.path))
	}
	return err // its packing adds the damage
}

func ignoreEOF(err error) error {
	if err == io.EOF {
		return nil
	}
	return err
}

// add leaves out the databases of other programs in a folder or an archive. containerd uses bbolt too.
func (s *search) add(d database) bool {
	if d.entry != "" && isOtherDatabase(s.ctx, d.path) {
		return false
	}
	s.found = append(s.found, d)
	return true
}

func (s *search) unpackLog(r io.Reader, entry string) error {
	if len(s.found) > 1 {
		return nil
	}
	file, err := s.work.write(r)
	if err != nil {
		return err
	}
	log := path.Dir(entry)
	if s.logs[log] == "" {
		s.logs[log] = file + ".log"
		if err := os.Mkdir(s.logs[log], 0o700); err != nil {
			return err
		}
	}
	return os.Rename(file, filepath.Join(s.logs[log], path.Base(entry)))
}

// datastore returns the entry that has the database and its log. ok is false if it is in no datastore.
func (d database) datastore() (entry string, ok bool) {
	return strings.CutSuffix("/"+d.entry, "/snap/db")
}

// logOf returns the directory with etcd's log for a database, or "".
func (s *search) logOf(d database) string {
	member, ok := d.datastore()
	log := cleanEntry(member + "/wal")
	switch {
	case !ok || !s.wants(log):
		return ""
	case d.unpacked:
		return s.logs[log]
	}
	return filepath.Join(s.backup, log)
}

// metered ends when the search does, or when it has read too much. It repeats its first error, so that a packing inside
// cannot hide the damage of the one around it.
type metered struct {
	s   *search
	r   io.Reader
	err error
}

func (m *metered) Read(p []byte) (n int, err error) {
	if m.err == nil && m.s.left.bytes < 0 {
		m.err = m.s.tooMuch("bytes")
	}
	if m.err == nil {
		n, m.err = (&ctxReader{m.s.ctx, m.r}).Read(p)
		m.s.left.bytes -= int64(n)
	}
	return n, m.err
}
