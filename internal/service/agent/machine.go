package agent

import (
	"context"

	"suffrage/fitness"
	"suffrage/probes"
)

// Machine reads what the agent cannot see for itself if etcd runs in another container.
type Machine interface {
	// Memory is what etcd may use.
	Memory(ctx context.Context) (probes.Memory, error)
	// Link describes a network device.
	Link(ctx context.Context, device string) (fitness.Link, error)
}

// localMachine is the machine that the agent itself runs on. Its value is the directory above procfs and
// sysfs.
type localMachine string

func (root localMachine) Memory(context.Context) (probes.Memory, error) {
	return probes.ReadMemory(string(root))
}

func (root localMachine) Link(_ context.Context, device string) (fitness.Link, error) {
	return probes.ReadLink(string(root), device)
}
