package snapshots

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strings"
)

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
