package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/settings"
	"suffrage/membership/control"
	"suffrage/membership/kube"
)

// drainTime is the least time that pods have to end.
const drainTime = 5 * time.Minute

// draining is how a host's pods move away.
type draining struct {
	off                bool // they stay
	deleteEmptyDirData bool
	timeout            time.Duration
}

// defaultDrain is what the settings say of it.
func defaultDrain(s settings.Settings) draining {
	return draining{s.Kubernetes.NoDrain, s.Kubernetes.DeleteEmptyDirData, drainTime}
}

func drainFlags(c *cobra.Command) {
	c.Flags().Bool("no-drain", false, "leave the pods on the host")
	c.Flags().Bool("delete-emptydir-data", false, "evict pods although they lose data in emptyDir volumes")
}

// drainingAs is what the settings say, unless the flags say something else.
func drainingAs(c *cobra.Command, s settings.Settings, wait time.Duration) draining {
	d := defaultDrain(s)
	d.timeout = max(d.timeout, wait)
	for name, value := range map[string]*bool{"no-drain": &d.off, "delete-emptydir-data": &d.deleteEmptyDirData} {
		if c.Flags().Changed(name) {
			*value, _ = c.Flags().GetBool(name)
		}
	}
	return d
}

// workloads are the pods of the fleet's Kubernetes, nil if the settings name none or the pods stay.
func (f *fleet) workloads(d draining) control.Workloads {
	if d.off || f.nodes == nil && f.Settings.Kubernetes.Kubeconfig == "" {
		return nil
	}
	return workloads{f, d}
}

type workloads struct {
	*fleet
	draining
}

// Drain is control.Workloads'.
func (w workloads) Drain(ctx context.Context, host, downtime string, tell func(string)) error {
	nodes, done, err := w.pods()
	if err != nil {
		return &kube.DrainError{Host: host, Err: err}
	}
	defer done()
	return kube.Drainer{Nodes: nodes, DeleteEmptyDirData: w.deleteEmptyDirData, Timeout: w.timeout}.Drain(ctx, host, downtime, tell)
}

// Uncordon is control.Workloads'.
func (w workloads) Uncordon(ctx context.Context, host, downtime string) error {
	nodes, done, err := w.pods()
	if err != nil {
		return err
	}
	defer done()
	return nodes.Uncordon(ctx, host, downtime)
}

// pods gives the Nodes that have them. The fleet has none open if its Lease is in etcd.
func (w workloads) pods() (nodes *kube.Nodes, done func(), err error) {
	if w.nodes != nil {
		return w.nodes, func() {}, nil
	}
	server, err := w.Settings.Kubernetes.Server()
	if err != nil {
		return nil, nil, err
	}
	if nodes, err = kube.New(server); err != nil {
		return nil, nil, err
	}
	return nodes, nodes.Close, nil
}

// undrained says what to do if pods keep a host up.
func undrained(err error) error {
	if d, is := errors.AsType[*kube.DrainError](err); is {
		return &exitError{exitFailed, fmt.Errorf("leave %s on: %w; to leave its pods there, add --no-drain", d.Host, err)}
	}
	return nil
}
