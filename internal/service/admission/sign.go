package admission

import (
	"context"
	"errors"
	"sync"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/rtt"
)

// Register is the CA's access to etcd. It stores the newest list there, so that two CAs cannot sign
// competing ones.
type Register interface {
	// Load reads the newest list from a quorum. The text is nil if there is none.
	Load(ctx context.Context) (text []byte, version string, err error)
	// Swap stores a list if the version is still the loaded one, and reports whether it was.
	Swap(ctx context.Context, version string, text []byte) (swapped bool, err error)
	// Voters names the hosts that have a vote.
	Voters(ctx context.Context) ([]string, error)
}

const (
	// agentTimeout is how long the CA waits for agents on a LAN. An absent agent gets the list from another one.
	agentTimeout = 3 * time.Second
	// registerTimeout bounds one call of the Register on a LAN. It connects, finds a server and calls it.
	registerTimeout = 5 * time.Second
	registerTrips   = rtt.Connect + 2*rtt.Quorum
)

// ErrTakenOver means that the CA runs on another host.
var ErrTakenOver = errors.New("another host has taken the CA over")

// listEdit changes a shallow copy of the list, and reports whether the result must be signed. It must clone
// a slice or map before it changes one. It may run more than once.
type listEdit func(*identity.List) (bool, error)

// etcdRequirement says whether a list may be signed while the Register does not answer.
type etcdRequirement bool

const needsEtcd, evenWithoutEtcd etcdRequirement = true, false

// editAndSign applies edit to the newest list. If that changes it, it signs the result, stores it and sends
// it to all hosts. While another host could take the CA over, it refuses without etcd. The caller holds mu.
func (s *Server) editAndSign(ctx context.Context, edit listEdit) error {
	return s.editAndSignWith(ctx, needsEtcd, edit)
}

// editAndSignWith is editAndSign with a choice of whether it needs etcd. It first adopts a newer list from
// the agents or the Register. It starts again if the Register changes meanwhile, up to four times in all.
func (s *Server) editAndSignWith(ctx context.Context, needs etcdRequirement, edit listEdit) error {
	shared := canBeTakenOver(s.list)
	for range 4 {
		if err := s.adoptNewerList(s.fetchNewestList(ctx)); err != nil {
			return err
		}
		shared = shared || canBeTakenOver(s.list)
		var version string
		var registerErr error
		if shared {
			var stored *identity.List
			stored, version, registerErr = s.loadRegisteredList(ctx)
			if errors.Is(registerErr, ErrTakenOver) {
				return newRefused(Failed, "%v", registerErr)
			}
			if err := s.adoptNewerList(stored); err != nil {
				return err
			}
		}
		next := *s.list
		if changed, err := edit(&next); err != nil || !changed {
			return err
		}
		if !shared && !s.list.Founding() && canBeTakenOver(&next) { // the first copies
			shared = true
			continue
		}
		if registerErr != nil && needs == needsEtcd {
			return newNeedsEtcdRefusal(registerErr)
		}
		done, err := s.commitList(ctx, next, shared && registerErr == nil, version)
		if err != nil || done {
			return err
		}
	}
	return newRefused(Busy, "the list of hosts in etcd keeps changing: run the same command again")
}

// newNeedsEtcdRefusal returns the refusal to sign while the Register fails with err.
func newNeedsEtcdRefusal(err error) error {
	return newRefused(Failed, "the CA signs only while etcd works, because another host could have taken it over: %v; run: %s",
		err, advice.Sudo("suffrage status"))
}

// canBeTakenOver reports whether another host could take the CA over. That needs a holder of a copy, and
// all first voters must have joined.
func canBeTakenOver(l *identity.List) bool { return len(l.Holders()) > 0 && !l.Founding() }

// commitList gives next a higher number and fresh copies, signs it, stores it and sends it to all hosts. If
// shared is set, the list first has to win a compare-and-swap in the Register, against version. done is
// false if it has lost, and then it is neither stored nor sent.
func (s *Server) commitList(ctx context.Context, next identity.List, shared bool, version string) (done bool, err error) {
	next.Number++
	if err := s.sealCopies(&next); err != nil {
		return false, err
	}
	s.updateRevocable(&next)
	signed, err := s.authority.SignList(next)
	if err != nil {
		return false, err
	}
	if shared {
		ctx, cancel := rtt.WithTimeout(ctx, registerTimeout, registerTrips)
		defer cancel()
		if swapped, err := s.newRegister(s.authority, s.list).Swap(ctx, version, signed.Text()); err != nil {
			return false, newNeedsEtcdRefusal(err) // if it was stored after all, the next load finds it
		} else if !swapped {
			return false, nil
		}
	}
	if err := s.source.Write(signed); err != nil {
		return false, err
	}
	before := s.list
	s.setList(signed)
	s.log.Info("signed a new list of hosts", "number", signed.Number, "hosts", len(signed.Hosts))
	to := signed
	if len(before.Hosts) > len(signed.Hosts) { // the removed host must learn of its removal too
		to = before
	}
	s.roster.Store(to.Roster())
	defer s.roster.Store(signed.Roster())
	s.sendList(ctx, to)
	return true, nil
}

// loadRegisteredList returns the list in the Register, and the version for a compare-and-swap. A list that
// this CA cannot verify counts as none, because every host can write to etcd, and a restored etcd has the
// list of another fleet. If the CA that replaces this one has signed it, the error is ErrTakenOver.
func (s *Server) loadRegisteredList(ctx context.Context) (l *identity.List, version string, err error) {
	ctx, cancel := rtt.WithTimeout(ctx, registerTimeout, registerTrips)
	defer cancel()
	text, version, err := s.newRegister(s.authority, s.list).Load(ctx)
	if err != nil {
		return nil, "", err
	}
	if l, err = s.source.Parse(text); err != nil && s.authority.HandedOver(text) {
		return nil, "", advice.Errorf("%w, and replaces it: %s on a voter names that host", ErrTakenOver, advice.Sudo("suffrage status").There())
	}
	return l, version, nil
}

// fetchVoters asks etcd which hosts vote. Before the first cluster exists, it returns the list's first
// voters.
func (s *Server) fetchVoters(ctx context.Context, l *identity.List) ([]string, error) {
	if l.Founding() {
		return l.First, nil
	}
	ctx, cancel := rtt.WithTimeout(ctx, registerTimeout, registerTrips)
	defer cancel()
	return s.newRegister(s.authority, l).Voters(ctx)
}

// adoptNewerList stores l and continues from it, if its number is higher than that of the current list. l
// may be nil. If l names another host for the CA, it deactivates and stops this CA instead, and returns a
// refusal.
func (s *Server) adoptNewerList(l *identity.List) error {
	if l == nil || l.Number <= s.list.Number {
		return nil
	}
	if signer := l.Signer(); signer.Fingerprint != s.list.Signer().Fingerprint {
		s.log.Warn("another host has taken the CA over", "subject", signer.Name, "list", l.Number)
		err := deactivate(s.dir)
		s.stop(ErrTakenOver)
		return errors.Join(newRefused(Failed, "%s has taken the CA over: run the command there", signer.Name), err)
	}
	s.log.Warn("the fleet has a newer list than this authority", "number", l.Number, "had", s.list.Number)
	if err := s.source.Write(l); err != nil {
		return err
	}
	s.setList(l)
	return nil
}

// fetchNewestList asks all agents, and returns the list with the highest number. That may be the CA's own.
// The CA's folder may come from a backup, and no host would accept a list with an old number.
func (s *Server) fetchNewestList(ctx context.Context) *identity.List {
	var mu sync.Mutex
	highest, number := s.list, s.list.Number
	forEachHost(ctx, s.list, func(ctx context.Context, host string) {
		text, err := s.agents.List(ctx, host, number)
		if err != nil || text == nil {
			return
		}
		l, err := s.source.Parse(text)
		if err != nil {
			s.log.Warn("a host has a list that this authority did not sign", "subject", host, "err", err)
			return
		}
		mu.Lock()
		defer mu.Unlock()
		if l.Number > highest.Number {
			highest = l
		}
	})
	return highest
}

// sendList sends the current list to the hosts that to names. It only logs a failure, because hosts also
// get the list from each other.
func (s *Server) sendList(ctx context.Context, to *identity.List) {
	text := s.list.Text()
	forEachHost(ctx, to, func(ctx context.Context, host string) {
		if err := s.agents.SendList(ctx, host, text); err != nil {
			s.log.Info("cannot send the host list to a host; it will get the list from another host", "subject", host, "err", err)
		}
	})
}

// forEachHost calls do for all hosts of a list in parallel, and waits for them. Their context has the
// timeout for one request to an agent.
func forEachHost(ctx context.Context, l *identity.List, do func(ctx context.Context, host string)) {
	ctx, cancel := rtt.WithTimeout(ctx, agentTimeout, rtt.Connect+rtt.Request)
	defer cancel()
	var all sync.WaitGroup
	for _, h := range l.Hosts {
		all.Go(func() { do(ctx, h.Name) })
	}
	all.Wait()
}
