// Package retention decides which backups are deleted: a voter's snapshots, their copies on other hosts, and those in a bucket.
//
// Only a good backup displaces a good one, and only one of its own kind. The newest good backup stays, and so does the
// last proven one: the newer ones may all fail their drills.
// No date takes part, so a wrong clock deletes nothing.
package retention

import (
	"cmp"
	"slices"
	"time"
)

// Kind is why a backup was saved. Kinds are stored. A backup of any other kind, also the empty one, is never deleted.
type Kind string

// The kinds of backups.
const (
	// Scheduled was saved at a time of the schedule.
	Scheduled Kind = "scheduled"
	// Extra was saved out of turn: on request, or because a host had no current backup.
	Extra Kind = "extra"
	// Operation was saved before a change of voters, a repair, or a rollout that is not an upgrade.
	Operation Kind = "operation"
	// Upgrade is the way back after an upgrade.
	Upgrade Kind = "upgrade"
	// Owner was saved by the owner, who also deletes it.
	Owner Kind = "owner"
)

const (
	keepOperations = 3
	// keepUpgrades bounds the space while rollouts follow each other. With keepOperations it must stay below the 16
	// snapshots that an agent can report.
	keepUpgrades = 10
	// keepSuspects counts for each doubt, so that wrong data do not displace right ones that only lack a token.
	keepSuspects = 2
	// upgradeTime is how long the snapshot before an upgrade stays.
	upgradeTime = 14 * 24 * time.Hour
)

// Backup is what the rules know of one snapshot or copy.
type Backup struct {
	Kind Kind
	// Doubt is why it is suspect. It is empty for a good one.
	Doubt string
	// Held is set while an operation or a transfer needs it.
	Held bool
	// Broken is set for a copy that has not arrived, or was damaged afterwards. It displaces nothing.
	Broken bool
	// Proven is set if a test etcd has started from it.
	Proven bool
	// Elapsed is that of its Stamp. Only upgrades need it.
	Elapsed time.Duration
	Size    int64
}

// Limits say what has to go.
type Limits struct {
	// Keep is how many scheduled backups stay, and how many extra ones.
	Keep int
	// Shortage is nil while there is room.
	Shortage *Shortage
}

// Shortage asks for room for a new backup.
type Shortage struct {
	// For is the new backup. Only its Kind and Doubt count.
	For Backup
	// Needed bytes must be freed, or the new backup is skipped. Wanted bytes would also restore the disk's reserve.
	Needed, Wanted int64
	// IsCopy is set if the new backup is saved already, and only its copy needs the room. As a last resort, a good copy then takes
	// the place of the newest good one, if a proven one stays. Otherwise a holder with room for two would never take another.
	IsCopy bool
}

// Decision names backups by their indexes.
type Decision struct {
	// Delete has the least valuable first.
	Delete []int
	// NewestGood is the newest good backup that stays, or -1. The decision relies on it: if it may have been damaged, verify it first.
	NewestGood int
}

// Decide chooses the backups to delete. They must be in the order of saving, the oldest first.
//
// Without a shortage it chooses those beyond the counts. With one it chooses what frees the space, and nothing if that would
// not be enough.
func Decide(backups []Backup, limits Limits) Decision {
	d, lastProven := Decision{NewestGood: -1}, -1
	for i, b := range backups {
		if b.isAutomatic() && b.isGood() {
			d.NewestGood = i
			if b.Proven {
				lastProven = i
			}
		}
	}

	values := appraise(backups, d.NewestGood, lastProven, limits)
	var spare []int
	for i, v := range values {
		if v != indispensable {
			spare = append(spare, i)
		}
	}
	slices.SortStableFunc(spare, func(a, b int) int { return cmp.Compare(values[a], values[b]) })

	if limits.Shortage == nil {
		d.Delete = slices.DeleteFunc(spare, func(i int) bool { return values[i] != surplus })
		return d
	}

	// A backup that is worth more than the new one does not go for the reserve. A good one never goes for a suspect one.
	s, freed := limits.Shortage, int64(0)
	for _, i := range spare {
		goal := max(s.Wanted, s.Needed)
		if values[i] > s.For.value() {
			goal = s.Needed
		}
		if freed >= goal || s.For.Doubt != "" && values[i] > suspect {
			break
		}
		d.Delete, freed = append(d.Delete, i), freed+backups[i].Size
	}
	if freed < s.Needed {
		d.Delete = nil
	}
	if slices.Contains(d.Delete, d.NewestGood) {
		d.NewestGood = lastProven
	}
	return d
}

// value orders the backups for a shortage.
type value int

const (
	surplus value = iota // beyond its count, so it goes in any case
	broken
	suspect
	extra
	operation
	scheduled
	upgrade
	replaceable // see Shortage.IsCopy
	indispensable
)

var kindValues = map[Kind]value{Extra: extra, Operation: operation, Scheduled: scheduled, Upgrade: upgrade}

func (b Backup) isAutomatic() bool { return kindValues[b.Kind] != 0 }
func (b Backup) isGood() bool      { return b.Doubt == "" && !b.Broken }

func (b Backup) value() value {
	switch {
	case b.Broken:
		return broken
	case b.Doubt != "":
		return suspect
	}
	return kindValues[b.Kind]
}

// group has the backups that are counted together: the good ones of a kind, or all with the same doubt.
type group struct {
	kind  Kind
	doubt string
}

// groupOf also returns how many backups of the group stay.
func groupOf(b Backup, keep int) (group, int) {
	switch {
	case b.Doubt != "":
		return group{doubt: b.Doubt}, keepSuspects
	case b.Kind == Operation:
		keep = keepOperations
	case b.Kind == Upgrade:
		keep = keepUpgrades
	}
	return group{kind: b.Kind}, keep
}

// appraise returns the value of each backup.
func appraise(backups []Backup, newestGood, lastProven int, limits Limits) []value {
	keep := max(1, limits.Keep)
	// The newest suspect backup may have the only recent data. It makes way only for a good one, and only beside another.
	suspectsStay := newestGood < 0 || limits.Shortage != nil && limits.Shortage.For.Doubt != ""
	isNewestReplaceable := lastProven >= 0 && limits.Shortage != nil && limits.Shortage.IsCopy

	values, newer, newerGood := make([]value, len(backups)), map[group]int{}, 0
	for i, b := range slices.Backward(backups) {
		if !b.isAutomatic() {
			values[i] = indispensable
			continue
		}
		g, count := groupOf(b, keep)
		isNewestSuspect := b.value() == suspect && i > newestGood && newer[g] == 0
		switch {
		case b.Held, i == lastProven, isNewestSuspect && suspectsStay:
			values[i] = indispensable
		case i == newestGood && isNewestReplaceable:
			values[i] = replaceable
		case i == newestGood:
			values[i] = indispensable
		case newer[g] >= count, b.Broken && newerGood >= keep:
			values[i] = surplus
		case b.value() == upgrade && backups[newestGood].Elapsed-b.Elapsed >= upgradeTime:
			values[i] = surplus
		default:
			values[i] = b.value()
		}
		if !b.Broken {
			newer[g]++
		}
		if b.isGood() {
			newerGood++
		}
	}
	return values
}
