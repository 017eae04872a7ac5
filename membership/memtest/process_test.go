package memtest

import (
	"context"
	"errors"
	"time"

	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/rollout"
)

// process runs the product's Maintainer, for a person or for rollouts. It implements the
// Maintainer's ports on the model.
//
// The Maintainer sleeps, so each process is a goroutine on the clock of testing/synctest. Each has
// its own offset of some nanoseconds. So no two wake at once, and a seed always gives the same run.
type process struct {
	*person
	run       *maintenanceRun
	clusterID string // at its start: a restore ends the process
}

// start runs main until the run is over, and restarts it after a crash.
func (m *maintenanceRun) start(name string, offset time.Duration, main func(*process, context.Context)) {
	p := &process{person: &person{Controller: newController(m.Cluster, name), s: m.Sim}, run: m}
	p.operator.Hosts, p.operator.Leaders = p, p
	m.processes.Go(func() {
		for time.Sleep(offset); !m.over; m.sleep(40) {
			p.clusterID = m.ID
			m.catch(func() { main(p, context.Background()) })
		}
	})
}

// yield lets time pass. Meanwhile the process may crash, or freeze until its Lease has expired.
func (p *process) yield() {
	m := p.run
	if m.sleep(1); m.peopleActive && m.oneIn(300) {
		m.Logf("%s is frozen", p.id())
		m.sleep(60)
	}
	if m.over || p.clusterID != m.ID || m.peopleActive && m.oneIn(150) {
		p.endProcess(0, "it is killed")
		panic(crash{})
	}
}

// send makes one call to etcd or to an agent. Its answer may be lost.
func (p *process) send(do func() error) error {
	p.yield()
	if err := p.c.checkWritable(); err != nil {
		return err
	}
	if p.holds && !p.renewOrTakeLease() { // the context has ended
		return errLost
	}
	err := do()
	if p.yield(); p.run.peopleActive && p.run.oneIn(40) {
		return control.ErrUnknown
	}
	return err
}

// apply is send for a call that nobody refuses.
func (p *process) apply(do func()) error { return p.send(func() error { do(); return nil }) }

func (p *process) maintainer() *control.Maintainer {
	return &control.Maintainer{Look: p.look, Hold: p.hold, Place: p, Workloads: p, Tell: func(string) {}}
}

func (p *process) look(context.Context) (in membership.Inputs, err error) {
	err = p.apply(func() {
		p.read, p.members, p.hosts = nil, nil, nil // the caller keeps earlier inputs
		in, p.viewAt = p.gatherInputs(), p.c.Now
		if d := in.Downtime; d != nil && in.Now.After(d.Since) { // the clients have moved
			for i := range in.View.Hosts {
				in.View.Hosts[i].Facts.Endpoint = nil
			}
		}
	})
	return in, err
}

func (p *process) hold(ctx context.Context, _ string, do func(context.Context, *control.Operator) error) error {
	for !p.takeLease() {
		p.holds = false
		time.Sleep(roundTime)
		p.yield()
	}
	err := do(ctx, &p.operator)
	p.releaseLease() // not deferred: a crash leaves the Lease taken
	return err
}

func (p *process) Record(_ context.Context, m membership.LeaderMove) error {
	return p.apply(func() { p.c.LeaderMoves = append(p.c.LeaderMoves, m) })
}

func (p *process) TakeDown(_ context.Context, term uint64, d membership.Downtime) error {
	return p.send(func() error {
		if err := errors.Join(d.Validate(), p.c.checkHolder(p.id(), term)); err != nil {
			return err
		}
		if old := p.c.Downtime; old != nil && (old.Host != d.Host || old.By != d.By) {
			return &control.PlaceError{There: *old}
		}
		p.c.Logf("%s takes the maintenance lock for %s", d.By, d.Host)
		p.c.Downtime = &d
		return nil
	})
}

func (p *process) EndDowntime(_ context.Context, d membership.Downtime, by, _ string) error {
	return p.apply(func() {
		if old := p.c.Downtime; old != nil && old.Host == d.Host && old.ID() == d.ID() {
			p.c.Logf("%s ends the maintenance of %s", by, d.Host)
			p.c.Downtime = nil
		}
	})
}

// Drain takes a while, and sometimes another host begins to shut down meanwhile.
func (p *process) Drain(context.Context, string, string, func(string)) error {
	err := p.apply(func() {
		if m := p.run; m.peopleActive && m.allUp() && m.oneIn(8) && !m.hasCrashes {
			m.reboot(m.randomHost(), "nobody")
		}
	})
	p.run.sleep(20)
	return err
}

func (p *process) Uncordon(context.Context, string, string) error { return p.apply(func() {}) }

func (p *process) Order(_ context.Context, host string, o membership.Order) error {
	return p.send(func() error {
		h := p.c.Host(host)
		err := p.c.carryOutOrder(h, o)
		if err == nil {
			p.run.carryOut(h, o, p.caller())
		}
		return err
	})
}

func (p *process) ran(_ context.Context, host, _ string) (rollout.Ran, error) {
	if !p.c.Host(host).Reachable() {
		return rollout.Ran{}, errors.New("its agent does not answer")
	}
	return p.run.programs[host], nil
}

func (p *process) Load(context.Context) (r *rollout.Rollout, err error) {
	err = p.apply(func() { r = p.run.rollout })
	return r, err
}

func (p *process) Change(_ context.Context, id string, next func(rollout.Rollout) rollout.Rollout) error {
	return p.apply(func() {
		if m := p.run; m.rollout.ID == id {
			m.rollout, m.stepped = new(next(*m.rollout)), true
			m.Logf("%s is %s, left %v: %s", id, m.rollout.State, m.rollout.Left(), m.rollout.Why)
			if m.rollout.State == rollout.Done {
				m.counts[string(m.rollout.Work)+" rollouts"]++
			}
		}
	})
}

func (p *process) Begin(_ context.Context, r rollout.Rollout) error {
	return p.apply(func() {
		m := p.run
		if m.rollout != nil && r.Continues(*m.rollout) {
			r = m.rollout.Continue(r)
		}
		m.Logf("owner: %s, %s", r, r.ID)
		m.rollout, m.restored = &r, false
		clear(m.worked)
	})
}
