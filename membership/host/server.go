package host

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/datafence"
	"suffrage/internal/base/durable"
	"suffrage/membership"
)

// Options configure a Server.
type Options struct {
	// Host is this host's name in the host list.
	Host string
	// Data is where the host's files are; Datastore is etcd's own directory, and
	// Snapshots that of the snapshots.
	Data, Datastore, Snapshots string
	// Peer is the peer URL of this host's member. An order with another one is refused, unless Peer is empty.
	Peer string
	Unit Unit
	// Fleet is what orders are checked against. If it is nil, the caller has to check them.
	Fleet Fleet
	// ChecksStarts reports whether the server never joins again or founds a cluster by itself once a swap is
	// stored. If it is nil, the host stores no swap.
	ChecksStarts func(context.Context) bool
	// Member reads the ID of the member that a datastore belongs to. If it is nil, Facts reports no ID.
	Member func(datastore string) (string, error)
	// K3s is set if K3s runs etcd, and nil if Suffrage does.
	K3s *K3s
	// Save saves and verifies a snapshot of this host's own voter in Snapshots, for an operation or a rollout.
	// It need not set Operation.
	Save func(ctx context.Context, operation string) (fitness.SnapshotFacts, error)
	// Renew renews the host's certificates before Restart. It is nil if another program renews them.
	Renew func(context.Context) (bool, error)
}

// Server carries out orders, one at a time.
type Server struct {
	options Options
	files   durable.Folder

	mu sync.Mutex // held while an order is carried out

	joinErrorCache joinErrorCache
	checkCache     checkCache
	startCheck     startCheckCache
}

// New returns a Server. It creates the data directory if that is missing.
func New(o Options) (*Server, error) {
	if err := os.MkdirAll(o.Data, 0o700); err != nil {
		return nil, fmt.Errorf("host: make the data directory: %w", err)
	}
	s := &Server{options: o, files: durable.Folder{Path: o.Data}}
	// What an earlier process renamed may not be on the disk yet.
	return s, s.files.Sync()
}

// Order carries out one order and returns how it ended. It refuses while another order is under way.
func (s *Server) Order(ctx context.Context, o Order) Result {
	if err := o.Validate(); err != nil {
		return Refuse(BadOrder, "%v", err)
	}
	if !s.mu.TryLock() {
		return Refuse(OrderUnderWay, "this host is carrying out another order: try again when that has ended")
	}
	defer s.mu.Unlock()
	err := s.checkAndExecute(ctx, o)
	r := resultOf(err, s.options.Host)
	r.Term = o.Term
	if lower, ok := errors.AsType[*LowerTermError](err); ok {
		r.Term = lower.Seen
	}
	return r
}

// checkAndExecute carries out an order once its sender, peers, deadline and term have passed their checks.
func (s *Server) checkAndExecute(ctx context.Context, o Order) error {
	confirmed, err := s.authorizeOrder(ctx, o)
	if err != nil {
		return err
	}
	if o.Peers, err = s.filterListedPeers(o); err != nil {
		return err
	}
	if err := checkDeadline(ctx, Refused); err != nil {
		return err
	}
	if err := s.acceptTerm(o.Term, confirmed); err != nil {
		return err
	}
	return s.executeOrder(ctx, o)
}

// executeOrder calls the method for the order's verb.
func (s *Server) executeOrder(ctx context.Context, o Order) error {
	switch o.Verb {
	case membership.SaveSnapshot:
		return s.saveSnapshot(ctx, o)
	case membership.StoreSwap:
		return s.storeSwap(ctx, o)
	case membership.StartMember:
		return s.startMember(ctx, o)
	case membership.Fence:
		return s.fenceMember(ctx, o)
	case membership.Unfence:
		return s.unfenceMember(ctx)
	case membership.Retire:
		return s.retireMember(ctx, o)
	case membership.Regrade:
		return s.regradeServer(ctx, o)
	case membership.Restart:
		return s.restartMember(ctx)
	}
	panic("host: no such verb: " + string(o.Verb)) // Validate has refused it
}

// startMember makes this host's server join the cluster. It first writes what the server needs, because a boot
// may start it as soon as the fence is lifted.
func (s *Server) startMember(ctx context.Context, o Order) error {
	role, err := s.readRole()
	if err != nil {
		return err
	}
	unit, err := s.options.Unit.State(ctx)
	if err != nil {
		return err
	}
	// K3s's orders name no member, so only the operation shows that an order is repeated.
	isRetry := role.Role == Voter && role.Member == o.Member && (s.options.K3s == nil || role.Operation == o.Operation)
	hasData, err := datafence.HasDatastore(s.options.Datastore)
	switch peer := o.Peers[s.options.Host]; {
	case err != nil:
		return err
	case (o.Member == "") != (s.options.K3s != nil):
		return newRefusal(BadOrder, "it names the member %q, but %s", o.Member, s.describeFlavour())
	case unit.Running && isRetry:
		return s.liftFence(ctx)
	case unit.Running:
		return newRefusal(ServerRuns, "the etcd server of %s already runs, as member %q", s.options.Host, role.Member)
	case peer == "":
		return newRefusal(BadOrder, "the peers do not name %s", s.options.Host)
	case s.options.Peer != "" && peer != s.options.Peer:
		return newRefusal(PeerAddressChanged, "%s should join with the peer URL %s, but its settings say %s (member.advertise_peer)",
			s.options.Host, peer, s.options.Peer)
	case hasData && !isRetry:
		return newRefusal(membership.DatastorePresent, "there is a datastore %s in %s, and etcd would start with it instead of joining: if nobody needs that member, move it aside",
			describeDatastoreAge(s.options.Datastore), s.options.Datastore)
	}
	joinURL, err := s.options.K3s.chooseJoinURL(ctx, s.options.Host, o.Peers)
	if err == nil {
		err = s.options.K3s.checkStart(ctx, !hasData)
	}
	if err != nil {
		return err
	}
	carried, err := s.options.K3s.fetchSettings(ctx, s.files, s.options.Host, o)
	if err == nil && len(o.SettingsFrom) > 0 { // fetching can take a minute, in which the operation may end
		_, err = s.authorizeOrder(ctx, o)
	}
	if err == nil {
		err = checkDeadline(ctx, Refused)
	}
	if err != nil {
		return err
	}
	if err := s.files.Remove(swapFile); err != nil { // left by the swap that took its last vote
		return err
	}
	// The role comes first. Once the peers are written, an unfenced host may start at any moment, and
	// has to know its member ID.
	if !isRetry {
		if err := s.files.WriteJSON(roleFile, roleRecord{Voter, o.Member, o.Operation, time.Now().UTC()}); err != nil {
			return err
		}
	}
	firstStartFailed := hasData && !mayHaveWAL(s.options.Datastore)
	onlyTombstone := !hasData && datafence.HasTombstone(s.options.Datastore)
	if firstStartFailed || onlyTombstone {
		if err := s.moveRemovedDatastore(o.Member); err != nil {
			return err
		}
		hasData = false
	}
	switch {
	case s.options.K3s != nil:
		if err := s.options.K3s.prepareServerStart(ctx, s.files, carried.WithJoinPort(joinURL), carried); err != nil {
			return err
		}
		if err := s.liftDataFence(); err != nil {
			return err
		}
	case !hasData:
		if err := s.files.WriteJSON(joinFile, Join{o.Operation, o.Member, o.Peers}); err != nil {
			return err
		}
	}
	if err := s.liftFence(ctx); err != nil {
		return err
	}
	s.files.MarkCrashPoint("start", "unit")
	return s.options.Unit.Start(ctx)
}

// restartMember restarts a running etcd in one call to its unit, so that a crash of the agent cannot leave it
// stopped.
func (s *Server) restartMember(ctx context.Context) error {
	unit, canRestart := s.options.Unit.(Restarter)
	state, err := s.options.Unit.State(ctx)
	switch {
	case err != nil:
		return err
	case !canRestart:
		return newRefusal(BadOrder, "the agent of %s cannot restart its etcd: restart it on the host itself", s.options.Host)
	case !state.Running:
		return newRefusal(BadOrder, "the etcd of %s does not run", s.options.Host)
	}
	if s.options.Renew != nil { // so that it starts with the newest certificates
		if _, err := s.options.Renew(ctx); err != nil {
			return err
		}
	}
	if err := checkDeadline(ctx, Failed); err != nil {
		return err
	}
	s.files.MarkCrashPoint("restart", "unit")
	return unit.StartAgain(ctx)
}

// describeDatastoreAge says when a datastore was last changed, for a message.
func describeDatastoreAge(dir string) string {
	info, err := os.Stat(dir + "/member")
	if err != nil {
		return "of unknown age"
	}
	return "last changed at " + info.ModTime().UTC().Format(time.RFC3339)
}

// retireMember makes this host a standby: it fences and stops the server, and moves the datastore aside. The
// fence comes first, so that no crash or boot on the way brings the server back.
func (s *Server) retireMember(ctx context.Context, o Order) error {
	role, err := s.readRole()
	if err != nil {
		return err
	}
	joinURL := ""
	if len(o.Peers) > 0 {
		if joinURL, err = s.options.K3s.chooseJoinURL(ctx, s.options.Host, o.Peers); err != nil {
			return err
		}
	}
	if err := s.fenceMember(ctx, o); err != nil {
		return err
	}
	if err := checkDeadline(ctx, Failed); err != nil {
		return err
	}
	s.files.MarkCrashPoint("stop", "unit")
	if err := s.options.Unit.Stop(ctx); err != nil {
		return err
	}
	if unit, err := s.options.Unit.State(ctx); err != nil || unit.Running {
		return errors.Join(err, errors.New("the etcd server was told to stop and may still run"))
	}
	// While it ran, systemd could not be asked to try the fence.
	if err := s.proveFence(ctx); err != nil {
		return err
	}
	member, err := s.findRetiredMemberID(o, role)
	if err != nil {
		return err
	}
	if err := s.retireDatastore(member); err != nil {
		return err
	}
	if err := s.files.Remove(joinFile); err != nil {
		return err
	}
	// The role is written last, so a host that reports itself as a standby is completely retired.
	if err := errors.Join(s.options.K3s.removeCarried(s.files), s.options.K3s.startAgent(ctx, s.files, joinURL)); err != nil {
		return err
	}
	if role.Role != Standby || role.Member != "" || role.Operation != o.Operation {
		if err := s.files.WriteJSON(roleFile, roleRecord{Role: Standby, Operation: o.Operation, At: time.Now().UTC()}); err != nil {
			return err
		}
	}
	// Until here FinishSwap needs it, to go on after a crash.
	return s.files.Remove(swapFile)
}

// findRetiredMemberID returns the member ID for the name of a retired datastore. It takes it from the order, the
// role file or the fence, and returns "" if none has it.
func (s *Server) findRetiredMemberID(o Order, r roleRecord) (string, error) {
	var f fenceRecord
	if _, err := s.files.ReadJSON(fenceFile, &f); err != nil {
		return "", err
	}
	for _, m := range []string{o.Member, r.Member, f.Member} {
		if m != "" {
			return m, nil
		}
	}
	return "", nil
}

// Removed retires this host without an order, when its member has learnt that the cluster removed it. It fences
// the host, moves the datastore aside, and records the role standby. That is safe, because etcd never accepts
// that ID again. Otherwise a host that was away during its removal would restart the member for ever. The member
// calls it after it has closed its etcd.
//
// The fence stays unproven until an order proves it.
func Removed(ctx context.Context, data, datastore, member string) error {
	s := &Server{options: Options{Data: data, Datastore: datastore}, files: durable.Folder{Path: data}}
	return s.retireRemovedMember(ctx, member)
}

// retireRemovedMember fences the host, moves the removed member's datastore aside, and records the role standby.
// It refuses if the role file names another member.
func (s *Server) retireRemovedMember(ctx context.Context, member string) error {
	// Check the member first, because a fence would keep another one from starting.
	r, err := s.readRole()
	if err != nil {
		return err
	}
	if r.Member != "" && r.Member != member {
		return fmt.Errorf("host: member %s was removed, and %s says member %s: the datastore is left where it is", member,
			s.files.PathOf(roleFile), r.Member)
	}
	if Fenced(s.options.Data) == nil { // keep an order's fence, which names its operation
		if _, err := s.writeFence(ctx, Order{Member: member}); err != nil {
			return err
		}
	}
	if err := s.moveRemovedDatastore(member); err != nil {
		return err
	}
	if err := s.files.Remove(joinFile); err != nil {
		return err
	}
	return s.files.WriteJSON(roleFile, roleRecord{Role: Standby, At: time.Now().UTC()})
}
