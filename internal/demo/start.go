package demo

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"suffrage/internal/host/disk"
)

// start starts agents and members, marks the hosts, then starts the controllers.
func (s *story) start(ctx context.Context) error {
	for _, h := range s.fleet.Hosts {
		if _, err := s.launch(ctx, h, "agent"); err != nil {
			return err
		}
	}
	// Create asks the agents, and h1 has to be the first.
	for _, h := range s.fleet.Voters() {
		if err := s.create(ctx, h); err != nil {
			return err
		}
	}
	for _, h := range s.fleet.Voters() {
		if err := s.units[h.Name].Start(ctx); err != nil {
			return err
		}
	}
	if err := s.mark(ctx); err != nil {
		return err
	}
	said := "etcd runs on " + names(s.fleet.Voters())
	if len(s.fleet.Hosts) > len(s.fleet.Voters()) {
		said += "; the other hosts stand by"
	}
	s.tell.say("%s", said)
	for _, h := range s.fleet.Hosts {
		if h.Controller {
			if _, err := s.launch(ctx, h, "controller"); err != nil {
				return err
			}
		}
	}
	s.tell.say("watch it in a browser: http://%s:%d/", s.fleet.Hosts[0].Real, PagePort)
	return nil
}

// listenUnits makes the unit of every host's member, and binds their sockets.
func (s *story) listenUnits() (map[string]net.Listener, error) {
	s.units, s.memberEnds = map[string]*Unit{}, map[string]int{}
	out := map[string]net.Listener{}
	for _, h := range s.fleet.Hosts {
		l, err := h.listenUnit()
		if err != nil {
			for _, l := range out {
				err = errors.Join(err, l.Close())
			}
			return nil, err
		}
		out[h.Name] = l
		s.units[h.Name] = NewUnit(h.Path(DataDir), func(ctx context.Context) (*Child, error) {
			return s.launch(ctx, h, "member")
		})
		s.units[h.Name].Restart = again
	}
	return out, nil
}

// create makes a host's member of the cluster, as its owner would. Until every
// agent answers it is refused and changes nothing, so it is given again.
func (s *story) create(ctx context.Context, h Host) error {
	text := "create " + strings.Join(slices.Sorted(maps.Keys(s.fleet.InitialCluster())), ",")
	return s.retry(ctx, "host "+h.Name+": no cluster could be created", func(ctx context.Context) error {
		said, err := exec.CommandContext(ctx, s.o.Program, "cluster", "create", "--config", h.Path(ConfigFile), "--confirm", text).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%s (%w)", said, err)
		}
		return nil
	})
}

// launch starts `suffrage verb` on a host, behind SlowExec where its disk is to be slow.
func (s *story) launch(ctx context.Context, h Host, verb string) (*Child, error) {
	// A dozen processes that each spread over every core of this machine spend a quarter
	// of their time on waking one another. Their heaps are small, so they can collect garbage less often.
	p := Process{Name: h.Name + " " + verb, Log: h.Path(verb + ".log")}
	p.Env = []string{"GOMAXPROCS=1", "GOGC=300", disk.AllowMemoryVariable + "=1"}
	p.Args = []string{s.o.Program, verb, "--config", h.Path(ConfigFile)}
	if _, slow := s.o.SlowDisk[h.Name]; !slow || verb == "controller" {
		return s.supervisor.Start(ctx, p)
	}
	ours, its, err := slowPair()
	if err != nil {
		return nil, err
	}
	p.Args = append(slices.Clone(s.o.SlowExec), p.Args...)
	p.Files = []*os.File{its}
	c, err := s.supervisor.Start(ctx, p)
	its.Close()
	if err != nil {
		ours.Close()
		return nil, err
	}
	disk, err := AcceptSlowDisk(ours)
	if err != nil {
		return c, fmt.Errorf("%w; %s:\n%s", err, p.Log, logTail(p.Log))
	}
	disk.host = h.Name
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.slowed {
		disk.Set(s.o.SlowDisk[h.Name])
	}
	s.disks = append(s.disks, disk)
	s.serving.Go(disk.Run)
	return c, nil
}

// mark sets the owner's marks as soon as etcd takes them.
func (s *story) mark(ctx context.Context) error {
	return s.retry(ctx, "etcd did not take the owner's marks", func(ctx context.Context) error { return s.o.Mark(ctx, s.fleet) })
}

// retry calls try until it succeeds, a process dies or startLimit has passed.
func (s *story) retry(ctx context.Context, what string, try func(context.Context) error) error {
	limit := s.o.Timing(startLimit)
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("%s within %v", what, limit))
	defer cancel()
	for {
		err := try(ctx)
		if err == nil {
			return nil
		}
		select {
		case c := <-s.supervisor.Died():
			return c.Exit()
		case <-ctx.Done():
			if ctx.Err() == context.Canceled {
				return ctx.Err()
			}
			return newFailure(context.Cause(ctx).Error(), err.Error(), "See the logs in "+s.fleet.Dir)
		case <-time.After(pollEvery):
		}
	}
}
