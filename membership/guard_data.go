package membership

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
)

// guardData requires that all voters store the same data. A new member copies the leader's data,
// and with fewer sound voters damaged data could win a majority.
//
// Exception: a change that removes a damaged voter. Then only the new voter must be sound.
func guardData(a *assessment, c change) []Refusal {
	in, d := a.in, a.in.View.Data
	if d == nil {
		return nil
	}
	if d.majorityHash() == "" && in.View.hasDifferingHashes() {
		return []Refusal{owner(DataDiffers, "",
			fmt.Sprintf("the voters store different data at revision %d, and no majority agrees: %s", d.Revision, in.View.describeHashes()),
			advice.Textf("find out which data are right before you change anything%s (docs/reference/refusals.md#data-differs)",
				advice.Optionalf("; to save this host's: %s", advice.Run("suffrage snapshot save"))))}
	}
	differing := in.View.damagedMembers()
	removesDamaged := c.leaves != nil && slices.ContainsFunc(differing, func(m Member) bool { return m.ID == c.leaves.ID })
	var refusals []Refusal
	for _, m := range differing {
		if removesDamaged && (in.Open == nil || m.ID != in.Open.InMember) {
			continue
		}
		refusals = append(refusals, owner(DataDiffers, m.Label(),
			fmt.Sprintf("%s's data differ from the majority's at revision %d: %s", m.Label(), d.Revision, in.View.describeHashes()),
			in.replaceDamagedAdvice(m)))
	}
	return refusals
}

// comparisonTimeout is the timeout for a comparison. Kubernetes compacts every 5 minutes, so a big database
// is compared by then.
const comparisonTimeout = 15 * time.Minute

// guardCompared requires that all voters have been compared after they last came back, because
// damage happens while a voter is down.
func guardCompared(in Inputs) []Refusal {
	d := in.View.Data
	if d == nil {
		return nil
	}
	var refusals []Refusal
	for _, m := range in.View.Voters() {
		since, back := d.Back[m.ID]
		if !back && len(d.Hashes) == 0 {
			since = d.At
		}
		if wait := comparisonTimeout - in.Now.Sub(since); wait > 0 {
			refusals = append(refusals, hold(DataUncompared, m.Label(),
				m.Label()+"'s data have not been compared with the other voters' since "+text.ShortUTC(since),
				"wait for the next comparison, until "+text.ShortUTC(since.Add(comparisonTimeout))+
					" at the latest (docs/7-background/swap.md#damaged-data)"))
		}
	}
	return refusals
}

// describeHashes lists the hash of each member's data: "h1 a1b2c3d4, h2 a1b2c3d4, h3 00c0ffee".
func (v View) describeHashes() string {
	out := each(v.Data.Hashes, func(h MemberHash) string {
		if m := v.member(h.Member); m != nil {
			return m.Label() + " " + h.Hash
		}
		return h.Member + " " + h.Hash
	})
	slices.Sort(out)
	return strings.Join(out, ", ")
}

// replaceDamagedAdvice tells the owner how to replace a voter whose data are damaged.
func (in Inputs) replaceDamagedAdvice(m Member) advice.Text {
	const page = " (docs/reference/refusals.md#data-differs)"
	if len(in.View.Hosts) == 0 {
		return advice.EmptiesDatastore.Stepf("move its data directory aside and add it again, after: %s%s",
			advice.Run("etcdctl member remove %s", m.ID), page)
	}
	standbys := in.View.eligibleStandbys()
	switch n := len(in.View.Voters()); {
	case n > 3 && n%2 == 0: // shrinking removes a damaged voter first
		return advice.Textf("%s%s", in.Open.stopFirstAdvice(), advice.Run("suffrage target %d", n-1))
	case len(standbys) > 0:
		return advice.Textf("%s%s", in.Open.stopFirstAdvice(), in.swapCommand(m.Label(), standbys[0]))
	}
	return advice.LosesHost.Stepf("%sstop %s's etcd, then: %s%s", in.Open.stopFirstAdvice(), m.Label(),
		advice.Run("suffrage remove-dead %s", m.Label()), page)
}
