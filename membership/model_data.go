package membership

import (
	"maps"
	"slices"
	"time"
)

// Data is the last comparison of what the voters store. A comparison counts only if it covers
// all voters.
type Data struct {
	// At is when it was made. Without Hashes it is the time since which none could be made.
	At time.Time `json:"at"`
	// Revision is the revision up to which the data were compared.
	Revision int64        `json:"revision,omitempty"`
	Hashes   []MemberHash `json:"hashes,omitempty"`
	// Back are the voters that came back after the comparison: the ID of each member, and when.
	// Their data may have changed.
	Back map[string]time.Time `json:"back,omitempty"`
	// Sizes are the sizes of the biggest database in the last two days, the oldest first.
	Sizes []DataSize `json:"sizes,omitempty"`
}

// DataSize is how many bytes of a database were in use.
type DataSize struct {
	At    time.Time `json:"at"`
	InUse int64     `json:"in_use"`
}

// MemberHash is etcd's own hash (HashKV) of what one member stores.
type MemberHash struct {
	Member string `json:"member"`
	Hash   string `json:"hash"`
}

// majorityHash returns the hash that more than half of the compared voters have, or "".
func (d *Data) majorityHash() string {
	count := map[string]int{}
	for _, h := range d.Hashes {
		if count[h.Hash]++; count[h.Hash] >= Quorum(len(d.Hashes)) {
			return h.Hash
		}
	}
	return ""
}

// Seen returns the data with what a later view adds: the voters that came back, and a database size every six
// hours. If there is nothing new, it returns d itself.
func (d *Data) Seen(v View) *Data {
	next := *d
	for _, m := range v.Voters() {
		if m.Responding && m.Since.After(d.At) && !next.Back[m.ID].Equal(m.Since) {
			next.Back = maps.Clone(next.Back)
			if next.Back == nil {
				next.Back = map[string]time.Time{}
			}
			next.Back[m.ID] = m.Since
		}
	}
	size := DataSize{At: v.At}
	for _, m := range v.Voters() {
		size.InUse = max(size.InUse, m.DBInUse)
	}
	if n := len(d.Sizes); size.InUse > 0 && (n == 0 || v.At.Sub(d.Sizes[n-1].At).Abs() >= 6*time.Hour) {
		young := func(s DataSize) bool { return s.At.Before(v.At) && v.At.Sub(s.At) <= 48*time.Hour }
		next.Sizes = append(only(d.Sizes, young), size)
	}
	if slices.Equal(next.Sizes, d.Sizes) && maps.Equal(next.Back, d.Back) {
		return d
	}
	return &next
}

// damagedMembers returns the members whose data differ from the majority's. Without a majority there are
// none, because nobody knows whose data are right.
func (v View) damagedMembers() []Member {
	if v.Data == nil || v.Data.majorityHash() == "" {
		return nil
	}
	wrong := func(h MemberHash) bool { return h.Hash != v.Data.majorityHash() }
	return only(v.Members, func(m Member) bool {
		return slices.ContainsFunc(v.Data.Hashes, func(h MemberHash) bool { return h.Member == m.ID && wrong(h) })
	})
}

// HasDifferingData reports whether the last comparison found that the present members store different data.
func (v View) HasDifferingData() bool {
	return v.Data != nil && (v.hasDifferingHashes() || len(v.damagedMembers()) > 0)
}

// isDamaged reports whether the member on a host has other data than the majority.
func (v View) isDamaged(host string) bool {
	return host != "" && slices.ContainsFunc(v.damagedMembers(), func(m Member) bool { return m.Host == host })
}

// hasDifferingHashes reports whether two members have different data.
func (v View) hasDifferingHashes() bool {
	hashes := only(v.Data.Hashes, func(h MemberHash) bool { return v.member(h.Member) != nil })
	return slices.ContainsFunc(hashes, func(h MemberHash) bool { return h.Hash != hashes[0].Hash })
}
