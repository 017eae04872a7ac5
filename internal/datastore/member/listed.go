package member

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
	"go.etcd.io/etcd/server/v3/storage/schema"
)

// Listed is a member as a datastore lists it.
type Listed struct {
	ID, Name string
	PeerURLs []string
}

// lockTime is how long a process that has the database open is waited for.
const lockTime = time.Second

// ListedIn reads the member list that the datastore in a data directory holds: its own
// member, and the others. A member that has just joined may not be in its own list; it
// has no peer URL then. ListedIn changes nothing, and fails while a member runs there.
func ListedIn(dataDir string) (own Listed, others []Listed, err error) {
	id, err := IdentityOf(dataDir)
	if err != nil {
		return own, nil, err
	}
	own.ID = id.Member
	err = inDatabase(dataDir, false, func(members *bbolt.Bucket) error {
		return members.ForEach(func(key, text []byte) error {
			var m membership.Member
			if err := json.Unmarshal(text, &m); err != nil {
				return fmt.Errorf("member %s: %w", key, err)
			}
			l := Listed{string(key), m.Name, m.PeerURLs}
			if l.ID == own.ID {
				own = l
			} else {
				others = append(others, l)
			}
			return nil
		})
	})
	return own, others, err
}

// Readdress writes the peer URLs of these members into the datastore in a data directory.
// etcd's own way, a member update, needs a quorum, and members that look for each other
// at old addresses find none. Nobody's vote or ID changes, so the quorum stays what it is.
//
// etcd reads its members from the database when it starts. Its log may hold member updates
// from before, which it applies once more to what it has in memory. So members that were
// updated within the newest 10,000 writes may look for each other at the old addresses
// until their next snapshot, or until a newer member update.
func Readdress(dataDir string, members []Listed) error {
	return inDatabase(dataDir, true, func(b *bbolt.Bucket) error {
		for _, l := range members {
			var m membership.Member
			if err := json.Unmarshal(b.Get([]byte(l.ID)), &m); err != nil {
				return fmt.Errorf("member %s: %w", l.ID, err)
			}
			m.PeerURLs = slices.Clone(l.PeerURLs)
			text, err := json.Marshal(m)
			if err != nil {
				return fmt.Errorf("member %s: %w", l.ID, err)
			}
			if err := b.Put([]byte(l.ID), text); err != nil {
				return err
			}
		}
		return nil
	})
}

// ErrRuns means that a process has the datastore open.
var ErrRuns = errors.New("a member runs on this datastore")

// inDatabase opens the member list, in one transaction.
func inDatabase(dataDir string, write bool, do func(members *bbolt.Bucket) error) error {
	path := filepath.Join(dataDir, "member", "snap", "db")
	fail := func(err error) error {
		if errors.Is(err, berrors.ErrTimeout) {
			err = ErrRuns
		}
		return fmt.Errorf("member: member list in %s: %w", path, err)
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: !write, Timeout: lockTime})
	if err != nil {
		return fail(err)
	}
	in := db.View
	if write {
		in = db.Update
	}
	err = in(func(tx *bbolt.Tx) error {
		b := tx.Bucket(schema.Members.Name())
		if b == nil {
			return errors.New("there is none yet")
		}
		return do(b)
	})
	if err := errors.Join(err, db.Close()); err != nil {
		return fail(err)
	}
	return nil
}
