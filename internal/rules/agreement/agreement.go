// Package agreement judges whether a voter has the data of the majority.
package agreement

import (
	"slices"

	"suffrage/membership"
)

// Verdict is what a comparison says about one voter's data.
type Verdict int

const (
	// NotCompared: too few voters were compared with it.
	NotCompared Verdict = iota
	// Agrees: a majority of the voters has the same data.
	Agrees
	// Differs: another voter has other data, and no majority has the same.
	Differs
)

// Of judges a member's data. d may be nil.
func Of(d *membership.Data, member string) Verdict {
	if d == nil {
		return NotCompared
	}
	i := slices.IndexFunc(d.Hashes, func(h membership.MemberHash) bool { return h.Member == member })
	if i < 0 {
		return NotCompared
	}
	var same, other int
	for _, h := range d.Hashes {
		if h.Hash == d.Hashes[i].Hash {
			same++
		} else {
			other++
		}
	}
	return Judge(same, other, len(d.Hashes))
}

// Judge judges a voter by how many of all voters have the same hash, with itself, and how many have another.
func Judge(same, other, voters int) Verdict {
	switch {
	case same >= membership.Quorum(voters):
		return Agrees
	case other > 0:
		return Differs
	}
	return NotCompared
}
