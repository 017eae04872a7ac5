package incidentlog

import (
	"context"
	"time"

	"suffrage/internal/base/text"
	"suffrage/internal/rules/cause"
)

const (
	// leaderWait is longer than an election, and than the time that etcd needs to find its leader after a sleep.
	leaderWait = 15 * time.Second
	// startWait is how long a server may wait for its peers after a normal start. Hosts do not boot at the same speed.
	startWait = 3 * time.Minute
	// doubtTime is for how long the agent looks closely after a peer or its own etcd has fallen silent.
	doubtTime = 30 * time.Second
)

// Peers is what the other hosts say about their etcd. A host without a datastore is in no list.
type Peers struct {
	WithLeader, Stopped, Silent []string
}

// quorumWatcher records the times in which this host's etcd has no leader. The agent reads etcd's metrics only twice a minute, so
// this asks more often while there is a doubt.
type quorumWatcher struct {
	*Recorder
	silentPeers int
	peerLost    time.Time
	// hadLeader is true once the present process has had one.
	hadLeader bool
	spell     leaderlessSpell
}

// leaderlessSpell is a time in which one process has no leader.
type leaderlessSpell struct {
	since, asked time.Time
	// followsExit: the process has not started normally.
	followsExit bool
	// peers is the answer that counts, and wereLed tells of the newest one.
	peers   Peers
	wereLed bool
}

func (w *quorumWatcher) look(ctx context.Context) {
	etcd := w.o.Host.Etcd()
	if etcd.SilentPeers > w.silentPeers {
		w.peerLost = now()
	}
	w.silentPeers = etcd.SilentPeers

	if !etcd.Listens {
		w.hadLeader, w.spell = false, leaderlessSpell{}
		return
	}

	isLeaderless := etcd.WasLeaderless || !w.spell.since.IsZero()
	if w.hadLeader && !isLeaderless && !isRecent(w.peerLost, doubtTime) {
		return
	}

	hasLeader, err := w.o.Host.HasLeader(ctx)
	switch {
	case err != nil: // a hang has its own finding
	case hasLeader || w.o.Host.Facts().ShuttingDown:
		w.hadLeader, w.spell = w.hadLeader || hasLeader, leaderlessSpell{}
	default:
		w.continueSpell(ctx)
	}
}

func (w *quorumWatcher) continueSpell(ctx context.Context) {
	s := &w.spell
	last := w.moments()
	if s.since.IsZero() || s.since.Before(last.resumed) {
		*s = leaderlessSpell{since: now()}
	}
	s.followsExit = s.followsExit || isRecent(last.exited, exitWait)

	lasted := now().Sub(s.since)
	if lasted < leaderWait {
		return
	}
	if !isRecent(s.asked, leaderWait) {
		s.take(w.o.Host.AskPeers(ctx))
	}

	// A process that has just started needs some time to find its peers, even if they run.
	isCutOff := len(s.peers.WithLeader) > 0
	isStarting := !w.hadLeader && lasted < startWait
	if isStarting && (isCutOff || !s.followsExit) {
		return
	}
	w.add(s.describe(w.o.Name), lasted)
}

// take lets the cause change only if two answers in a row agree, because a new leader does not reach all members at once.
func (s *leaderlessSpell) take(peers Peers) {
	areLed := len(peers.WithLeader) > 0
	if s.asked.IsZero() || areLed == s.wereLed {
		s.peers = peers
	}
	s.asked, s.wereLed = now(), areLed
}

func (s *leaderlessSpell) describe(host string) Incident {
	p := s.peers
	if len(p.WithLeader) > 0 {
		return Incident{Cause: cause.CutOff, Summary: cause.CutOff.Summary(host),
			Evidence: "Its etcd had no leader, but " + text.JoinNames(p.WithLeader) + " had one."}
	}

	evidence := "Its etcd had no leader."
	if len(p.Stopped) > 0 {
		evidence += " etcd did not run on " + text.JoinNames(p.Stopped) + "."
	}
	if len(p.Silent) > 0 {
		evidence += " It did not reach " + text.JoinNames(p.Silent) + "."
	}
	return Incident{Cause: cause.NoQuorum, Summary: cause.NoQuorum.Summary(host), Evidence: evidence,
		severity: float64(len(p.Stopped) + len(p.Silent))}
}
