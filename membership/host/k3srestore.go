package host

import (
	"context"
	"maps"
	"slices"

	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
)

// Environ returns the unit's variables as NAME=VALUE, to run K3s as systemd would. They may contain
// secrets.
func (u K3sUnit) Environ() (out []string, err error) {
	e, err := u.readEnvironment()
	for _, name := range slices.Sorted(maps.Keys(e)) {
		out = append(out, name+"="+e[name].Value)
	}
	return out, err
}

// UndoStepDown makes this host a full server at its next start.
func (k *K3s) UndoStepDown() error {
	return k.request(context.Background(), durable.Folder{}, additions.Request{EtcdOnly: new(false)})
}

// PointAt makes K3s join this server at its next start: as an agent, or as a full server.
func (k *K3s) PointAt(ctx context.Context, server string, agent bool) error {
	role := additions.Joining
	if agent {
		role = additions.Agent
	}
	return k.changeRole(ctx, durable.Folder{}, role, server, nil)
}
