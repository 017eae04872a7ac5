package k3sconfig

import (
	"context"

	"suffrage/fitness"
	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
)

// Home is where a host's K3s server has its settings and its data. Its methods change what Suffrage has added there.
type Home struct {
	// Config is where K3s reads settings beside config.yaml, in the order of names: /etc/rancher/k3s/config.yaml.d.
	Config string
	// DataDir is K3s's data directory. If it is empty, the command line may name any.
	DataDir string
	// Address is this host's address. It becomes node-ip, and so etcd's peer URL, unless the owner has set node-ip.
	// If it is empty, the owner has to.
	Address string
	// Server returns the server's unit, whose variables and command line K3s reads too. If it is nil, only files count.
	Server func(context.Context) (Unit, error)
	// Before is called before each change of a file, so that tests can crash there. It may be nil.
	Before func(step string)
}

// folder returns a folder of this home, with its crash points.
func (k Home) folder(path string) durable.Folder { return durable.Folder{Path: path, Before: k.Before} }

// ReadUnit returns the unit of K3s's server. If Server is nil, that has no command line and no
// variables.
func (k Home) ReadUnit(ctx context.Context) (Unit, error) {
	if k.Server == nil {
		return Unit{EnvironmentFiles: []string{}}, nil
	}
	return k.Server(ctx)
}

// Settings reads the settings of K3s's server, without the files named.
func (k Home) Settings(ctx context.Context, without ...string) (Settings, error) {
	u, err := k.ReadUnit(ctx)
	if err != nil {
		return nil, err
	}
	return u.Settings(k.Config, without...)
}

// ChangeRole updates Suffrage's additions for a new role. If server is empty, K3s joins the one that it has.
func (k Home) ChangeRole(ctx context.Context, role additions.Role, server string, carried *Delivery) error {
	u, err := k.ReadUnit(ctx)
	if err != nil {
		return err
	}
	s, err := u.Settings(k.Config)
	if err != nil {
		return err
	}
	r := additions.Request{NewRole: true, Server: server, Carried: carried.listAdditions()}
	if carried != nil {
		r.Lasting = carried.lasting
	}
	if s.needsNodeIP(role != additions.Agent) {
		r.NodeIP = k.Address
	}
	return u.request(ctx, k.folder(k.Config), k.Config, role, r)
}

// Request changes some of Suffrage's additions, and keeps K3s's role.
func (k Home) Request(ctx context.Context, r additions.Request) error {
	u, err := k.ReadUnit(ctx)
	if err != nil {
		return err
	}
	return u.request(ctx, k.folder(k.Config), k.Config, additions.Undecided, r)
}

// UndoStepDown makes this host a full server at its next start.
func (k Home) UndoStepDown() error {
	return k.Request(context.Background(), additions.Request{EtcdOnly: new(false)})
}

// PointAt makes K3s join this server at its next start: as an agent, or as a full server.
func (k Home) PointAt(ctx context.Context, server string, agent bool) error {
	role := additions.Joining
	if agent {
		role = additions.Agent
	}
	return k.ChangeRole(ctx, role, server, nil)
}

// ReadGrade returns the grade that K3s's files set, with or without Suffrage's drop-in.
func (k Home) ReadGrade(withDropIn bool) (fitness.Grade, error) {
	var without []string
	if !withDropIn {
		without = append(without, gradeDropIn)
	}
	s, err := ReadSettings(k.Config, without...)
	if err != nil {
		return "", err
	}
	switch off, err := s.On(DisableAPI); {
	case err != nil:
		return "", err
	case off:
		return fitness.EtcdOnly, nil
	}
	return fitness.Full, nil
}
