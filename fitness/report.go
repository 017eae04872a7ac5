package fitness

import (
	"strings"
	"time"
)

// ReportVersion is the version of the Report that this build writes and reads.
const ReportVersion = 1

// Report is what one agent sends to the controller: facts and samples, but no judgement. Its times are by
// the clock of the agent's host. The controller corrects them by the difference between Now and its own
// clock, so the clocks of the hosts need not agree.
type Report struct {
	Version int `json:"version"`
	// Host is the name that the agent gives itself. The key of the connection proves it.
	Host string `json:"host"`
	// Instance is new each time the agent starts. When it changes, sequence numbers begin
	// again.
	Instance string `json:"instance"`
	// Software is the version of suffrage that the agent runs.
	Software string `json:"software"`
	// Now is the agent's clock when the report was made, microseconds since 1970.
	Now int64 `json:"now"`
	// Period is the time between two samples of a signal.
	Period Duration `json:"period"`
	Facts  Facts    `json:"facts"`
	// Series holds the samples whose sequence number is above the requested one.
	Series []Series `json:"series"`
	// Absences are those that the agent has recorded, at most MaxAbsences.
	Absences []Absence `json:"absences,omitempty"`
	// Crashes are the newest times at which the host's K3s server or its etcd exited by itself, at most MaxCrashes. They are
	// absent if the agent cannot tell a crash from a restart that somebody asked for.
	Crashes []int64 `json:"crashes,omitzero"`
	// Last is the highest sequence number so far.
	Last uint64 `json:"last"`
}

// Facts are what an agent found out about its host. Their times are microseconds since 1970.
type Facts struct {
	// Zone is the failure domain.
	Zone string `json:"zone,omitempty"`
	// Defrag: the host's Suffrage knows rollouts that defragment etcd.
	Defrag bool `json:"defrag,omitempty"`
	// Link is the network device that leads to the other hosts.
	Link Link `json:"link"`
	// Paths are how an overlay network reaches each peer.
	Paths []Path `json:"paths,omitempty"`
	// OverlayNote is why there are no paths.
	OverlayNote string `json:"overlay_note,omitempty"`
	// OverlayExpires is when the host's key for the overlay network expires; absent if it never
	// does.
	OverlayExpires int64 `json:"overlay_expires,omitempty"`
	// CertificateExpires is when the host's certificate for etcd expires, or the one for the
	// clients of its endpoint if that is earlier.
	CertificateExpires int64 `json:"certificate_expires,omitempty"`
	// Renewal tells that the host renews its certificate itself. It is absent if a person does
	// that.
	Renewal *Renewal `json:"renewal,omitempty"`
	// MemoryTotal is the memory that the host may use, in bytes: that of the machine, or the
	// limit of the control group if that is lower.
	MemoryTotal int64 `json:"memory_total"`
	// DiskFree is the free space of the datastore's filesystem, in bytes.
	DiskFree int64 `json:"disk_free"`
	// Disk is the filesystem where the datastore is or would be, such as "ext4 on /dev/vda".
	Disk string `json:"disk,omitempty"`
	// DiskInMemory: a power cut would erase the datastore.
	DiskInMemory bool `json:"disk_in_memory,omitempty"`
	// DiskProblem is what the owner should know about that filesystem, with the next step. For example, it is
	// in memory, or the probes measure another one.
	DiskProblem string `json:"disk_problem,omitempty"`
	// System is the machine and its kernel.
	System System `json:"system,omitzero"`
	// Started is when the agent started.
	Started int64 `json:"started,omitempty"`
	// Member is the host's etcd.
	Member *MemberFacts  `json:"member,omitempty"`
	Probes []ProbeStatus `json:"probes"`
	// QuorumReads are absent until the agent has timed its etcd for a whole window.
	QuorumReads *QuorumReads `json:"quorum_reads,omitempty"`
	// InQuorum is true if the newest of those reads has succeeded. Then the host's etcd works with the leader.
	InQuorum bool `json:"in_quorum,omitempty"`
	// Symptoms are absent if the agent sees no trouble.
	Symptoms *Symptoms `json:"symptoms,omitempty"`
	// CertificateErrors are those between the host's etcd and other members. Only Suffrage's own etcd reports them.
	CertificateErrors []CertificateError `json:"certificate_errors,omitempty"`
	// Server is the state of the etcd that the agent controls.
	Server *ServerFacts `json:"server,omitempty"`
	// ServerError is why that state is unknown.
	ServerError string `json:"server_error,omitempty"`
	// Prepared is whether the host could get a vote, as far as its agent sees.
	Prepared *Preparation `json:"prepared,omitempty"`
	// Etcd is the version of Suffrage's own etcd that a start would run. It is absent with any other etcd.
	Etcd string `json:"etcd,omitempty"`
	// K3s is the version that a start would run, such as v1.34.2+k3s1.
	K3s string `json:"k3s,omitempty"`
	// K3sStarted is when the K3s started that runs, as a server or as an agent; absent if none runs.
	K3sStarted int64 `json:"k3s_started,omitempty"`
	// K3sSettings are the cluster-wide settings that its server would start with. Each has a hash of
	// its value, or "set" if the value may be secret. They are absent if they are unknown.
	K3sSettings map[string]string `json:"k3s_settings,omitzero"`
	// K3sJoinsAt is the host and the port of a --server on its server's command line, which Suffrage cannot override.
	K3sJoinsAt string `json:"k3s_joins_at,omitempty"`
	// K3sCarry is what its server would pass on to a new server. It is absent if the agent cannot carry settings.
	K3sCarry *K3sCarry `json:"k3s_carry,omitempty"`
	// K3sDatabase is the size and the quota of the embedded etcd's database, also while the server does not run. It is
	// absent on a host without etcd's data.
	K3sDatabase *K3sDatabase `json:"k3s_database,omitempty"`
	// K3sProblems are what the owner has to repair in the host's K3s.
	K3sProblems []K3sProblem `json:"k3s_problems,omitempty"`
	// ScheduledSnapshot is the next one of the host's schedule.
	ScheduledSnapshot *ScheduledSnapshot `json:"scheduled_snapshot,omitempty"`
	// SnapshotRoom is how many bytes snapshots may still take before their disk comes near the kubelet's eviction
	// limit.
	SnapshotRoom *int64 `json:"snapshot_room,omitempty"`
	// Backup is absent if the host has no key for bundles, and its scheduled snapshots have no problem.
	Backup *BackupFacts `json:"backup,omitempty"`
	// LacksNotifyURL: the host has no URL for notifications.
	LacksNotifyURL bool `json:"lacks_notify_url,omitempty"`
	// Endpoint is the state of the host's datastore endpoint.
	Endpoint *EndpointFacts `json:"endpoint,omitempty"`
	// ShuttingDown: the host is about to shut down, reboot or sleep.
	ShuttingDown bool `json:"shutting_down,omitempty"`
	// Settings say which shared settings the host has.
	Settings *SettingsFacts `json:"settings,omitempty"`
}

// BackupFacts describe the scheduled backups of one host.
type BackupFacts struct {
	// HasKey: the host has a public key to encrypt bundles for.
	HasKey bool `json:"has_key"`
	// Keys is a digest of all its public keys.
	Keys string `json:"keys,omitempty"`
	// Sent is when it saved the newest snapshot that has a good copy elsewhere. Places are where.
	Sent   int64    `json:"sent,omitempty"`
	Places []string `json:"places,omitempty"`
	// Proven is when etcd last started from its snapshot, and the copy was checked. A suspect backup is never proven.
	Proven int64 `json:"proven,omitempty"`
	// Failed is why its newest snapshot, copy or proof failed.
	Failed string `json:"failed,omitempty"`
	// Doubt is set if Failed says that its newest backup is suspect: data-differ, no-token or no-quorum.
	Doubt string `json:"doubt,omitempty"`
	// ShortOfSpace are the hosts on which it has deleted older snapshots or copies to make room for the newest.
	ShortOfSpace []string `json:"short_of_space,omitempty"`
}

// BackupOverdue is the age from which the fleet's newest backup is a problem. The schedule runs at least daily.
const BackupOverdue = 2 * 24 * time.Hour

// SettingsFacts describe the settings with which a host's services would start now. Keys and values are
// written as for `suffrage config set`.
type SettingsFacts struct {
	// Fleet are the shared settings that the host has accepted.
	Fleet map[string]string `json:"fleet,omitempty"`
	// Own are the shared settings that its own file sets. They win.
	Own map[string]string `json:"own,omitempty"`
	// Granted are the powers that its own file grants, such as reboots.
	Granted map[string]string `json:"granted,omitempty"`
	// Pending are the changed keys that apply only when the owner restarts its agent or its etcd.
	Pending []string `json:"pending,omitempty"`
	// Problems are settings that it cannot use, with the reason.
	Problems []string `json:"problems,omitempty"`
}

// K3sCarry describes the cluster-wide settings and manifests of a K3s server, without their values.
type K3sCarry struct {
	// Digests has a digest for each key. If the value may be secret, only servers can compute the digest, and
	// other hosts report "set". A key that cannot travel has "not-carried".
	Digests map[string]string `json:"digests,omitempty"`
	// Fixed are the keys that Suffrage cannot override on this host.
	Fixed []string `json:"fixed,omitempty"`
	// Own are the keys that this host sets for itself only, such as node-taint=CriticalAddonsOnly. They do not travel.
	Own []string `json:"own,omitempty"`
	// Unknown are the flags that Suffrage does not know, such as those of a newer K3s. They do not travel.
	Unknown []string `json:"unknown,omitempty"`
	// Carried are the keys whose values this host got from the other servers with its vote.
	Carried []string `json:"carried,omitempty"`
}

// K3sProblem is a problem of the K3s that runs on a host, or of its next start.
type K3sProblem struct {
	// Code is "k3s-crashing", "k3s-missing", "k3s-unprepared", "k3s-off", "k3s-reset", "disk-missing",
	// "data-moved", "marker-missing", "unit-condition", "unit-differs", "token-wrong", "token-ignored", "server-ignored",
	// "server-gone", "carried-missing", "variables-ignored" or "restart-pending". Later versions may add codes.
	Code string `json:"code"`
	// FailsStart: K3s fails to start, or would at its next start.
	FailsStart bool `json:"fails_start,omitempty"`
	// Text says what is wrong, and names the host. Next is what to do.
	Text string `json:"text"`
	Next string `json:"next"`
}

// K3sDatabase is the database of K3s's embedded etcd, as its files show it.
type K3sDatabase struct {
	// Size is the size of the file, in bytes. etcd extends the file ahead of time, by up to 16 MiB.
	Size int64 `json:"size"`
	// Quota is the quota that K3s would start with, in bytes. It is absent for etcd's default, and negative for no limit.
	Quota int64 `json:"quota,omitempty"`
}

// System is a host's operating system and machine.
type System struct {
	// OS is such as "debian 12.5", Kernel the release of the kernel.
	OS     string `json:"os,omitempty"`
	Kernel string `json:"kernel,omitempty"`
	// Guest is the kind of virtual machine or container, such as "kvm" or "lxc".
	Guest string `json:"guest,omitempty"`
	// Booted is when the machine started.
	Booted int64 `json:"booted,omitempty"`
	// BootID is the kernel's, another one after each boot.
	BootID string `json:"boot_id,omitempty"`
	// Steal is the share of processor time that the hypervisor kept from this machine, 0 to 1.
	Steal float64 `json:"steal,omitempty"`
	// NeedsReboot is why the host needs a reboot, such as the packages that were updated; absent if
	// it needs none.
	NeedsReboot string `json:"needs_reboot,omitempty"`
	// RebootsBy is the program that reboots the host without asking; absent if none does.
	RebootsBy string `json:"reboots_by,omitempty"`
	// NoReboot: the host's settings do not let its agent reboot it.
	NoReboot bool `json:"no_reboot,omitempty"`
}

// Preparation is what a host found when it checked its own units, certificates and ports.
type Preparation struct {
	Ready bool `json:"ready"`
	// Lacks is what is missing.
	Lacks []string `json:"lacks,omitempty"`
}

// EndpointFacts are about a host's datastore endpoint.
type EndpointFacts struct {
	// Reads and Writes are the IDs of the members to which reads and writes go; absent if no
	// voter is reachable.
	Reads  string `json:"reads,omitempty"`
	Writes string `json:"writes,omitempty"`
	// On are the IDs of all members with open requests.
	On []string `json:"on,omitempty"`
	// Clients is the number of connections from clients.
	Clients int `json:"clients"`
	// Error is why it does not listen, or reaches no voter.
	Error string `json:"error,omitempty"`
	// Handshake is why the TLS handshakes of a client fail; absent if none has failed lately.
	Handshake string `json:"handshake,omitempty"`
	// FormerCA: a client trusts only a CA that was replaced. It can connect until the host's last
	// certificate of that CA expires.
	FormerCA bool `json:"former_ca,omitempty"`
}

// Renewal is how the renewal of a host's certificate goes.
type Renewal struct {
	// Failed is why the last attempt failed, with what to do; absent if none did.
	Failed string `json:"failed,omitempty"`
	// UnknownCA is true if other hosts have a newer host list, and this host does not know the CA that signed it.
	UnknownCA bool `json:"unknown_ca,omitempty"`
}

// ScheduledSnapshot is the next snapshot of a host's schedule.
type ScheduledSnapshot struct {
	// Next is when it begins, or when it began if it is running. After a failure it is the next
	// attempt.
	Next int64 `json:"next"`
	// Running: it is being saved.
	Running bool `json:"running,omitempty"`
}

// LinkClass is the kind of device that carries the mesh route. It only ranks.
type LinkClass string

const (
	Wired       LinkClass = "wired"
	Wifi        LinkClass = "wifi"
	Cellular    LinkClass = "cellular"
	Virtual     LinkClass = "virtual"
	UnknownLink LinkClass = "unknown"
)

// Link is the network device that leads to the other hosts. It only ranks.
type Link struct {
	Class  LinkClass `json:"class"`
	Device string    `json:"device,omitempty"`
	// Since is when this class was first seen.
	Since int64  `json:"since,omitempty"`
	Note  string `json:"note,omitempty"`
}

// Path is how an overlay network reaches one peer.
type Path struct {
	Peer string `json:"peer"`
	// Kind is "direct" or "relayed".
	Kind string `json:"kind"`
	// Via is the peer's own address, or the relay's name.
	Via string `json:"via,omitempty"`
	// Since is when the agent first saw this kind.
	Since int64 `json:"since,omitempty"`
	// Before is the previous kind.
	Before string `json:"before,omitempty"`
}

// PeerRelay begins the Via of a path through a peer relay. The relay's address follows.
const PeerRelay = "peer relay "

// String shows the path without the peer and the time: "relayed through lab1, direct before".
func (p Path) String() string {
	text, how := p.Kind, " at "
	switch {
	case p.Kind == "relayed":
		how = " through "
	case strings.HasPrefix(p.Via, PeerRelay):
		how = " by "
	}
	if p.Via != "" {
		text += how + p.Via
	}
	if p.Before != "" {
		text += ", " + p.Before + " before"
	}
	return text
}

// MemberFacts are what an agent knows of the etcd on its host.
type MemberFacts struct {
	// Started is when its process began.
	Started int64 `json:"started"`
	// ElectionTimeout is the one that it runs with.
	ElectionTimeout Duration `json:"election_timeout,omitempty"`
	// Heartbeat is the one that it runs with. Only Suffrage's own etcd reports it.
	Heartbeat Duration `json:"heartbeat,omitempty"`
	// Note is why some of this is missing.
	Note string `json:"note,omitempty"`
}

// ProbeStatus is how a probe's last run ended.
type ProbeStatus struct {
	Name string `json:"name"`
	OK   bool   `json:"ok"`
	// Error is why it failed.
	Error string `json:"error,omitempty"`
	// Seconds is how long the run took.
	Seconds float64 `json:"seconds"`
}

// CertificateError is a failure of TLS between a host's etcd and another member.
type CertificateError struct {
	// Peer is the ID of the other member.
	Peer string `json:"peer"`
	// ByPeer: the other member rejects this host's certificate. Otherwise this host's etcd rejects the other's.
	ByPeer bool `json:"by_peer,omitempty"`
}

// MaxCertificateErrors is the largest number of CertificateErrors in one report.
const MaxCertificateErrors = 32
