package fleet

import (
	"context"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/config"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/control"
	"suffrage/membership/etcd"
	"suffrage/membership/kube"
)

// Maintainer returns the only way to stop a serving voter temporarily.
func (f *Client) Maintainer(tell Progress) *control.Maintainer {
	return &control.Maintainer{
		Look: func(ctx context.Context) (membership.Inputs, error) {
			l, err := f.State(ctx)
			f.AddMaintenanceNode(ctx, &l.Inputs)
			f.addUpgrades(ctx, &l.Inputs.View)
			return l.Inputs, err
		},
		Hold: func(ctx context.Context, purpose string, do func(context.Context, *control.Operator) error) error {
			return f.WithLease(ctx, purpose, tell, do)
		},
		Place:     etcd.Place{KV: f.KV, Lease: f.Lease},
		Workloads: f.Workloads(DefaultDrain(f.Settings)),
		Tell:      func(line string) { tell.Printf("%s", line) },
	}
}

// Defragment defragments one member. The caller must have taken it out of service. Meanwhile this client sends
// its requests to the other members: this one would accept them, and let them wait.
func (f *Client) Defragment(ctx context.Context, m membership.Member) error {
	all := f.Settings.Etcd.Endpoints
	if others := slices.DeleteFunc(slices.Clone(all), func(e string) bool { return slices.Contains(m.ClientURLs, e) }); len(others) > 0 {
		f.KV.SetEndpoints(others...)
		defer f.KV.SetEndpoints(all...)
	}
	return etcd.Defragment(ctx, f.Settings.Etcd, m)
}

// AddMaintenanceNode adds the Node of the host in maintenance. If the Lease is in etcd, the inputs have
// no Nodes, and the host would count as healthy although no pod can run there.
func (f *Client) AddMaintenanceNode(ctx context.Context, in *membership.Inputs) {
	if in.Downtime == nil || f.Nodes != nil || f.Settings.Kubernetes.Kubeconfig == "" {
		return
	}
	i := slices.IndexFunc(in.View.Hosts, func(h membership.Host) bool { return h.Name == in.Downtime.Host })
	if i < 0 {
		return
	}
	h := &in.View.Hosts[i]
	ctx, cancel := f.Limit(ctx)
	defer cancel()
	nodes, done, err := f.openNodes()
	if err == nil {
		defer done()
		h.Node, err = nodes.State(ctx, h.Name)
	}
	if err != nil {
		h.Node = &membership.Node{Ready: &membership.Condition{Status: "Unknown", Reason: text.Line(err.Error())}}
	}
}

// addUpgrades notes on which Nodes system-upgrade-controller is at work. If that cannot be read, the view
// gets an Error: another voter may be about to restart.
func (f *Client) addUpgrades(ctx context.Context, v *membership.View) {
	if f.Nodes == nil || v.Error != "" {
		return
	}
	pods, err := f.newStore(nil).Upgrades(ctx)
	if err != nil {
		v.Error = "the pods of system-upgrade-controller could not be read: " + text.Line(err.Error())
		return
	}
	for _, h := range v.Hosts {
		if h.Node != nil {
			h.Node.Upgrade = pods[h.Name]
		}
	}
}

// DrainOptions say how pods leave a host.
type DrainOptions struct {
	Disabled           bool          `json:"disabled,omitempty"` // they stay
	HostStaysUp        bool          `json:"-"`                  // pods that cannot move stay
	DeleteEmptyDirData bool          `json:"delete_emptydir_data,omitempty"`
	Timeout            time.Duration `json:"timeout,omitempty"`
}

// DefaultDrain returns the drain options in the settings.
func DefaultDrain(s settings.Settings) DrainOptions {
	return DrainOptions{Disabled: s.Kubernetes.NoDrain, DeleteEmptyDirData: s.Kubernetes.DeleteEmptyDirData, Timeout: s.Kubernetes.DrainTimeout.Std()}
}

// Workloads returns what drains Nodes. It returns nil without Kubernetes, or if pods stay.
func (f *Client) Workloads(d DrainOptions) control.Workloads {
	if d.Disabled || f.Nodes == nil && f.Settings.Kubernetes.Kubeconfig == "" {
		return nil
	}
	return workloads{f, d}
}

// operationWorkloads returns what drains a Node before an operation. It is nil unless etcd runs inside
// Kubernetes.
func (f *Client) operationWorkloads() control.Workloads {
	if !f.Settings.Distro().Embedded {
		return nil
	}
	d := DefaultDrain(f.Settings)
	d.HostStaysUp = true
	return workloads{f, d}
}

type workloads struct {
	f    *Client
	opts DrainOptions
}

// Drain is control.Workloads'.
func (w workloads) Drain(ctx context.Context, host, downtime string, tell func(string)) error {
	nodes, done, err := w.f.openNodes()
	if err != nil {
		return &kube.DrainError{Host: host, Err: err}
	}
	defer done()
	listed, _ := w.f.Roster().ByName(host)
	return kube.Drainer{Nodes: nodes, Address: listed.Address, DeleteEmptyDirData: w.opts.DeleteEmptyDirData, HostStaysUp: w.opts.HostStaysUp,
		WaitFor: w.f.Settings.Kubernetes.DrainWaitFor, Timeout: w.opts.Timeout}.Drain(ctx, host, downtime, tell)
}

// Uncordon is control.Workloads'.
func (w workloads) Uncordon(ctx context.Context, host, downtime string) error {
	nodes, done, err := w.f.openNodes()
	if err != nil {
		return err
	}
	defer done()
	return nodes.Uncordon(ctx, host, downtime)
}

// openNodes returns a client for the Nodes. The fleet has none open if its Lease is in etcd.
func (f *Client) openNodes() (nodes *kube.Nodes, done func(), err error) {
	if f.Nodes != nil {
		return f.Nodes, func() {}, nil
	}
	server, err := f.Settings.Kubernetes.Server()
	if err != nil {
		return nil, nil, err
	}
	if nodes, err = kube.New(server); err != nil {
		return nil, nil, err
	}
	return nodes, nodes.Close, nil
}

// DowntimeTask returns the task of this host's downtime. The agent reads it from etcd itself, so another host's key
// alone cannot start anything here.
func DowntimeTask(ctx context.Context, s settings.Settings, downtime string) (string, error) {
	if s.LacksEtcdCertificates() {
		return delegatedTask(ctx, s.Path, downtime)
	}
	s = s.Refreshed()
	if err := config.Under("etcd", s.Etcd.Validate()); err != nil {
		return "", err
	}
	client, err := s.Etcd.Client()
	if err != nil {
		return "", err
	}
	defer client.Close()
	return ReadTask(ctx, client, s.Host, downtime)
}

// ReadTask returns the task of a host's downtime, if that is the current one.
func ReadTask(ctx context.Context, client *clientv3.Client, host, downtime string) (string, error) {
	if err := etcd.CheckAccepted(ctx, client); err != nil {
		return "", err
	}
	d, err := etcd.LoadDowntime(ctx, client)
	if err == nil && (d == nil || d.Host != host || d.ID() != downtime) {
		err = fmt.Errorf("etcd does not say that %s is in maintenance for %.80s", host, downtime)
	}
	if err != nil {
		return "", err
	}
	return d.Task, nil
}

// operationDrainer returns the drain of a swap or a step down.
func operationDrainer(s settings.Settings, nodes *kube.Nodes) kube.Drainer {
	k := s.Kubernetes
	return kube.Drainer{Nodes: nodes, HostStaysUp: true, DeleteEmptyDirData: k.DeleteEmptyDirData, WaitFor: k.DrainWaitFor, Timeout: k.DrainTimeout.Std()}
}

// StayingPods returns a line for each of these servers on which the drain of an operation would leave pods, such
// as "h1: ops/prometheus-0 (emptyDir)". If a host's pods cannot be read, its line says so.
func (f *Client) StayingPods(ctx context.Context, hosts []string) (lines []string) {
	if f.Nodes == nil || !f.Settings.Distro().Embedded {
		return nil
	}
	book := f.newStore(nil)
	var reads []func() (string, error)
	for _, host := range hosts {
		reads = append(reads, Begin(func() (string, error) { return book.PinnedPods(ctx, host) }))
	}
	for i, read := range reads {
		if pods, err := read(); err != nil {
			lines = append(lines, hosts[i]+": its pods could not be read: "+err.Error())
		} else if pods != "" {
			lines = append(lines, hosts[i]+": "+pods)
		}
	}
	return lines
}
