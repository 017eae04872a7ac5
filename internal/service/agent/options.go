package agent

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/host/disk"
	"suffrage/membership"
	"suffrage/membership/host"
	"suffrage/probes"
)

// Options are the settings and dependencies of an Agent.
type Options struct {
	Config Config
	// Host is this host's name in the roster; Key is its key.
	Host string
	Key  *identity.Key
	// Roster is where the agent reads the hosts of the fleet. It uses a changed file within
	// seconds. If the file is bad, it logs that and keeps the previous roster.
	Roster identity.Source
	// RootKey is the path of the public half of this host's root key.
	RootKey string
	// Software is the version that its reports name.
	Software string
	Log      *slog.Logger
	// Registry gets the agent's metrics. /metrics serves it.
	Registry *prometheus.Registry
	// Root is the directory above procfs and sysfs. Empty means "/".
	Root string
	// Datastore is where etcd's files are or would be. Nil means in Config.Dir.
	Datastore *disk.Datastore
	// Machine is where etcd runs. Nil means the agent's own.
	Machine Machine
	// Sampler makes the samples. Nil means one for each result of a probe.
	Sampler Sampler
	// Server is the host's etcd server, if the agent controls it. If it is nil, the agent
	// refuses all orders for it.
	Server Server
	// Reboot reboots this host for the downtime with that ID. Nil: the settings do not allow it.
	Reboot func(ctx context.Context, downtime string) error
	// Run starts the program that the downtime with that ID names. Ran tells how a program's newest run
	// went. Nil: the owner has no programs here.
	Run func(ctx context.Context, downtime string) error
	Ran func(ctx context.Context, program string) (membership.Ran, error)
	// Standing reports whether this host has data of any cluster, even if the agent does not control the server.
	// If it is nil, requests for it get an error.
	Standing func() (host.Standing, error)
	// EtcdStart describes the last start of this host's etcd. It is nil if the agent cannot stop that etcd.
	EtcdStart func() any
	// Lacks lists what this host lacks to become a voter, as far as only the host itself can see that. It
	// returns nothing if the host is prepared. It has to end with the context. If it is nil, the agent does not
	// check.
	Lacks func(context.Context) []string
	// K3s gives the version of K3s that this host's server would run. Nil: the server is not
	// K3s's.
	K3s func(context.Context) (string, error)
	// K3sStarted returns when the running K3s started, or zero if none runs. It must be set if K3s is.
	K3sStarted func(context.Context) (time.Time, error)
	// K3sSettings reads the settings of K3s's server. It may be nil. The agent reports only
	// what is not secret.
	K3sSettings func(context.Context) (host.Settings, error)
	// Restarts counts the automatic restarts of the unit of Suffrage's own etcd. It may be nil.
	Restarts func(context.Context) (count int, active bool, err error)
	// K3sProblems run as often as the other facts are read, one after the other.
	K3sProblems []K3sCheck
	// DatabaseSize returns the size of etcd's database file, or 0 if there is none. It may be nil.
	DatabaseSize func() int64
	// K3sBundle reads what a new K3s server gets from this one. OpenOperation reads the journal, and etcd's
	// mark of its incoming host. If they are nil, this agent carries no settings.
	K3sBundle     func(context.Context) (host.Bundle, error)
	OpenOperation func(context.Context) (*membership.Operation, membership.Mark, error)
	// Certificates are the paths of the certificates with which this host and its clients
	// connect to etcd. It is empty if etcd asks for none.
	Certificates []string
	// Renew renews the host's certificate if it is time. renews tells whether the host renews
	// its certificate itself at all. Nil: it does not.
	Renew func(context.Context) (renews bool, err error)
	// Snapshots tells when this host saves its next scheduled snapshot, and whether it is
	// saving one now. The time is zero if the host has no schedule. Nil means the same.
	Snapshots func() (next time.Time, saving bool)
	// Backups sends this host's bundles, and keeps those of others. It may be nil.
	Backups Backups
	// Endpoint gives the state of this host's datastore endpoint. Nil: it has none.
	Endpoint func() *fitness.EndpointFacts
	// ShuttingDown tells whether this host is about to shut down. Nil: nobody knows.
	ShuttingDown func() bool
	// Notify returns what this host knows about notifications, for the other hosts. It may be nil.
	Notify func() any
	// LacksNotifyURL tells whether this host has no URL for notifications. It never waits, and may be nil.
	LacksNotifyURL func() bool
	// Heartbeat sends one for a controller that cannot. It reports whether this host has a URL for that. It may be nil.
	Heartbeat func(context.Context) (hasURL bool, err error)
	// Inheritance returns what this host gives to a new voter, or why that host gets nothing. It may be nil.
	Inheritance func(ctx context.Context, to string) (any, error)
	// Records is the directory of this host's controller. The agent serves the timeline in it. It may be empty.
	Records string
	// Settings follows this host's settings. It may be nil.
	Settings Settings
	// Delegate carries out a call of a host without etcd's certificates. Nil: the agent takes none.
	Delegate func(context.Context, Call) (result any, err error)
}

// Machine reads what the agent cannot see for itself if etcd runs in another container.
type Machine interface {
	// Memory is what etcd may use.
	Memory(ctx context.Context) (probes.Memory, error)
	// Link describes a network device.
	Link(ctx context.Context, device string) (fitness.Link, error)
}

// LocalMachine is the machine that the agent itself runs on. Its value is the directory above procfs and
// sysfs.
type LocalMachine string

func (root LocalMachine) Memory(context.Context) (probes.Memory, error) {
	return probes.ReadMemory(string(root))
}

func (root LocalMachine) Link(_ context.Context, device string) (fitness.Link, error) {
	return probes.ReadLink(string(root), device)
}
