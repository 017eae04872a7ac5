package snapshots

import (
	"archive/zip"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
)

// Kind is what the first bytes of a file say. Its name says nothing: K3s's snapshots have no suffix.
type Kind int

// The kinds of files.
const (
	KindUnknown Kind = iota
	KindDatabase
	// KindZip is what K3s writes with etcd-snapshot-compress.
	KindZip
	// KindBundle is encrypted with age.
	KindBundle
	// KindPacked is a tar archive or a compressed file.
	KindPacked
)

// KindOf reads the beginning of a file. What cannot be read, or is no regular file, is unknown.
func KindOf(path string) Kind { return kindOf(headOf(path)) }

// headOf is empty if the file cannot be read, or is no regular file.
func headOf(path string) []byte {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	defer f.Close()
	return readHead(f, headSize)
}

func kindOf(head []byte) Kind {
	switch {
	case isDatabase(head):
		return KindDatabase
	case isZip(head):
		return KindZip
	case hasAt(head, 0, ageMagic):
		return KindBundle
	case isTar(head) || compressionOf(head) != nil:
		return KindPacked
	}
	return KindUnknown
}

// isOtherArchive reports whether a zip archive is intact, and no file in it can be a backup.
func isOtherArchive(path string) bool {
	archive, err := zip.OpenReader(path)
	if err != nil {
		return false
	}
	defer archive.Close()
	return len(archive.File) <= maxFiles && !slices.ContainsFunc(archive.File, func(f *zip.File) bool {
		r, err := f.Open()
		if err != nil {
			return true
		}
		defer r.Close()
		return kindOf(readHead(r, headSize)) != KindUnknown
	})
}

// A failed backup job leaves a file without a database. Then only the name can tell it from the other files of a folder.
var (
	backupName    = regexp.MustCompile(`\.db|\.age|snapshot`)
	packedName    = regexp.MustCompile(`\.(tar|zip|t?gz|t?xz|t?bz2|t?zst|zstd|lz4)$`)
	sealedName    = regexp.MustCompile(`\.(gpg|pgp|enc|7z|Z)$`) // the owner has to open these
	companionName = regexp.MustCompile(`^\.|\.((sha\d*|md5)(sum)?|sig|txt|md|json|ya?ml|sh|lock|pid|part|tmp|err|log(\.\d+)?(\.gz)?)$`)
)

// These say why a file has no database.
var (
	errUnknownKind = fmt.Errorf("%w: its first bytes are of no known kind", ErrNoDatabase)
	errEmptyInside = fmt.Errorf("%w: what was packed is empty", ErrNoDatabase)
)

// isCompanion reports whether a file only accompanies backups, as a checksum or the record of an operation does.
func isCompanion(name string) bool {
	return companionName.MatchString(name) || strings.HasSuffix(name, recordSuffix)
}

// mayBeBackup reports whether a file of an unknown kind belongs in a list. Its head is empty if it cannot be read.
func mayBeBackup(e fs.DirEntry, head []byte) bool {
	name := e.Name()
	if !e.Type().IsRegular() || isCompanion(name) {
		return false
	}
	return len(head) == 0 || backupName.MatchString(name) || packedName.MatchString(name) || sealedName.MatchString(name)
}

// IsUnrelated reports whether the error of a verification shows that the file was never meant as a backup of etcd,
// such as a checksum or an archive of manifests.
func (f File) IsUnrelated(err error) bool {
	switch name := f.Name(); {
	case !errors.Is(err, ErrNoDatabase):
		return false
	case isCompanion(name):
		return true
	case f.Size == 0, errors.Is(err, errEmptyInside):
		return false
	case errors.Is(err, errUnknownKind) && packedName.MatchString(name):
		return false
	default:
		return !backupName.MatchString(name) && !sealedName.MatchString(name)
	}
}
