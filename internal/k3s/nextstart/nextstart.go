// Package nextstart says what K3s's next start would do on a host without Suffrage. It does no I/O.
//
// Every command that takes a guard or a setting away asks Predict: leave, standby remove, join --aside and the removal of
// the package. Package leaving collects the evidence.
//
// The rules:
//
//   - A datastore is old only with proof: a restore's signature, a tombstone, or its own cluster's member list.
//   - Other signs are a suspicion. K3s then stays off, and nothing moves.
//   - Hosts that do not answer are no sign.
package nextstart

import "slices"

// Role is the role that K3s has without Suffrage.
type Role int

const (
	NotInstalled Role = iota
	Agent
	Server
)

// Datastore is what K3s's server would find.
type Datastore int

const (
	Missing Datastore = iota
	Present
	// Fenced is the fence in K3s's data directory.
	Fenced
)

// Evidence is what this host and the others show.
type Evidence struct {
	Role Role
	// Runs says that K3s's server has a process.
	Runs bool
	// LacksDisk says that a disk with K3s's data seems not to be mounted.
	LacksDisk bool

	Datastore Datastore
	// Cluster and Member are the datastore's IDs. They are empty if it cannot be read.
	Cluster, Member string
	// HasTombstone says that K3s has noticed the member's removal.
	HasTombstone bool
	// IsElsewhere says that a setting moves the datastore, so no fence in its place would stop K3s.
	IsElsewhere bool
	// IsLosingVote says that an operation is about to remove the member.
	IsLosingVote bool

	// WouldFound says that the settings make a new cluster once there is no datastore.
	WouldFound bool
	// HiddenSettings are the keys of carried settings that only the owner's present files keep from being missed.
	HiddenSettings []string

	Fleet Fleet
}

// Fleet is what the other hosts have said. The zero Fleet says nothing.
type Fleet struct {
	// Replacement is nil unless a host has signed that its restore replaces this host's cluster.
	Replacement *Replacement
	// HasUncheckedProof says that there is such a signature, but no host list to check it, or nothing that confirms it.
	HasUncheckedProof bool
	// IsUnlisted says that the other hosts have taken this one off their list.
	IsUnlisted bool
	// Answers has one for each host whose etcd has a quorum.
	Answers []Answer
}

// Replacement is a restore of Suffrage's on another host.
type Replacement struct {
	Host, Address string
	// Cluster is the ID of the old cluster. It is empty if that host had no datastore.
	Cluster string
}

// Answer is the member list that a host has read with a quorum.
type Answer struct {
	Host, Address string
	Cluster       string
	Members       []string
}

// Outcome is what K3s does at its next start.
type Outcome int

const (
	// Nothing: K3s is not installed.
	Nothing Outcome = iota
	// RunsAgent: K3s's agent needs no datastore.
	RunsAgent
	// Serves: the server goes on with its datastore.
	Serves
	// Joins: it has no datastore, and makes no cluster of its own.
	Joins
	// Founds: it makes a new, empty cluster, now or once its member is removed.
	Founds
	// Wakes: it runs a datastore that was replaced or removed.
	Wakes
	// Exits: the fence in its data directory stops it.
	Exits
)

// Sign is a reason to think that a datastore is old.
type Sign int

const (
	NoSign Sign = iota
	// Replaced: a host has signed a restore.
	Replaced
	// Removed: the datastore's cluster has a quorum, and lacks this member. So it is after K3s's own reset too.
	Removed
	// Tombstone: K3s has noticed that itself.
	Tombstone
	// OtherCluster: a host serves another cluster with the same certificates, as after K3s's own restore.
	OtherCluster
	// UncheckedProof and Unlisted are those of Fleet.
	UncheckedProof
	Unlisted
)

// Start is a prediction.
type Start struct {
	Outcome Outcome
	// Sign is the proof for the outcome Wakes. With any other outcome it is a suspicion.
	Sign Sign
	// Witness serves the cluster that seems to be the present one. It is zero if no host is known to.
	Witness Answer
	// Runs says that the datastore's etcd may be running here, and IsServed that its cluster has a quorum with this member.
	Runs, IsServed bool
	LacksDisk      bool
	// OtherSettings is Evidence.HiddenSettings, on a server.
	OtherSettings []string
}

// Predict returns what K3s's next start would do without Suffrage's guards.
func Predict(e Evidence) Start {
	switch e.Role {
	case NotInstalled:
		return Start{Outcome: Nothing}
	case Agent:
		return Start{Outcome: RunsAgent, LacksDisk: e.LacksDisk}
	}

	s := Start{LacksDisk: e.LacksDisk, OtherSettings: e.HiddenSettings, Witness: e.findWitness()}
	switch e.Datastore {
	case Fenced:
		s.Outcome = Exits
	case Missing:
		// The old datastore may be on a disk that comes later.
		s.Outcome, s.Sign = Joins, e.Fleet.findRestore()
	case Present:
		s.Runs, s.IsServed = e.Runs, slices.ContainsFunc(e.Fleet.Answers, e.isListedIn)
		s.Outcome, s.Sign = e.judgeDatastore(s.IsServed)
	}

	losesDatastore := s.Outcome == Joins || s.Outcome == Serves && e.IsLosingVote
	if losesDatastore && e.WouldFound {
		s.Outcome = Founds
	}
	return s
}

// judgeDatastore returns Serves or Wakes.
func (e Evidence) judgeDatastore(isServed bool) (Outcome, Sign) {
	proof := e.findProof(isServed)
	switch {
	case proof != NoSign && !e.IsElsewhere:
		return Wakes, proof
	case proof != NoSign:
		return Serves, proof
	case isServed:
		return Serves, NoSign
	}
	return Serves, e.findSuspicion()
}

func (e Evidence) findProof(isServed bool) Sign {
	if r := e.Fleet.Replacement; r != nil {
		isNamed := r.Cluster == "" || e.Cluster == "" || r.Cluster == e.Cluster
		if isNamed && !e.hasRejoined() {
			return Replaced
		}
	}

	isOwnCluster := func(a Answer) bool { return a.Cluster == e.Cluster }
	switch {
	case e.HasTombstone:
		return Tombstone
	case !isServed && slices.ContainsFunc(e.Fleet.Answers, isOwnCluster):
		return Removed
	}
	return NoSign
}

// findSuspicion is for a datastore whose cluster does not answer. Another cluster proves nothing, because that one may
// be the mistake.
func (e Evidence) findSuspicion() Sign {
	switch restore := e.Fleet.findRestore(); {
	case restore != NoSign:
		return restore
	case len(e.Fleet.Answers) > 0 && e.Cluster != "":
		return OtherCluster
	case e.Fleet.IsUnlisted:
		return Unlisted
	}
	return NoSign
}

func (f Fleet) findRestore() Sign {
	switch {
	case f.Replacement != nil:
		return Replaced
	case f.HasUncheckedProof:
		return UncheckedProof
	}
	return NoSign
}

func (e Evidence) isListedIn(a Answer) bool {
	return a.Cluster == e.Cluster && slices.Contains(a.Members, e.Member)
}

// hasRejoined reports whether the host of the restore lists this member. Its cluster may have the old one's ID.
func (e Evidence) hasRejoined() bool {
	return slices.ContainsFunc(e.Fleet.Answers, func(a Answer) bool { return a.Address == e.Fleet.Replacement.Address && e.isListedIn(a) })
}

// findWitness prefers the host that has signed a restore, even if it does not answer.
func (e Evidence) findWitness() Answer {
	if r := e.Fleet.Replacement; r != nil && !e.hasRejoined() {
		return Answer{Host: r.Host, Address: r.Address}
	}
	for _, a := range e.Fleet.Answers {
		if !e.isListedIn(a) {
			return a
		}
	}
	return Answer{}
}

// IsSuspect reports whether the start may wake an old cluster, although nothing proves that.
func (s Start) IsSuspect() bool { return s.Sign != NoSign && s.Outcome != Wakes }

// IsInUse reports whether the datastore's etcd runs or its cluster serves. Nothing may move or stop it then.
func (s Start) IsInUse() bool { return s.Runs || s.IsServed }

// MovesDatastore reports whether the datastore has to make way for the fence.
func (s Start) MovesDatastore() bool { return s.Outcome == Wakes && !s.IsInUse() }

// MustStayOff reports whether K3s's server has to be stopped and disabled before its guards go.
func (s Start) MustStayOff() bool { return s.Outcome == Exits || s.Sign != NoSign && !s.IsInUse() }

// NeedsOwner reports whether only the owner may take the guards away.
func (s Start) NeedsOwner() bool { return s.Sign != NoSign || s.Outcome == Founds || s.LacksDisk }
