package memtest

import (
	"fmt"
	"time"

	"suffrage/fitness"
	"suffrage/internal/rules/distro"
	"suffrage/membership"
	"suffrage/membership/control"
)

// Host is a machine with an agent and, perhaps, an etcd.
type Host struct {
	Name string

	// Its present state.
	Up     bool // it has power
	Agent  bool // its agent runs
	Gone   bool // nobody reaches it, and no connection was closed
	Frozen bool // its etcd is stopped
	Running,
	Broken, // its etcd does not start
	Stuck bool // its etcd does not follow the leader
	FullDisk bool          // no snapshot can be saved
	Ails     ailment       // its agent answers all the same
	Spoilt   string        // what would keep it from being a candidate: see spoils
	Rate     uint64        // entries a second while catching up
	Late     time.Duration // from its first start until its client port opens
	Mark     membership.Mark
	// card: its disk is slow once its etcd has answered for cardTime.
	card     bool
	cardTime time.Duration
	stopping bool // it is shutting down
	bootID   string
	orders   int // how many its agent has begun

	// Bad means that its links are slow. BadSince is when that last changed.
	Bad       bool
	BadSince  time.Time
	brokeAt   time.Time // the last time that something of the above went wrong
	mendedAt  time.Time
	answersAt time.Time // since when its member answers, zero while it does not
	portAt    time.Time
	startAt   time.Time
	powerLoss int           // writes until the power goes, 0 for never
	agentLoss int           // writes until its agent ends, 0 for never
	runs      fitness.Grade // of the process that runs
	bad       fitness.Grade // the grade with which K3s does not start
	// Pressed: it is short of memory, until it runs etcd only (1) or then, too (2).
	Pressed    int
	PressedAt  time.Time // when Pressed last changed
	regradedAt time.Time
	// Of K3s: when its API server last stopped, and whether it sends its kubelet there.
	apiStoppedAt time.Time
	misrouted    bool
	older        bool // its agent reports no checks, and stores no swap

	// problem is the code of what its agent reports about K3s's next start.
	problem    string
	problemAt  time.Time // when that last changed
	repairedAt time.Time // when it last ceased to forbid a restart

	loop crashLoop

	// On disk.
	Role       string
	Fenced     bool
	unproven   bool   // the fence, if there is one
	fencedDown bool   // its member did not answer when the fence was ordered
	spared     bool   // it could not restart when the fence was ordered
	Data       string // the member whose datastore is in place
	Aside      []string
	Seen       uint64 // the highest Term
	Snapshots  []fitness.SnapshotFacts
	starts     int  // since the fence
	dark       bool // it has no power for long
	stopped    bool // it votes, and an operation that was stopped has left it fenced
	stores     int  // how many datastores it has ever made
	joining    string
	swap       string        // the operation that it has stored
	unfenced   bool          // a swap removed its member without a fence, and it has not retired yet
	startedBy  string        // the operation that made it a server
	settings   fitness.Grade // of K3s, at its next start
	stepped    bool          // by what Suffrage wrote
	told       *Caller       // who told it to start
	buried     bool          // its owner takes it for dead, and it is off (k3s)
	leftover   bool          // it lost its member while nobody could reach its agent
	buriedAs   string        // the removed member as which K3s left a tombstone
	droppedAs  string        // its member that somebody else has removed while no operation was removing it
}

// ailment is what may be wrong with a host whose agent answers.
type ailment string

const (
	readOnly   ailment = "its disk can no longer be written"
	unprovable ailment = "its unit is not as its files say, so that no fence is proven"
	mute       ailment = "its agent cannot tell what its server is"
)

// newHost returns a healthy, eligible and fenced standby.
func newHost(name string) *Host {
	yes := &membership.Say{Value: true, By: "owner"}
	return &Host{Name: name, Up: true, Agent: true, Rate: 100_000, Late: 6 * time.Second, Mark: membership.Mark{Eligible: yes}, Role: "standby", Fenced: true}
}

// Reachable reports whether its agent answers.
func (h *Host) Reachable() bool { return h.Up && h.Agent && !h.Gone }

// reportsServer reports whether the host's agent answers and knows the state of its server.
func (h *Host) reportsServer() bool { return h.Reachable() && h.Ails != mute }

// wasSeenBy reports whether the host reports its server, and the caller's view already had that report.
func (h *Host) wasSeenBy(by *Caller) bool {
	return h.reportsServer() && !h.mendedAt.After(by.ViewAt) && !by.Blind[h.Name]
}

// isAtRest reports whether the host is a fenced standby, without a process or a datastore in place.
func (h *Host) isAtRest() bool { return h.Fenced && !h.Running && h.Data == "" && h.Role == "standby" }

func (h *Host) String() string {
	return fmt.Sprintf("fenced %t, running %t, datastore %q, role %s", h.Fenced, h.Running, h.Data, h.Role)
}

// errPower means that the host lost its power or its agent in the middle of an order.
var errPower = fmt.Errorf("%w: the host went away", control.ErrUnknown)

// writeDurably makes one change on a host's disk, unless the host loses its power or its agent first.
func (c *Cluster) writeDurably(h *Host, what string, do func()) error {
	if h.agentLoss > 0 {
		if h.agentLoss--; h.agentLoss == 0 {
			c.Logf("the agent of %s ends before %s", h.Name, what)
			h.Agent, h.brokeAt = false, c.justAfterNow()
			return errPower
		}
	}
	if h.powerLoss > 0 {
		if h.powerLoss--; h.powerLoss == 0 {
			c.Logf("power loss on %s before %s", h.Name, what)
			c.powerOff(h)
		}
	}
	if !h.Up {
		return errPower
	}
	do()
	return nil
}

// powerOff switches a host off. Only its disk survives.
func (c *Cluster) powerOff(h *Host) {
	h.Up, h.Running, h.Frozen, h.brokeAt = false, false, false, c.justAfterNow()
}

// superviseUnit acts as the host's service manager: it keeps starting a voter's unit unless that is fenced. The
// process of a removed member exits.
func (c *Cluster) superviseUnit(h *Host) {
	if !h.Up {
		return
	}
	if h.Running && c.Removed[h.Data] && !h.Gone && !h.Frozen && c.k3s == nil { // K3s goes on without an etcd
		c.Logf("etcd on %s exits: removed", h.Name)
		h.Running = false
	}
	c.finishSwap(h)
	c.crashIfDue(h)
	c.retireIfReplaced(h)
	if !h.Running && h.Role == "voter" && !h.Broken {
		c.startServer(h)
	}
}

// finishSwap lets an agent forget its stored swap once that has ended. If its member was removed, the host
// retires itself.
func (c *Cluster) finishSwap(h *Host) {
	if op := c.Lease.Open; h.swap == "" || !h.Reachable() || h.Ails != "" || !c.Serves() || op != nil && op.ID == h.swap {
		return
	}
	if !c.Removed[h.Data] {
		h.swap = ""
		return
	}
	c.Logf("%s retires itself", h.Name)
	_ = c.carryOutOrder(h, membership.Order{Verb: membership.Retire, Term: h.Seen, Operation: h.swap}) // it tries again
}

// startServer starts a host's server unless a fence or a stored swap forbids that. On the data of a removed
// member etcd exits at once, while K3s goes on.
func (c *Cluster) startServer(h *Host) {
	switch {
	case h.Fenced || h.joining == "" && h.Data == "" && c.k3s == nil:
		return
	case h.swap != "" && c.k3s != nil && (h.Data == "" || h.buriedAs == h.Data):
		return
	case c.k3s != nil && h.buriedAs == h.Data && c.wasReplaced(h.Data): // it asks who has removed it
		return
	case h.failsStart(), c.Now.Before(h.loop.restartAt):
		return
	case c.Removed[h.Data] && !h.Gone:
		c.check.checkRemovedStart(h)
		if c.k3s == nil {
			return
		}
		if h.buriedAs == h.Data { // it sees the tombstone
			h.Aside, h.Data = append(h.Aside, h.Data), ""
		}
		h.buriedAs = h.Data // else K3s goes on without an etcd
	}
	if h.settings != "" && h.settings == h.bad || h.Ails == readOnly {
		return
	}
	if h.Data == "" && c.k3s == nil {
		h.Data = h.joining
		h.stores++
	}
	h.Running, h.startAt, h.runs = true, c.Now, h.settings
	h.misrouted = h.runs == fitness.EtcdOnly && c.Now.Sub(h.apiStoppedAt) < endpointTime
	h.starts++
	c.check.checkStart(h)
}

// carryOutOrder does what an agent does for an order, one durable write at a time. It refuses a Term below the
// highest one that it has seen, and stores the Term first.
func (c *Cluster) carryOutOrder(h *Host, o membership.Order) error {
	if !h.Reachable() {
		return fmt.Errorf("agent on %s does not answer", h.Name)
	}
	if o.Term < h.Seen {
		return fmt.Errorf("agent on %s: term %d is below %d", h.Name, o.Term, h.Seen)
	}
	if h.Ails == readOnly {
		return fmt.Errorf("agent on %s: read-only file system", h.Name)
	}
	h.orders++
	var steps []func() error
	do := func(what string, f func()) {
		steps = append(steps, func() error { return c.writeDurably(h, what, f) })
	}
	do("term", func() { h.Seen = o.Term })
	fence := func() {
		do("fence", func() {
			if !h.Fenced {
				h.Fenced, h.unproven, h.starts = true, true, 0
			}
		})
		steps = append(steps, func() error {
			if h.unproven && h.Ails == unprovable {
				return fmt.Errorf("agent on %s: the fence is set, but the unit did not refuse a start", h.Name)
			}
			return nil
		})
		do("proof", func() { h.unproven = false })
	}
	switch o.Verb {
	case membership.SaveSnapshot:
		if h.FullDisk {
			return fmt.Errorf("agent on %s: no space left on device", h.Name)
		}
		for _, s := range h.Snapshots {
			if s.Operation == o.Operation {
				return nil
			}
		}
		do("snapshot", func() {
			h.Snapshots = append(h.Snapshots, fitness.SnapshotFacts{Operation: o.Operation, File: o.Operation + ".db", Revision: int64(c.Index), Size: 1 << 20, Hash: "abc"})
		})
	case membership.StoreSwap:
		do("swap", func() { h.swap = o.Operation })
	case membership.StartMember:
		if (o.Member == "") != (c.k3s != nil) {
			return fmt.Errorf("agent on %s: the order names the member %q", h.Name, o.Member)
		}
		again := c.k3s != nil && h.Role == "voter" && h.startedBy == o.Operation
		if h.Data != "" && h.Data != o.Member && !again {
			return fmt.Errorf("agent on %s: a datastore lies there", h.Name)
		}
		do("join", func() { h.joining, h.stepped, h.swap, h.unfenced = o.Member, false, "", false })
		if c.k3s != nil { // a new server is a full one
			do("settings", func() { h.settings = fitness.Full })
		}
		do("role", func() { h.Role, h.startedBy = "voter", o.Operation })
		do("fence", func() { h.Fenced = false })
		do("start", func() {
			if !h.Running && !h.Broken {
				c.startServer(h)
			}
		})
	case membership.Fence:
		fence()
	case membership.Unfence:
		do("fence", func() { h.Fenced = false })
	case membership.Regrade:
		if h.Fenced || h.Role != "voter" {
			return fmt.Errorf("agent on %s: it is no server", h.Name)
		}
		if h.settings == o.To && h.Running && h.runs == o.To && !h.misrouted {
			break // it runs with it already
		}
		do("settings", func() { h.settings, h.stepped = o.To, o.To == fitness.EtcdOnly })
		do("restart", func() { c.restartServer(h, o) })
	case membership.Retire:
		fence()
		do("stop", func() { h.Running, h.Frozen = false, false })
		do("aside", func() {
			if h.Data != "" {
				c.check.noteSetAside(h)
				h.Aside, h.Data = append(h.Aside, h.Data), ""
			}
			h.joining = ""
		})
		do("role", func() {
			h.swap, h.unfenced = "", false
			if h.Role, h.leftover = "standby", false; h.stepped {
				h.settings, h.stepped = fitness.Full, false
			}
		})
	}
	for _, s := range steps {
		if err := s(); err != nil {
			return err
		}
	}
	c.Logf("%s on %s for term %d", o.Verb, h.Name, o.Term)
	return nil
}

// restartServer stops and starts a host's server, which then takes a while to answer.
func (c *Cluster) restartServer(h *Host, o membership.Order) {
	c.check.checkRestart(h, o)
	if h.problem == distro.K3sCrashing {
		c.setProblem(h, "")
	}
	if h.Running && h.runs == fitness.Full {
		h.apiStoppedAt = c.Now
	}
	h.Running, h.Frozen, h.runs = false, false, ""
	c.electLeader() // a leader has ended, however soon it is back
	h.portAt, h.regradedAt = c.Now.Add(h.Late), c.Now
	c.startServer(h)
}
