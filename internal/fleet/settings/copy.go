package settings

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/rules/distro"
)

// sharedCopy is a host's copy of the shared settings. With it the host starts while etcd is down.
type sharedCopy struct {
	// Values are those that the host has accepted.
	Values map[string]string `json:"values,omitempty"`
	// Problems say why it has not accepted others.
	Problems []string `json:"problems,omitempty"`
}

// SharedFile returns the path of this host's copy. Without an agent the controller keeps it, and may write only
// its records.
func (s Settings) SharedFile() string {
	if s.Agentless() {
		return filepath.Join(s.RecordsDir(), "settings.json")
	}
	return filepath.Join(s.Data, "fleet", "settings.json")
}

func (s Settings) readCopy() (c sharedCopy) {
	data, err := config.ReadFile(s.SharedFile())
	if err == nil {
		err = json.Unmarshal(data, &c)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return sharedCopy{Problems: []string{"its copy of the shared settings is unreadable: " + s.SharedFile()}}
	}
	return c
}

// Usage measures what a new value must leave room for. Its functions are called only if such a value changes.
type Usage struct {
	// Database returns the size of etcd's database in bytes.
	Database func() (int64, error)
	// Quota returns the smallest quota with which a member runs, or 0 if no member reports one.
	Quota func() int64
	// Snapshots returns how many snapshots this host has, and the free bytes beside them.
	Snapshots func() (count int, free int64, err error)
}

// SaveShared updates this host's copy with the values in etcd. The host keeps its previous values of a group if
// the new ones are invalid, or would cost it writes or snapshots.
func (s Settings) SaveShared(stored map[string]string, u Usage) error {
	old, c := s.readCopy().Values, sharedCopy{Values: map[string]string{}}
	now := blank(s.Distro())
	for _, group := range sharedGroups() {
		before, err := now.withGroup(group, old)
		kept := old
		if err != nil {
			before, kept = now, nil
		}
		next, err := now.withGroup(group, stored)
		if err == nil && next.Member.Quota < before.Member.Quota {
			err = u.checkUnusedQuota(next)
		} else if err == nil && next.Member.Quota < now.Member.Quota { // the database may outgrow it before etcd restarts
			if outgrown := u.checkUnusedQuota(next); errors.As(outgrown, new(config.Problem)) {
				err = outgrown
				before, kept = now.withRunningQuota(u.Quota())
			}
		}
		if err == nil {
			err = u.checkKeep(before.Snapshots.Keep, next.Snapshots.Keep)
		}
		if err != nil {
			c.Problems = append(c.Problems, "a shared setting is not used: "+oneLine(err))
			copyGroup(c.Values, kept, group)
			now = before
			continue
		}
		now = next
		values := config.Values(&now)
		for _, key := range group {
			if _, set := stored[key]; set {
				c.Values[key] = values[key]
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(stored)) {
		if _, shared := findShared(key); !shared { // one is enough: there may be thousands
			c.Problems = append(c.Problems, fmt.Sprintf("etcd has the key %.60q, which this version does not share: upgrade Suffrage, or remove it with %s",
				key, advice.Run("suffrage config unset")))
			break
		}
	}
	return s.writeCopy(c)
}

// KeepShared leaves this host's values as they are, and notes why.
func (s Settings) KeepShared(why error) error {
	return s.writeCopy(sharedCopy{s.readCopy().Values, []string{why.Error()}})
}

// AddShared adds values to this host's copy, unless it has their keys. The caller has stored them in etcd.
func (s Settings) AddShared(values map[string]string) error {
	c := s.readCopy()
	merged := maps.Clone(values)
	maps.Copy(merged, c.Values)
	return s.writeCopy(sharedCopy{merged, c.Problems})
}

func (s Settings) writeCopy(c sharedCopy) error {
	data, err := json.Marshal(c)
	if err != nil {
		return err
	}
	path := s.SharedFile()
	if old, err := config.ReadFile(path); bytes.Equal(old, data) || errors.Is(err, fs.ErrNotExist) && string(data) == "{}" {
		return nil
	}
	if err := durable.MkdirPublic(filepath.Dir(path)); err != nil {
		return err
	}
	return durable.WriteFile(path, data, 0o644)
}

// CheckQuota requires that the database is below four fifths of the shared quota. One full member stops all writes.
func (u Usage) CheckQuota(values map[string]string) error {
	s, err := blank(distro.Etcd).withGroup([]string{KeyQuota}, values)
	if err != nil {
		return err
	}
	return u.checkRoom(s)
}

// checkUnusedQuota checks the room in a quota that no member runs with yet. A quota that is in use needs no check:
// it already limits the whole cluster, and the owner expects it to hold when the database fills.
func (u Usage) checkUnusedQuota(next Settings) error {
	if running := u.Quota(); running > 0 && running <= next.Member.Quota {
		return nil
	}
	return u.checkRoom(next)
}

// withRunningQuota returns the settings and the shared values that keep etcd's present quota. If that is unknown or
// out of bounds, they have the default.
func (s Settings) withRunningQuota(quota int64) (Settings, map[string]string) {
	values := map[string]string{KeyQuota: config.Size(quota)}
	next, err := s.withGroup([]string{KeyQuota}, values)
	if err != nil || quota == s.Member.Quota {
		return s, nil
	}
	return next, values
}

// CheckLowered refuses a lower quota that is too small, and a lower number of snapshots that deletes some.
func (u Usage) CheckLowered(before, next Settings) error {
	if next.Member.Quota < before.Member.Quota {
		if err := u.checkRoom(next); err != nil {
			return err
		}
	}
	return u.checkKeep(before.Snapshots.Keep, min(before.Snapshots.Keep, next.Snapshots.Keep))
}

// DatabaseSize returns the size of this host's database file, or 0. The settings must be complete.
func (s Settings) DatabaseSize() int64 {
	info, err := os.Stat(filepath.Join(s.Member.DataDir, "member", "snap", "db"))
	if err != nil {
		return 0
	}
	return info.Size()
}

// StartQuota returns the quota with which etcd starts. The database may have grown beyond a shared quota while
// etcd ran with a larger one, and etcd would then stop all writes. A quota in the host's own file always counts.
func (s Settings) StartQuota() int64 {
	const fileSlack = 64 << 20 // the file of a full database is a little larger than its quota
	if size := s.DatabaseSize(); !s.writes(KeyQuota) && size > s.Member.Quota+min(fileSlack, s.Member.Quota/4) {
		return min(size+size/4, 100<<30) // the most that a member accepts
	}
	return s.Member.Quota
}

func (u Usage) checkRoom(s Settings) error {
	size, err := u.Database()
	if err != nil {
		return fmt.Errorf("%s: the database's size is unknown: %w", KeyQuota, err)
	}
	if least := (size + size/4 + 1<<20) >> 20 << 20; s.Member.Quota < least {
		return config.Problem{Key: KeyQuota, Found: config.Size(s.Member.Quota), Allowed: "at least " + config.Size(least) + ", a quarter more than the database has"}
	}
	return nil
}

// checkKeep lets no shared value delete snapshots, or fill the disk with them.
func (u Usage) checkKeep(before, keep int) error {
	if keep == before {
		return nil
	}
	count, free, err := u.Snapshots()
	if err == nil && keep < before {
		if count > keep {
			return advice.Errorf("%s: %d would delete snapshots: delete those that you do not need there (%s)",
				KeyKeep, keep, advice.Run("suffrage snapshot list").There())
		}
		return nil
	}
	var size int64
	if err == nil {
		size, err = u.Database()
	}
	if err == nil && free < int64(keep-count+2)*size { // two more: one is being saved, and the database grows
		err = fmt.Errorf("the disk has no room for %d snapshots", keep)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", KeyKeep, err)
	}
	return nil
}
