package membership

import (
	"fmt"
	"time"

	"suffrage/fitness"
)

// Leadership is what a decision says about etcd's leader. A leader move changes no votes and
// can be undone. So the figures of the last minute are enough for it.
type Leadership struct {
	// Writes are how long a write takes with each voter as the leader, the fastest first.
	Writes []WriteTime `json:"writes"`
	// Move is the planned move.
	Move *LeaderMove `json:"move,omitempty"`
	// Refusals are the reasons why a faster voter does not lead.
	Refusals []Refusal `json:"refusals,omitempty"`
	// Source is where these times come from; absent if they are from the agents.
	Source string `json:"source,omitempty"`
}

// String is "a write takes 8 ms with h1 as the leader, 354 ms with h3", for five voters at most.
func (l Leadership) String() string {
	text := "a write takes "
	if l.Source != "" {
		text = "by " + l.Source + ", without disks, a write takes up to "
	}
	for i, t := range l.Writes[:min(len(l.Writes), 5)] {
		switch {
		case i == 0:
			text += t.Most.Text("s") + " with " + t.Leader + " as the leader" + t.Slowest.Suffix()
		case t.Most < fitness.Inf:
			text += ", " + t.Most.Text("s") + " with " + t.Leader + t.Slowest.Suffix()
		}
	}
	return text
}

// WriteTime is how long a write takes with this Leader: between Least and Most, in seconds. That is the
// median over the voters' clients.
type WriteTime struct {
	Leader string         `json:"leader"`
	Least  fitness.Figure `json:"least"`
	Most   fitness.Figure `json:"most"`
	// Slowest is absent unless the clients of one voter wait much longer.
	Slowest SlowServer `json:"slowest,omitzero"`
}

// LeaderMove is a move of etcd's leader from one voter to another.
type LeaderMove struct {
	From string `json:"from"`
	To   string `json:"to"`
	// Member is the ID of To's member.
	Member string `json:"member"`
	Why    string `json:"why"`
	// Before is the shortest time of a write with From as the leader, After the longest with To,
	// in seconds.
	Before fitness.Figure `json:"before"`
	After  fitness.Figure `json:"after"`
	// By is "controller", or the person who asked.
	By string    `json:"by"`
	At time.Time `json:"at"`
	// Error is why it failed, or that nobody knows whether it failed.
	Error string `json:"error,omitempty"`
}

// Change is the kind of every leader move.
func (LeaderMove) Change() ChangeKind { return Lead }

// String is "move the leader h3 → h1".
func (m LeaderMove) String() string { return fmt.Sprintf("move the leader %s → %s", m.From, m.To) }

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

// SlowServer is a voter whose own clients wait much longer for a write than those of most voters.
type SlowServer struct {
	Host string `json:"host"`
	// Write is how long they wait, in seconds.
	Write fitness.Figure `json:"write"`
}

// Suffix returns " (205 ms for h3's clients)", to follow the time of a write. It is empty for the zero value.
func (s SlowServer) Suffix() string {
	if s.Host == "" {
		return ""
	}
	return fmt.Sprintf(" (%s for %s's clients)", s.Write.Text("s"), s.Host)
}
