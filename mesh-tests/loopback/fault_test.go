package loopback

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/mesh-tests/part"
)

// TestSwapFaults has the owner's swaps in fleets in which nothing is wrong. In each of them something fails at the worst
// moment. Clients put and get all the time, and no write of theirs may be lost.
func TestSwapFaults(t *testing.T) {
	part.In(part.GateSwap)
	if RanBeside(t) {
		return
	}
	// A killed member gets as much time as on real hosts. The short time ends a swap that cannot succeed, and shortens the cooldown.
	const usualStall, shortStall = "5m", "15s"
	dir := filepath.Join(t.TempDir(), "fleet") // the directory of a subtest would be too long for a socket

	t.Run("a voter cannot save the snapshot, and the learner is killed while it catches up", func(t *testing.T) {
		f := startWatched(t, dir, usualStall)
		defer f.blockSnapshots("h1")()
		r := f.swappedKilling("h2", "h5", "h5", func(op membership.Operation) bool {
			return slices.ContainsFunc(op.Steps, func(s membership.StepRecord) bool { return s.Name == "promote" })
		})
		f.checkMoved(r) // it is started again and catches up
		if r.Snapshot == nil || r.Snapshot.Host != "h3" {
			t.Errorf("its snapshot is %+v; h1 cannot save one, h2 goes", r.Snapshot)
		}
	})

	t.Run("the outgoing voter is killed once its removal is asked for", func(t *testing.T) {
		f := startWatched(t, dir, usualStall)
		f.checkMoved(f.swappedKilling("h3", "h4", "h3", func(op membership.Operation) bool { return !op.Asked.IsZero() }))
		if f.runs("member", "h3") {
			t.Error("it came back")
		}
	})

	t.Run("the etcd leader is killed while both vote, and the outgoing one leads", func(t *testing.T) {
		f := startWatched(t, dir, usualStall)
		out := f.until("a member leads", "h1", func(s view.Status) bool { return s.Leader != "" }).Leader
		f.checkMoved(f.swappedKilling(out, "h4", out, func(op membership.Operation) bool { return !op.SoakedSince.IsZero() }))
	})

	t.Run("a learner cannot start, the next try gets Ctrl-C, and the former voter returns", func(t *testing.T) {
		f := startWatched(t, dir, shortStall)
		out := f.notLeading(f.wanted)
		f.giveUpLearner(out, "h4")
		f.interruptSwap(out, "h4")
		f.checkMoved(f.swapped("h4", out))
	})
}

// giveUpLearner checks that a swap is undone if its learner cannot start.
func (f *watchedFleet) giveUpLearner(out, in string) {
	release := f.occupy(in) // so its process ends again and again
	r := f.swapped(out, in)
	if r.Outcome != membership.Undone || !strings.Contains(r.TurnedBack, in) || !slices.Equal(r.MembersBefore, r.MembersAfter) {
		f.t.Errorf("%s: %s", r.Outcome, r.TurnedBack)
	}
	release()
	f.wait("it is quarantined", func() bool {
		said, code := f.run("h1", "swap", out, in, "--yes")
		return code != exitOK && strings.Contains(said, string(membership.Quarantine)+"("+in)
	})
	f.checkVoters()
}

// interruptSwap checks that Ctrl-C leaves the operation to the controller.
func (f *watchedFleet) interruptSwap(out, in string) {
	// The swap must not end before the signal comes.
	swap, release := f.holdSwap(func(op membership.Operation) bool { return !op.SoakedSince.IsZero() }, out, in)
	if err := swap.cmd.Process.Signal(os.Interrupt); err != nil {
		f.t.Fatal(err)
	}
	<-swap.ended
	release()
	if code := swap.cmd.ProcessState.ExitCode(); code == exitOK || !strings.Contains(swap.said(), "operations show "+swap.id) {
		f.t.Errorf("exit %d: %s", code, swap.said())
	}
	f.checkMoved(swap.result())
}

// watchedFleet is a fleet whose clients write all the time, and whose voters the test knows.
type watchedFleet struct {
	*ownersFleet
	cluster string
	wanted  []string // the voters, sorted
}

// startWatched starts a fleet in mode active. When the test ends, it judges the writes and removes dir.
func startWatched(t *testing.T, dir, stallTime string) *watchedFleet {
	t.Helper()
	t.Cleanup(func() { _ = os.RemoveAll(dir) }) // the next demo refuses a directory that is not empty
	f := &ownersFleet{t: t, program: Program(t), dir: dir}
	f.start("--slow", "h3=0s", "--mode", "active", "--until", "stopped", "--stall-time", stallTime)
	t.Cleanup(f.watchWrites())
	return &watchedFleet{f, run1[view.Status](f, "h1", "status").ClusterID, []string{"h1", "h2", "h3"}}
}

// moved fails the test unless the operation has completed.
func (f *ownersFleet) moved(r membership.Operation) membership.Operation {
	f.t.Helper()
	if r.Outcome != membership.Completed {
		f.t.Fatalf("%s: %s", r.Outcome, r.TurnedBack)
	}
	return r
}

// checkMoved fails the test unless the swap has completed, and has left the voters that it should.
func (f *watchedFleet) checkMoved(r membership.Operation) {
	f.t.Helper()
	f.moved(r)
	f.wanted[slices.Index(f.wanted, r.Out)] = r.In
	slices.Sort(f.wanted)
	f.checkVoters()
}

// checkVoters waits until the fleet is at rest, and checks its voters and its cluster.
func (f *watchedFleet) checkVoters() {
	f.t.Helper()
	s := f.until("three healthy voters, and no learner", "h1", func(s view.Status) bool {
		return len(s.Decision.Verdicts) == 5 && s.Decision.Voters == 3 && s.Decision.Operation == nil && len(voting(s)) == 3
	})
	if got := voting(s); !slices.Equal(got, f.wanted) {
		f.t.Fatalf("%v vote, want %v", got, f.wanted)
	}
	if s.ClusterID != f.cluster {
		f.t.Errorf("cluster %s, it was %s", s.ClusterID, f.cluster)
	}
}

// voting are the hosts that vote, sorted.
func voting(s view.Status) []string {
	var out []string
	for _, h := range s.Hosts {
		if h.Role == "voter" || h.Role == "leader" {
			out = append(out, h.Host)
		}
	}
	slices.Sort(out)
	return out
}

// standby is a host that does not vote.
func (f *ownersFleet) standby(voters []string) string {
	for i := range 5 {
		if h := fmt.Sprintf("h%d", i+1); !slices.Contains(voters, h) {
			return h
		}
	}
	f.t.Fatal("everybody votes")
	return ""
}

// notLeading is a voter that does not lead.
func (f *ownersFleet) notLeading(voters []string) string {
	leader := run1[view.Status](f, "h1", "status").Leader
	return voters[slices.IndexFunc(voters, func(v string) bool { return v != leader })]
}

// blockSnapshots puts a file where a host saves its snapshots.
func (f *ownersFleet) blockSnapshots(host string) (unblock func()) {
	f.t.Helper()
	dir := filepath.Join(f.dir, host, "data", "snapshots")
	if err := os.Rename(dir, dir+".away"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.t.Fatal(err)
	}
	if err := os.WriteFile(dir, nil, 0o600); err != nil {
		f.t.Fatal(err)
	}
	return func() {
		if err := os.Remove(dir); err != nil {
			f.t.Error(err)
		}
		if err := os.Rename(dir+".away", dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			f.t.Error(err)
		}
	}
}

// occupy takes the port on which a host's etcd would listen for its peers. It does not listen, because the agent
// would see that, and no learner would be added.
func (f *ownersFleet) occupy(host string) (release func()) {
	f.t.Helper()
	at := netip.MustParseAddrPort(strings.TrimPrefix(f.settings(host).Member.ListenPeer, "https://"))
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		f.t.Fatal(err)
	}
	// With SO_REUSEADDR, closed connections of an earlier member are no obstacle. Without it, nobody shares the port.
	reuse := func(on int) error { return syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, on) }
	address := &syscall.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())}
	if err := errors.Join(reuse(1), syscall.Bind(fd, address), reuse(0)); err != nil {
		f.t.Fatal(err)
	}
	return func() { _ = syscall.Close(fd) }
}
