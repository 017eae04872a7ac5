package action

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/poll"
	"suffrage/internal/fleet"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
	"suffrage/membership/kube"
	"suffrage/membership/rollout"
)

// Maintenance describes how a host goes down.
type Maintenance struct {
	Actor
	Host string
	// For is how long the host may stay down. Wait is how long to retry while the guards refuse.
	For, Wait time.Duration
	Drain     fleet.DrainOptions
	// AcceptedCrashes are the unsteady voters for which the host does not wait. RiskCrashes sets them.
	AcceptedCrashes []string
}

// AgentError means that a host's agent cannot carry out an order. It is not about etcd.
type AgentError struct{ error }

// Begin returns once the host may be switched off.
func (a Maintenance) Begin(ctx context.Context, f *fleet.Client) (membership.Downtime, error) {
	if !f.DelegatesMaintenance() {
		return a.takeDown(ctx, f, "", nil)
	}
	call := Delegated{By: a.By, Reason: a.Reason, For: a.For, Wait: a.Wait, Drain: a.Drain, AcceptedCrashes: a.AcceptedCrashes}
	r, err := delegate(ctx, f, fleet.CallDown, a.Host, call)
	return *cmp.Or(r.Downtime, &membership.Downtime{}), err
}

// Reboot takes the host down, reboots it, and ends the maintenance once it is healthy.
func (a Maintenance) Reboot(ctx context.Context, f *fleet.Client) (membership.Downtime, error) {
	d, err := a.takeDown(ctx, f, string(membership.Reboot), orderReboot)
	if err != nil {
		return d, err
	}
	f.Progress.Printf("%s reboots", a.Host)
	if _, err := WaitHealthy(ctx, f, f.Progress, a.Host); err != nil {
		return d, err
	}
	return d, endDowntime(ctx, f, a.Actor, d, true)
}

func orderReboot(ctx context.Context, o *control.Operator, _ membership.Inputs, d membership.Downtime) error {
	if d.Boot == "" {
		return advice.Errorf("nobody could tell when %s has rebooted: its agent does not answer, or reports no boot ID: %s",
			d.Host, advice.Run("suffrage explain %s", d.Host))
	}
	err := o.Hosts.Order(ctx, d.Host, membership.Order{Verb: membership.Reboot, Term: o.Journal.Term(), Operation: d.ID()})
	if err == nil || errors.Is(err, control.ErrUnknown) { // it may have been quick
		return nil
	}
	return AgentError{err}
}

// takeDown runs the Maintainer and explains its errors.
func (a Maintenance) takeDown(ctx context.Context, f *fleet.Client, task string, off control.SwitchOff) (membership.Downtime, error) {
	host, want := a.Host, membership.Downtime{Host: a.Host, By: a.By, Reason: a.Reason, Task: task}
	l, err := f.Inspect(ctx)
	if err == nil {
		err = checkInFleet(l.Inputs, host)
	}
	if err != nil {
		return membership.Downtime{}, err
	}
	h, _ := l.Inputs.View.HostNamed(host)
	if lacks := rollout.Work(want.Task).ExplainUnable(h).String(); lacks != "" {
		return membership.Downtime{}, fmt.Errorf("nothing was done: %s", lacks)
	}
	if note := PauseNote(l.Inputs.Policy.Paused); note != "" {
		f.Progress.Printf("%s", strings.TrimSpace(note))
	}
	m := f.Maintainer(f.Progress)
	m.Workloads = f.Workloads(a.Drain)
	m.Refusals = func(in membership.Inputs, host string) []membership.Refusal {
		return membership.WithoutAcceptedCrashes(membership.CanGoDown(in, host, a.By), a.AcceptedCrashes)
	}
	var d membership.Downtime
	err = retryWhileNeeded(ctx, host, a.Wait, m.Tell, func() (err error) {
		d, err = m.Down(ctx, want, a.For, off)
		return err
	})
	if err != nil && d.Host != "" && ctx.Err() == nil {
		m.Tell(fmt.Sprintf("%s is still marked as down; if it stays on: %s", host, d.UpCommand()))
	}
	needed, isNeeded := errors.AsType[*control.NeededError](err)
	switch {
	case err == nil:
		return d, nil
	case ctx.Err() != nil && d.Host != "":
		return d, advice.Errorf("stopped: leave %s on; it may still be marked as down: %s", host, d.UpCommand())
	case ctx.Err() != nil && l.Inputs.DowntimeOf(host) != nil:
		return d, fmt.Errorf("stopped: nothing was changed, and %s is still %s", host, l.Inputs.DowntimeOf(host))
	case ctx.Err() != nil:
		return d, advice.Errorf("stopped: leave %s on; it is not marked as down", host)
	case isNeeded:
		return d, Refuse(needed.Refusals, l.Inputs, "leave %s on: the fleet cannot do without it now", host)
	case errors.As(err, new(AgentError)):
		return d, err
	case errors.As(err, new(*kube.DrainError)):
		return d, fmt.Errorf("leave %s on: %w; to leave its pods there, add --no-drain", host, err)
	}
	return d, f.ExplainWrite(err)
}

// retryWhileNeeded calls down again while the fleet needs the host, for as long as wait says.
func retryWhileNeeded(ctx context.Context, host string, wait time.Duration, tell func(string), down func() error) error {
	end, told := time.Now().Add(wait), ""
	for {
		err := down()
		why := ""
		if needed, is := errors.AsType[*control.NeededError](err); is {
			why = refusalKey(needed.Refusals[0]) // without figures, which change all the time
		} else if errors.As(err, new(*control.PlaceError)) {
			why = "place"
		}
		if why == "" || !time.Now().Add(gatherInterval).Before(end) {
			return err
		}
		if why != told {
			tell(fmt.Sprintf("Waiting until the fleet can do without %s (timeout %s): %v", host, wait, err))
			told = why
		}
		if !poll.Sleep(ctx, gatherInterval) {
			return ctx.Err()
		}
	}
}

// checkInFleet refuses a host that a look did not find. Without agents only etcd knows them.
func checkInFleet(in membership.Inputs, host string) error {
	if _, there := in.View.HostNamed(host); there || in.View.Error != "" || in.DowntimeOf(host) != nil {
		return nil
	}
	var names []string
	for _, h := range in.View.Hosts {
		names = append(names, h.Name)
	}
	return config.Invalid(fmt.Errorf("host %q is not in the fleet; it has: %s", host, strings.Join(names, ", ")))
}

// EndMaintenance waits until the host is healthy and ends its downtime. It returns that downtime, or nil.
func EndMaintenance(ctx context.Context, f *fleet.Client, actor Actor, host string) (*membership.Downtime, error) {
	if f.DelegatesMaintenance() {
		r, err := delegate(ctx, f, fleet.CallUp, host, Delegated{By: actor.By, Reason: actor.Reason})
		return r.Downtime, err
	}
	if err := checkNotInRollout(ctx, f, host); err != nil {
		return nil, err
	}
	d, err := WaitHealthy(ctx, f, f.Progress, host)
	if d == nil {
		return nil, err
	}
	return d, endDowntime(ctx, f, actor, *d, true)
}

// AbandonMaintenance is EndMaintenance without the wait. The Node stays cordoned unless the agent answers.
func AbandonMaintenance(ctx context.Context, f *fleet.Client, actor Actor, host string) (d *membership.Downtime, err error) {
	if f.DelegatesMaintenance() {
		r, err := delegate(ctx, f, fleet.CallUp, host, Delegated{By: actor.By, Reason: actor.Reason, Gone: true})
		return r.Downtime, err
	}
	err = f.Call(ctx, func(ctx context.Context) error {
		lock, standbys, err := etcd.LoadDowntimes(ctx, f.KV)
		d = membership.Inputs{Downtime: lock, StandbysDown: standbys}.DowntimeOf(host)
		return err
	})
	if err != nil || d == nil {
		return nil, err
	}
	state, err := f.Inspect(ctx)
	h, _ := state.Inputs.View.HostNamed(host)
	return d, endDowntime(ctx, f, actor, *d, err == nil && h.Reachable)
}

func endDowntime(ctx context.Context, f *fleet.Client, actor Actor, d membership.Downtime, uncordon bool) error {
	m := f.Maintainer(f.Progress)
	m.Workloads = f.Workloads(fleet.DrainOptions{Disabled: !uncordon}) // the settings may have changed since the drain
	return f.Call(ctx, func(ctx context.Context) error { return m.End(ctx, d, actor.By, actor.Reason) })
}

// checkNotInRollout refuses a host that a rollout is working on.
func checkNotInRollout(ctx context.Context, f *fleet.Client, host string) error {
	r, err := f.Rollout(ctx)
	if err != nil || r == nil || r.State != rollout.Running || r.Current() == nil || r.Current().Host != host {
		return err
	}
	return advice.Errorf("%s is working on %s, and ends its downtime itself: %s", r, host, advice.Run("suffrage rollout status"))
}

// WaitHealthy reports what the host lacks until it is healthy. It returns the first downtime that it saw, or nil, so
// that the caller does not end a later one.
func WaitHealthy(ctx context.Context, f *fleet.Client, progress fleet.Progress, host string) (d *membership.Downtime, err error) {
	look, told := f.NewGatherer(nil), ""
	for seen := false; ; {
		in, err := f.Gather(ctx, look)
		if ctx.Err() != nil {
			return nil, advice.Errorf("stopped waiting, and %s is not known to be healthy; to go on: %s", host, advice.Run("suffrage host up %s", host))
		}
		if err != nil {
			return nil, err
		}
		if err := checkInFleet(in, host); err != nil {
			return nil, err
		}
		if !seen && in.View.Error == "" {
			seen, d = true, in.DowntimeOf(host)
		}
		f.AddMaintenanceNode(ctx, &in)
		lacks, key := firstHealthProblem(in, host, d)
		if lacks == "" && d != nil && isProgramRunning(ctx, f, *d) {
			lacks, key = "the program of its downtime still runs there: "+d.Task, "program"
		}
		if lacks == "" {
			return d, nil
		}
		if key != told { // errors change while a host boots, and need not be told each time
			progress.Printf("waiting: %s", lacks)
			told = key
		}
		poll.Sleep(ctx, gatherInterval)
	}
}

// firstHealthProblem is the first thing that a host lacks after its downtime, and the same without figures.
func firstHealthProblem(in membership.Inputs, host string, d *membership.Downtime) (lacks, key string) {
	if held := membership.Returning(in, host); len(held) > 0 {
		return held[0].String(), refusalKey(held[0])
	}
	if d != nil && !d.Rebooted(in.View) {
		return fmt.Sprintf("%s has not rebooted yet; if it will not: %s", host, advice.Run("suffrage host up %s --gone", host)), "reboot"
	}
	return "", ""
}

// isProgramRunning reports whether the host runs the program that it was taken down for.
func isProgramRunning(ctx context.Context, f *fleet.Client, d membership.Downtime) bool {
	program, is := strings.CutPrefix(d.Task, string(rollout.RunProgram)+" ")
	if !is {
		return false
	}
	ran, err := f.Agents.Ran(ctx, d.Host, program)
	return err == nil && ran.Runs
}

const (
	// restartTimeout limits each wait for etcd, and for the guards before a restart.
	restartTimeout = 2 * time.Minute
	// RestartDowntime limits the wait for a host after a restart. A big database is compared with the
	// other voters' only at a compaction, which can take 15 minutes.
	RestartDowntime = 20 * time.Minute
)

// RestartVoters restarts etcd on these hosts, or on all voters. Each host is in maintenance until it is
// healthy again. The leader comes last. After an AgentError the operator must restart etcd by hand.
func RestartVoters(ctx context.Context, f *fleet.Client, actor Actor, hosts ...string) error {
	if err := FinishMaintenance(ctx, f, actor); err != nil { // of an interrupted run
		return err
	}
	v, err := waitForLeader(ctx, f)
	voters := slices.Clone(v.Voters())
	switch {
	case err != nil:
		return err
	case len(voters) < 3:
		return AgentError{fmt.Errorf("with %d of 3 voters no restart is safe, because etcd stops meanwhile", len(voters))}
	}
	if i := slices.IndexFunc(voters, func(m membership.Member) bool { return m.ID == v.Leader() }); i >= 0 {
		voters = slices.Concat(voters[:i], voters[i+1:], voters[i:i+1])
	}
	for _, m := range voters {
		if len(hosts) > 0 && !slices.Contains(hosts, m.Label()) {
			continue
		}
		a := Maintenance{Actor: actor, Host: m.Label(), For: RestartDowntime, Wait: restartTimeout, Drain: fleet.DrainOptions{Disabled: true}}
		var orderErr error // etcd may have stopped even so, and then the maintenance must last
		_, err := a.takeDown(ctx, f, "", func(ctx context.Context, o *control.Operator, _ membership.Inputs, d membership.Downtime) error {
			f.Progress.Printf("Restarting etcd on %s", d.Host)
			orderErr = o.Restart(ctx, d.Host, d.Member, d.ID())
			return nil
		})
		if err == nil {
			err = FinishMaintenance(ctx, f, actor)
		}
		if err != nil {
			return errors.Join(orderErr, err)
		}
		if orderErr != nil {
			return AgentError{orderErr}
		}
	}
	return nil
}

// waitForLeader returns a view of etcd that has a leader.
func waitForLeader(ctx context.Context, f *fleet.Client) (v membership.View, err error) {
	ctx, cancel := context.WithTimeout(ctx, restartTimeout)
	defer cancel()
	err = poll.Until(ctx, time.Second, func() error {
		if v = f.ViewEtcd(ctx); v.Error != "" || v.Leader() == "" {
			return errors.New(cmp.Or(v.Error, fmt.Sprintf("etcd has no leader: %s", advice.Run("suffrage status"))))
		}
		return nil
	})
	return v, err
}

// FinishMaintenance ends the maintenance that this actor began without a drain, if there is one. It
// waits up to RestartDowntime until the host is healthy. Otherwise the maintenance stays.
func FinishMaintenance(ctx context.Context, f *fleet.Client, actor Actor) error {
	wait, cancel := context.WithTimeout(ctx, restartTimeout)
	defer cancel()
	var d *membership.Downtime
	err := poll.Until(wait, time.Second, func() error { // the client may still use the restarting member
		return f.Call(wait, func(ctx context.Context) (err error) {
			d, err = etcd.LoadDowntime(ctx, f.KV)
			return err
		})
	})
	if err != nil {
		return advice.Errorf("%w; if %s shows a host in maintenance: %s", err, advice.Run("suffrage status"), advice.Run("suffrage host up HOST"))
	}
	if d == nil || d.By != actor.By {
		return nil
	}
	wait, cancel = context.WithTimeout(ctx, RestartDowntime)
	defer cancel()
	if _, err := WaitHealthy(wait, f, f.Progress, d.Host); err != nil {
		return err
	}
	return endDowntime(ctx, f, actor, *d, false)
}
