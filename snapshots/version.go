package snapshots

import (
	"fmt"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/version"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"golang.org/x/mod/semver"
)

// newerEtcdError means that a database is from a later minor version of etcd than the one in this program. It says
// nothing against the file, so it is neither ErrBad nor ErrDrill.
type newerEtcdError struct{ theirs, ours string }

func (e newerEtcdError) Error() string {
	return fmt.Sprintf("it is from etcd %s, and this Suffrage opens only up to %s. That is no sign of damage: upgrade Suffrage",
		e.theirs, e.ours)
}

// checkVersion returns a newerEtcdError if this program's etcd would refuse to start from a database.
func checkVersion(storageVersion string) error {
	theirs, ours := semver.MajorMinor("v"+storageVersion), semver.MajorMinor("v"+version.Version)
	if semver.Compare(theirs, ours) <= 0 { // a database without a version is older than all others
		return nil
	}
	return newerEtcdError{theirs[1:], ours[1:]}
}

// readStorageVersion returns the version of a database's schema, or "" if it has none.
func readStorageVersion(tx *bolt.Tx) string {
	if tx.Bucket(schema.Meta.Name()) == nil {
		return ""
	}
	if v := schema.ReadStorageVersionFromSnapshot(tx); v != nil {
		return v.String()
	}
	return ""
}
