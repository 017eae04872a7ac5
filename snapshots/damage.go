package snapshots

import (
	"archive/zip"
	"bufio"
	"compress/flate"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"regexp"
	"slices"

	"suffrage/internal/base/text"
)

// This file decides what a packing that cannot be read means for the backup around it:
//
//   - If it is the backup itself, the backup is bad.
//   - If it shows a sign of a database or of etcd's log, it counts as a damaged database. That is bad if it is chosen, and
//     the owner has to choose if there is another one.
//   - Otherwise it is one of the other files. Its damage is named only if there is no database at all.

// errOverBudget means that a search has gone through too many files or bytes. It comes with ErrBad.
var errOverBudget = errors.New("snapshots: the search is over its budget")

// databaseName matches the names that K3s, Suffrage and the usual backup jobs give to a database.
var databaseName = regexp.MustCompile(`(etcd|snapshot|on-demand|\dZ_[^/]+\.db)[^/]*$|(^|/)snap/db$`)

// layer reads one packing from source, which is nil for a file that is read in place. It returns only the errors that are
// not this packing's own, and any error of the backup itself.
func (s *search) layer(what, entry string, source io.Reader, read func() error) error {
	databases, logFiles := len(s.found), s.logFiles
	err := s.descend(entry, read)
	if err == nil || s.endsSearch(err) {
		return err
	}

	if s.logFiles > logFiles && len(s.found) == databases {
		s.found = append(s.found, database{entry: entry}) // a datastore whose database was not reached
	}
	if source != nil {
		// The packing around this one may be the damaged one. Its checksum comes last.
		if _, outer := io.Copy(io.Discard, source); outer != nil {
			return outer
		}
	}

	if !errors.Is(err, ErrBad) {
		err = bad(s.backup, "%s is a %s that is damaged or cut off (%s)", subject(entry), what, text.Clip(text.Line(err.Error()), 200))
	}
	if entry == "" {
		return err
	}
	for i := databases; i < len(s.found); i++ {
		s.found[i].damage = err
	}
	if s.damage == nil {
		s.damage = err
	}
	return nil
}

// descend calls read one packing deeper, if the budget allows that.
func (s *search) descend(entry string, read func() error) error {
	if s.left.layers == 0 {
		s.suspectByName(entry)
		return bad(s.backup, "%s has too many packings inside each other for a backup: unpack it, and name the snapshot", subject(entry))
	}
	s.left.layers--
	defer func() { s.left.layers++ }()
	return read()
}

// endsSearch reports whether an error is that of this host or of the whole search, and not that of a packing.
func (s *search) endsSearch(err error) bool {
	_, isDisk := errors.AsType[*fs.PathError](err)
	return isDisk || errors.Is(err, ErrDiskSpace) || errors.Is(err, errOverBudget) || s.ctx.Err() != nil
}

// suspectByName counts an entry as a database if it is named like one. Call it only if nothing of its content can be read,
// and then fail, so that layer adds the damage.
func (s *search) suspectByName(entry string) {
	isCounted := slices.ContainsFunc(s.found, func(d database) bool { return d.entry == entry })
	if databaseName.MatchString(entry) && !isCompanion(entry) && !isCounted {
		s.found = append(s.found, database{entry: entry})
	}
}

// searchFirstFile searches the first file of a zip archive that has lost its list of files. K3s's archives have only one.
func (s *search) searchFirstFile(archive io.Reader, entry string) error {
	var h struct {
		Magic                  uint32
		Version, Flags, Method uint16
		_                      [16]byte // time, checksum and sizes
		NameSize, ExtraSize    uint16
	}
	r := bufio.NewReader(archive)
	err := binary.Read(r, binary.LittleEndian, &h)
	name := readHead(r, int(h.NameSize))
	if err == nil {
		_, err = r.Discard(int(h.ExtraSize))
	}
	if err != nil {
		s.suspectByName(entry)
		return err
	}

	return s.archived(entry, string(name), 0, func() (io.ReadCloser, error) {
		switch open := zipMethods[h.Method]; {
		case h.Flags&zipEncrypted != 0:
			return nil, zip.ErrAlgorithm
		case h.Method == zip.Store:
			return io.NopCloser(r), nil
		case h.Method == zip.Deflate:
			return flate.NewReader(r), nil
		case open != nil:
			plain, err := open(r)
			return io.NopCloser(plain), err
		}
		return nil, zip.ErrAlgorithm
	})
}
