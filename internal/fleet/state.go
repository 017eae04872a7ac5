package fleet

import (
	"context"
	"errors"
	"fmt"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/rtt"
	"suffrage/internal/host/container"
	"suffrage/internal/rules/address"
	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/service/incidentlog"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
	"suffrage/membership/quorum"
	"suffrage/membership/rollout"
)

// State is the fleet at one moment. The status, top and the web UI are projections of it.
type State struct {
	Inputs   membership.Inputs
	Decision membership.Decision
	// Controller is the leading controller. If it is nil, ControllerNote says why.
	Controller     *etcd.Leadership
	ControllerNote string
	// Rollout is the newest rollout, or nil.
	Rollout *rollout.Rollout
	// Address is the holder of the virtual IP. Client.VirtualIP reads it separately, because that takes a second.
	Address *address.Shown
	// Authority is where the CA is. Only the web UI sets it, because it takes a call to each holder of a copy.
	Authority *Authority
	// FormerServers still run pods. Only the web UI sets them, because listing pods is expensive.
	FormerServers FormerServers
	// Incidents has the records of some hosts. Only explain and the web UI set it, because it takes a call to each.
	Incidents map[string]incidentlog.Record
	// LeaseWait says why the leading controller waits for the Lease, or is empty. Only the web UI sets it.
	LeaseWait string
	// OtherCluster is set if this cluster was replaced by a restore, or if the one that it replaced runs.
	OtherCluster *OtherCluster
	// RestoreClaim is set if a host says that it has replaced this cluster, and no voter confirms that.
	RestoreClaim *RestoreClaim
	// Repaired is the newest unattended repair of a full database, or nil.
	Repaired *membership.UnattendedRepair
	// LacksMarkPolicy is set if hosts can change the marks on Nodes. Only status sets it, because it takes further calls.
	LacksMarkPolicy bool
	// Leads is set if this is a round of the leading controller itself.
	Leads bool
	// Series returns copies of a host's samples, or nil.
	Series func(host string) []fitness.Series
}

// noneLeads is the ControllerNote if etcd says that no controller leads. Servers send it to K3s agents.
const noneLeads = "none leads"

// StartControllers is the next step if no controller leads.
var StartControllers = advice.Sudo("systemctl enable --now suffrage-controller").On("each voter")

// LacksController reports whether etcd says that no controller leads. It is false if that is unknown.
func (l State) LacksController() bool { return l.ControllerNote == noneLeads }

// State reads the fleet and decides. It needs no controller. Without a quorum it returns what is known.
func (f *Client) State(ctx context.Context) (State, error) {
	if f.Delegates() {
		return f.delegatedState(ctx)
	}
	return f.StateFrom(ctx, f.NewGatherer(nil))
}

// Inspect is State for a person who waits. It reports a slow answer and a split cluster.
func (f *Client) Inspect(ctx context.Context) (State, error) {
	stop := f.ReportSlowGather()
	l, err := f.State(ctx)
	stop()
	f.splitCheck.Do(func() {
		if len(l.Inputs.View.Clusters) > 1 {
			f.warnSplit(l.Inputs.View.Error)
		}
	})
	return l, err
}

// ReportSlowGather reports a wait for etcd and the agents, unless stop is called soon.
func (f *Client) ReportSlowGather() (stop func() bool) {
	if f.Settings.Agentless() {
		return f.Progress.IfSlow("Waiting for etcd")
	}
	return f.Progress.IfSlow(fmt.Sprintf("Waiting for etcd and %d agents", f.Roster().Len()))
}

// StateFrom is State with a reused gatherer, which pulls only new samples.
func (f *Client) StateFrom(ctx context.Context, g *control.Gatherer) (State, error) {
	ctx, stop := f.Preload(ctx)
	defer stop()
	var record lease.Record
	readOpen := Begin(func() (open *membership.Operation, err error) {
		ctx, cancel := f.Limit(ctx)
		defer cancel()
		open, record, err = f.Lease.Open(ctx)
		return open, err
	})
	in, err := f.Gather(ctx, g)
	if err != nil {
		return State{}, err
	}
	if in.View.Error == "" {
		open, err := readOpen()
		// After an error: there is a quorum, but the client may have picked a member that is cut off.
		// During an operation: the controller records each step before it acts, so only a read that follows the view explains
		// all of it. With an older record, the operation's own new member would look like somebody else's.
		if err != nil || open != nil {
			reads, cancel := f.Limit(ctx)
			defer cancel()
			if newer, newerRecord, newerErr := f.Lease.Open(reads); err != nil || newer != nil {
				open, record, err = newer, newerRecord, newerErr
			}
		}
		if err != nil {
			return State{}, f.Explain(err)
		}
		in.Open, in.Term = open, uint64(record.Term)
	}
	d := g.Decide(ctx, &in)
	l := State{Inputs: in, Decision: d, Series: g.Series}
	f.addRecords(ctx, &l)
	f.addController(ctx, &l)
	return l, nil
}

// addController reads which controller leads, or notes why that is unknown.
func (f *Client) addController(ctx context.Context, l *State) {
	patience := f.requestTimeout()
	if l.Inputs.View.Error != "" {
		// Where it is only the API server that is away, etcd answers at once.
		l.ControllerNote, patience = "not known without etcd", f.Settings.Etcd.Timeout.Std()
		if len(l.Inputs.View.Clusters) > 1 {
			l.ControllerNote = "not known, because each cluster has its own"
		}
		if s := quorum.ServiceOf(l.Inputs).State; s == membership.ServiceLost || s == membership.ServiceUnknown {
			return
		}
	}

	ctx, cancel := rtt.WithTimeout(ctx, patience, rtt.Quorum)
	defer cancel()
	switch leader, err := etcd.Leader(ctx, f.KV); {
	case err == nil:
		l.Controller, l.ControllerNote = &leader, ""
	case errors.Is(err, etcd.ErrNoLeader):
		l.ControllerNote = noneLeads
	case l.ControllerNote == "":
		l.ControllerNote = Reword(err).Error()
	}
}

// StateOfRound is State for the leading controller, which has gathered and decided already. It waits
// only briefly for etcd, because the quorum may have gone since the round.
func (f *Client) StateOfRound(ctx context.Context, round *control.State, leader *etcd.Leadership) State {
	ctx, cancel := f.Settings.WithEtcdTimeout(ctx)
	defer cancel()
	ctx, stop := f.Preload(ctx)
	defer stop()
	l := State{Inputs: round.Inputs, Decision: round.Decision, Series: round.Series, Controller: leader, Leads: true}
	f.addRecords(ctx, &l)
	return l
}

// addRecords reads the facts that the inputs of a decision lack. The state is of use without those that fail.
func (f *Client) addRecords(ctx context.Context, l *State) {
	recordHostsForAdvice(l.Inputs.View)
	l.OtherCluster = f.otherCluster(ctx, l.Inputs.View)
	_, l.RestoreClaim = findKeptProof(f.Settings, f.Roster(), l.Inputs.View.Members)
	l.protectOtherCluster()
	l.FinishAdvice()
	if l.Inputs.View.Error != "" {
		return
	}
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	l.Rollout, _ = etcd.LoadRollout(ctx, f.KV)
	l.Repaired, _ = etcd.LoadRepair(ctx, f.KV)
}

// FinishAdvice makes the advice of the decision safe, and lets its commands work as printed. All views rely on that. Call it once.
func (l *State) FinishAdvice() {
	l.Inputs.IsReplaced = l.OtherCluster != nil && l.OtherCluster.Newer // a server sends only OtherCluster
	l.Decision = diagnosis.FinishDecision(l.Inputs, l.Decision)
}

// recordHostsForAdvice notes which hosts use Docker, so that a command fits the host that it names. A Node also tells
// that while the host's agent is silent.
func recordHostsForAdvice(v membership.View) {
	for _, h := range v.Hosts {
		if system := h.Facts.System.OS; system != "" {
			advice.RecordHost(h.Name, system == container.OS)
		} else if h.Node != nil && h.Node.Kubelet != "" {
			advice.RecordHost(h.Name, h.Node.InDocker)
		}
	}
}

// Preload reads in one step what State, Bundle and others need from etcd. They use it in the returned
// context. Cancel that after one look, because its values never change.
func (f *Client) Preload(ctx context.Context) (context.Context, context.CancelFunc) {
	if f.Delegates() {
		return context.WithCancel(ctx)
	}
	return etcd.Preload(ctx, f.KV)
}

// Rollout reads the newest rollout. It returns nil if there was none.
func (f *Client) Rollout(ctx context.Context) (r *rollout.Rollout, err error) {
	err = f.Call(ctx, func(ctx context.Context) error {
		r, err = etcd.LoadRollout(ctx, f.KV)
		return err
	})
	return r, err
}

// OpenOperation reads the open operation. It returns nil if there is none.
func (f *Client) OpenOperation(ctx context.Context) (op *membership.Operation, err error) {
	err = f.Call(ctx, func(ctx context.Context) error {
		op, _, err = f.Lease.Open(ctx)
		return err
	})
	return op, err
}

// VirtualIP returns the holder of the virtual IP. The first call takes up to a second, or three if the
// holder is silent, on a LAN. It returns nil if no IP is configured or etcd does not answer.
func (f *Client) VirtualIP(ctx context.Context) *address.Shown {
	if len(f.Settings.Address.IP) == 0 || f.Delegates() {
		return nil
	}
	patience, stop := rtt.WithTimeout(ctx, 3*time.Second, rtt.Connect+2*rtt.Quorum)
	defer stop()
	for ctx.Err() == nil {
		reads, cancel := f.Settings.WithEtcdTimeout(ctx)
		seen, _, err := etcd.Address{KV: f.KV, Lease: f.KV}.Read(reads)
		cancel()
		if err != nil {
			return nil
		}
		if seen.Revision == 0 && f.isFull(ctx) { // a holder deletes its record then
			return nil
		}
		if seen.Revision == 0 { // no host has begun yet
			for _, p := range f.Settings.Address.Addresses() {
				seen.Record.Addresses = append(seen.Record.Addresses, p.Addr())
			}
		}
		f.mu.Lock()
		shown, known := f.holder.Look(seen, time.Now())
		f.mu.Unlock()
		if shown.Silent = !known; known || patience.Err() != nil {
			return &shown
		}
		poll.Sleep(ctx, 200*time.Millisecond)
	}
	return nil
}
