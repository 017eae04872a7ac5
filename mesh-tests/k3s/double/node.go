package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"

	"suffrage/internal/base/poll"
)

const (
	labelETCD         = "node-role.kubernetes.io/etcd"
	labelControlPlane = "node-role.kubernetes.io/control-plane"

	annotationInternalIP = "k3s.io/internal-ip"
	annotationProvidedIP = "alpha.kubernetes.io/provided-node-ip"
	taintUninitialized   = "node.cloudprovider.kubernetes.io/uninitialized"

	annotationName    = "etcd.k3s.cattle.io/node-name"
	annotationAddress = "etcd.k3s.cattle.io/node-address"
	annotationRemove  = "etcd.k3s.cattle.io/remove"
	annotationRemoved = "etcd.k3s.cattle.io/removed-node-name"

	conditionVoter = core.NodeConditionType("EtcdIsVoter")
)

// register makes the Node once, as a kubelet does when it starts: a Node that is
// deleted later stays away until the next start.
func register(ctx context.Context, o Options, b *balancer, log *slog.Logger) error {
	api, err := b.client()
	if err != nil {
		return err
	}
	for said := ""; ; {
		err := b.identify(ctx, o)
		if err == nil {
			err = registerOnce(ctx, o, api)
		}
		if err == nil && o.NetworkPolicy {
			return startNetworkPolicy(ctx, o, api)
		}
		if err == nil || ctx.Err() != nil {
			return nil
		}
		if err.Error() != said {
			log.Info("the Node is not registered yet", "reason", err)
			said = err.Error()
		}
		select {
		case <-ctx.Done():
		case <-time.After(500 * time.Millisecond):
		}
	}
}

// startNetworkPolicy fails if no interface has the Node's address. K3s's network policy controller looks for that
// some seconds after the kubelet has started (Run in pkg/agent/netpol, NewKRNode in kube-router).
func startNetworkPolicy(ctx context.Context, o Options, api *apiClient) error {
	for poll.Sleep(ctx, 4*time.Second) {
		address, err := api.internalIP(ctx, o.NodeName)
		if err != nil {
			continue
		}
		own, err := net.InterfaceAddrs()
		if err == nil && !slices.ContainsFunc(own, func(a net.Addr) bool { return strings.HasPrefix(a.String(), address+"/") }) {
			err = fmt.Errorf("unable to initialize network policy controller: no interface has the Node's address %s", address)
		}
		return err
	}
	return nil
}

func registerOnce(ctx context.Context, o Options, api *apiClient) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	n := &core.Node{ObjectMeta: meta.ObjectMeta{Name: o.NodeName, Labels: map[string]string{
		"kubernetes.io/hostname": o.NodeName, "kubernetes.io/os": "linux", "node.kubernetes.io/instance-type": "k3s",
	}}}
	if err := api.create(ctx, n); err != nil && !apierrors.IsAlreadyExists(err) {
		return err
	}
	if err := api.annotate(ctx, o.NodeName, annotationInternalIP, o.NodeIP); err != nil {
		return err
	}
	if err := api.annotate(ctx, o.NodeName, annotationProvidedIP, o.NodeIP); err != nil {
		return err
	}
	has, err := api.internalIP(ctx, o.NodeName)
	if err == nil && has == "" { // a kubelet leaves an address that is there to the cloud controller
		err = api.setInternalIP(ctx, o.NodeName, o.NodeIP)
	}
	if err != nil {
		return err
	}
	return api.condition(ctx, o.NodeName, core.NodeCondition{
		Type: core.NodeReady, Status: core.ConditionTrue, Reason: "KubeletReady", Message: "there is no kubelet here",
		LastHeartbeatTime: meta.Now(), LastTransitionTime: meta.Now(),
	})
}

// correctAddresses gives each Node the address of its annotation. K3s's cloud controller does that once a minute
// (InstanceMetadata in pkg/cloudprovider). It skips a Node whose kubelet names another address. A server that keeps exiting
// never gets so far.
func (s *server) correctAddresses(ctx context.Context) error {
	api, err := s.kube.client()
	if err != nil {
		return err
	}
	for poll.Sleep(ctx, 20*time.Second) {
		nodes, _ := api.list(ctx, "") // the next round tries again
		for _, n := range nodes {
			want := n.Annotations[annotationInternalIP]
			if provided, isSet := n.Annotations[annotationProvidedIP]; want == "" || isSet && provided != want {
				continue
			}
			if i := slices.IndexFunc(n.Spec.Taints, func(t core.Taint) bool { return t.Key == taintUninitialized }); i >= 0 {
				n.Spec.Taints = slices.Delete(n.Spec.Taints, i, i+1)
				s.log.Info("initializing the Node", "host", n.Name, "err", api.update(ctx, &n))
			}
			if want != internalIPOf(&n) {
				s.log.Info("correcting the Node's address", "host", n.Name, "err", api.setInternalIP(ctx, n.Name, want))
			}
		}
	}
	return nil
}
