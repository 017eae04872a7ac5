package agent

import (
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/host/disk"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/service/incidentlog"
	"suffrage/membership"
	"suffrage/membership/host"
	"suffrage/membership/rollout"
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

	// Each field below serves one job. The agent also runs with its zero value.

	Probes       ProbeOptions
	Etcd         EtcdOptions
	K3s          K3sOptions
	Maintenance  MaintenanceOptions
	Certificates CertificateOptions
	Notify       NotifyOptions
	Calls        CallOptions
	Incidents    IncidentOptions
	// Settings follows this host's settings.
	Settings Settings
	// Backups sends this host's bundles, and keeps those of others.
	Backups Backups
	// Snapshots tells when this host saves its next scheduled snapshot, and whether it is
	// saving one now. The time is zero if the host has no schedule.
	Snapshots func() (next time.Time, saving bool)
	// Endpoint gives the state of this host's datastore endpoint.
	Endpoint func() *fitness.EndpointFacts
}

// ProbeOptions say what the agent measures.
type ProbeOptions struct {
	// Root is the directory above procfs and sysfs. Empty means "/".
	Root string
	// Datastore is where etcd's files are or would be. Nil means in Config.Dir.
	Datastore *disk.Datastore
	// Machine is where etcd runs. Nil means the agent's own.
	Machine Machine
	// Kubelet is the URL of the kubelet's health check, if the host runs K3s. It shows the stalls of a host without etcd.
	Kubelet string
	// Sampler makes the samples. Nil means one for each result of a probe.
	Sampler Sampler
}

// EtcdOptions connect the agent to this host's etcd server. Each may be empty.
type EtcdOptions struct {
	// Server is the server, if the agent controls it. Otherwise the agent refuses all orders for it.
	Server Server
	// Version is that of Suffrage's own etcd, if the server runs it.
	Version string
	// Standing reports whether this host has data of any cluster, even if the agent does not control the server.
	Standing func() (host.Standing, error)
	// LastStart describes the last start of this host's etcd. It is nil if the agent cannot stop that etcd.
	LastStart func() any
	// ConfirmsReplacement reports whether this host can confirm another one's word that a restore has replaced the cluster.
	ConfirmsReplacement func(context.Context, *identity.Roster, identity.Replacement) bool
	// Lacks lists what this host lacks to become a voter, as far as only the host itself can see that. It
	// returns nothing if the host is prepared. It has to end with the context.
	Lacks func(context.Context) []string
	// PrepareHold checks a sender's order to hold this host's writes, and gets ready for it.
	PrepareHold func(ctx context.Context, sender string, term uint64) (LocalHold, error)
	// Restarts counts the automatic restarts of the unit of Suffrage's own etcd.
	Restarts func(context.Context) (count int, active bool, err error)
}

// K3sOptions connect the agent to K3s. They are empty if the server is not K3s's.
type K3sOptions struct {
	// Version gives the version that this host's server would run.
	Version func(context.Context) (string, error)
	// Started returns when the running K3s started, or zero if none runs. It must be set if Version is.
	Started func(context.Context) (time.Time, error)
	// Settings reads the settings of the server. It may be nil. The agent reports only what is not secret.
	Settings func(context.Context) (k3sconfig.Settings, error)
	// Problems run as often as the other facts are read, one after the other.
	Problems []K3sCheck
	// DatabaseSize returns the size of etcd's database file, or 0 if there is none. It may be nil.
	DatabaseSize func() int64
	// Bundle reads what a new server gets from this one. OpenOperation reads the journal, and etcd's
	// mark of its incoming host. If they are nil, this agent carries no settings.
	Bundle        func(context.Context) (k3sconfig.Bundle, error)
	OpenOperation func(context.Context) (*membership.Operation, membership.Mark, error)
}

// MaintenanceOptions serve the planned downtimes of this host.
type MaintenanceOptions struct {
	// Reboot reboots this host for the downtime with that ID. Nil: the settings do not allow it.
	Reboot func(ctx context.Context, downtime string) error
	// Run starts the program that the downtime with that ID names. Ran tells how a program's newest run
	// went. Nil: the owner has no programs here.
	Run func(ctx context.Context, downtime string) error
	Ran func(ctx context.Context, program string) (rollout.Ran, error)
	// ShuttingDown tells whether this host is about to shut down. Nil: nobody knows.
	ShuttingDown func() bool
}

// CertificateOptions name the certificates that the agent watches and renews.
type CertificateOptions struct {
	// Paths are the certificates with which this host and its clients connect to etcd. It is empty if etcd asks for none.
	Paths []string
	// Renew renews the host's certificate if it is time. renews tells whether the host renews
	// its certificate itself at all. Nil: it does not.
	Renew func(context.Context) (renews bool, err error)
}

// NotifyOptions connect the agent to this host's notifications. Each may be nil.
type NotifyOptions struct {
	// Status returns what this host knows about notifications, for the other hosts.
	Status func() any
	// LacksURL tells whether this host has no URL for notifications. It never waits.
	LacksURL func() bool
	// Heartbeat sends one for a controller that cannot. It reports whether this host has a URL for that.
	Heartbeat func(context.Context) (hasURL bool, err error)
}

// IncidentOptions serve the record of this host's incidents.
type IncidentOptions struct {
	Policy membership.Policy
	// Limits returns the current limits at once. Nil means the defaults.
	Limits func() fitness.Limits
	// Units run K3s or etcd on this host.
	Units []incidentlog.Unit
}

// CallOptions answer the calls of other hosts. Each may be empty.
type CallOptions struct {
	// Delegate carries out a call of a host without etcd's certificates.
	Delegate func(context.Context, Call) (result any, err error)
	// Inheritance returns what this host gives to a new voter, or why that host gets nothing.
	Inheritance func(ctx context.Context, to string) (any, error)
	// Records is the directory of this host's controller. The agent serves the timeline in it.
	Records string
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
