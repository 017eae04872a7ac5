package membership

import (
	"fmt"
	"time"

	"suffrage/fitness"
)

// Trips are the round trips between members as etcd measures them. They are coarse and say
// nothing of disks, so they decide only clear cases of who should lead.
type Trips struct {
	// Watched is for how long they have been observed.
	Watched fitness.Duration `json:"watched"`
	Pairs   []Trip           `json:"pairs"`
	// Errors are why members report none.
	Errors []string `json:"errors,omitempty"`
}

// Trip is a round trip between two members. It takes between Least and Most, the edges of a
// bucket of etcd's histogram.
type Trip struct {
	// From is the ID of the member that measured it, To that of the other one.
	From  string         `json:"from"`
	To    string         `json:"to"`
	Least fitness.Figure `json:"least"`
	Most  fitness.Figure `json:"most"`
}

// tripFactor replaces leadFactor if only etcd's own round trips are known.
const tripFactor = 4

// ByTrips is the Source of a Leadership that was judged by etcd's own round trips.
const ByTrips = "etcd's own round trips"

// tripBetween returns etcd's own round trip between two voters. The slower of its two directions counts.
func (a *assessment) tripBetween(x, y string) (way Trip, known bool) {
	x, y = a.memberID[x], a.memberID[y]
	for _, t := range a.in.View.Trips.Pairs {
		samePair := t.From == x && t.To == y || t.From == y && t.To == x
		isSlower := t.Most > way.Most || t.Most == way.Most && t.Least > way.Least
		if samePair && (!known || isSlower) {
			way, known = t, true
		}
	}
	return way, known
}

// longestTrip returns the upper bound of etcd's own round trip between two voters.
func (a *assessment) longestTrip(x, y string) fitness.Figure {
	if t, known := a.tripBetween(x, y); known {
		return t.Most
	}
	return fitness.Inf
}

func noFsync(string) fitness.Figure { return 0 }

// writeTimeByTrips returns how long a write takes with a leader by etcd's own round trips, for a fleet without
// agents. The time that the disks take is unknown and left out.
func (a *assessment) writeTimeByTrips(leader string) WriteTime {
	shortest := func(x, y string) fitness.Figure {
		t, _ := a.tripBetween(x, y)
		return t.Least
	}
	most := fitness.Write(a.voters, leader, 0, noFsync, a.longestTrip)
	return WriteTime{leader, fitness.Write(a.voters, leader, 0, noFsync, shortest), most,
		a.findSlowServer(a.voters, fitness.Writes(a.voters, leader, 0, noFsync, shortest), most)}
}

// isWorthMoving reports whether a write with another leader is worth a leader move.
func (a *assessment) isWorthMoving(now, next WriteTime) bool {
	return ClearlyFaster(now.Least, next.Most) && (a.in.View.HasAgents() || now.Least >= tripFactor*next.Most)
}

// guardTrips waits until etcd's own round trips have been watched for a whole window.
func guardTrips(a *assessment, _ change) []Refusal {
	t := a.in.View.Trips
	if t == nil || t.Watched.Std() >= a.in.Policy.Window() {
		return nil
	}
	return []Refusal{hold(SamplesMissing, a.leader,
		fmt.Sprintf("%s stays the leader, because etcd's own round trips have been watched for only %s of %s",
			a.leader, t.Watched.Std().Round(time.Second), a.in.Policy.Window()),
		"wait until then; the controller moves the leader")}
}

// warnNoAgents warns the owner of a fleet without agents.
func (a *assessment) warnNoAgents() []Caution {
	if a.in.View.HasAgents() {
		return nil
	}
	unread := each(a.in.View.Trips.Errors, func(e string) Caution { return wholeCaution("", "etcd's own round trips could not be read: "+e) })
	return append(unread, wholeCaution("", "no host runs an agent, so Suffrage looks only at who leads etcd (docs/6-other/your-etcd.md)"))
}
