package observe

import (
	"cmp"
	"time"

	"suffrage/fitness"
	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/incident"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// ReportVersion is the version of the JSON form. Fields are added, never renamed.
const ReportVersion = 1

// Report is the result of a run. Signals are in seconds, sizes in bytes.
type Report struct {
	Version int       `json:"version"`
	At      time.Time `json:"at"`
	// For is how long it measured.
	For       fitness.Duration `json:"for"`
	ClusterID string           `json:"cluster_id"`
	// Error is why the member list could not be read through a quorum. Then Members are those that
	// one member lists. With a K3s that has no etcd, it names the datastore.
	Error   string   `json:"error,omitempty"`
	Members []Member `json:"members"`
	// ElectionTimeout is the cluster's. ElectionTimeoutFrom is how it is known: "read", "given" or
	// "assumed".
	ElectionTimeout     fitness.Duration `json:"election_timeout"`
	ElectionTimeoutFrom string           `json:"election_timeout_from"`
	// Downgrade is the target of an open downgrade; empty if none is open, null if no member tells
	// (etcd 3.5).
	Downgrade *string            `json:"downgrade"`
	Alarms    []membership.Alarm `json:"alarms"`
	// Strays are the endpoints whose etcd answers, but is no member and has no quorum.
	Strays []string `json:"strays,omitempty"`
	// WritesFail is why etcd refuses writes even with a quorum.
	WritesFail string `json:"writes_fail,omitempty"`
	// Warnings name the databases that are nearly full.
	Warnings []string `json:"warnings,omitempty"`
	// LeaderChanges is by how much the Raft term grew meanwhile.
	LeaderChanges uint64 `json:"leader_changes"`
	// Refusals are those of a swap now.
	Refusals []membership.Refusal `json:"refusals"`
	// Troubles are what could not be reached or read.
	Troubles []etcd.Trouble `json:"troubles"`
	// Events are the elections, and the reads that hung or failed during the run, in whole sentences.
	Events []string `json:"events,omitempty"`
	// Findings name the hosts in trouble and the causes, the most important first.
	Findings []cause.Finding `json:"findings"`
	// Past is what this host's journal tells of the last two days. It is absent without --k3s.
	Past *incident.Past `json:"past,omitempty"`
	// Counted is the trouble that etcd or the kernel has counted before the run, in whole sentences.
	Counted []string `json:"counted,omitempty"`

	// Evidence is what the events and the findings follow from.
	Evidence cause.Evidence `json:"-"`

	// ungated are the refusals with all their drastic steps. More evidence can allow one.
	ungated []membership.Refusal

	k3s bool
	// hasNoEtcd is true for a K3s with another datastore.
	hasNoEtcd bool
}

// HasNoEtcd reports whether K3s on this host has another datastore. The answer then says so.
func (r Report) HasNoEtcd() bool { return r.hasNoEtcd }

// InstallPage is the page of the manual that installs Suffrage beside this cluster.
func (r Report) InstallPage() string {
	if r.k3s {
		return "docs/2-install/k3s.md"
	}
	return "docs/6-other/your-etcd.md"
}

// Member is one member.
type Member struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	// Alias stands for a name that several members have. It is the member's peer address, or else its ID.
	Alias string `json:"alias,omitempty"`
	// PeerURLs are where the other members reach it.
	PeerURLs []string `json:"peer_urls,omitempty"`
	// LocalOnly: it was not reached, and advertises only addresses such as localhost to clients.
	LocalOnly bool `json:"local_only,omitempty"`
	// Role is "voter", "learner" or "unstarted". Leader: it leads.
	Role   string `json:"role"`
	Leader bool   `json:"leader"`
	// URL is where it answered.
	URL        string `json:"url,omitempty"`
	Responding bool   `json:"responding"`
	Error      string `json:"error,omitempty"`
	Version    string `json:"version,omitempty"`
	DBSize     int64  `json:"db_size"`
	DBInUse    int64  `json:"db_in_use"`
	// Quota is 0 if the member does not tell (etcd 3.5).
	Quota int64 `json:"quota"`
	// Lag is how many entries it is behind the newest member.
	Lag *uint64 `json:"lag"`
	// List is "same" if it lists the same members as the others, "differs", or "not told". Opinion
	// is its list if it differs.
	List    string   `json:"list"`
	Opinion []string `json:"opinion,omitempty"`
	// RoundTrip is that of a small read from where observe runs.
	RoundTrip RoundTrip `json:"round_trip"`
	// Metrics is the URL of the metrics with the disk figures.
	Metrics       string `json:"metrics,omitempty"`
	WALFsync      Disk   `json:"wal_fsync"`
	BackendCommit Disk   `json:"backend_commit"`

	// here: it runs on the host that observes.
	here bool
}

// Label is the member in few words.
func (m Member) Label() string {
	return cmp.Or(m.Alias, m.Name, m.ID)
}

// RoundTrip has seconds. P99 is null below 100 samples.
type RoundTrip struct {
	P50   *fitness.Figure `json:"p50"`
	P99   *fitness.Figure `json:"p99"`
	Count int             `json:"count"`
	Lost  int             `json:"lost"`

	// times has a lost read with the time that it waited.
	times cause.Times
}

// Words of Disk.Says.
const (
	Passes    = "passes"
	Fails     = "fails"
	CannotSay = "cannot say"
	TooFew    = "too few"
	NoMetrics = "no metrics"
)

// Disk is a p99 of etcd's own histogram: Lo < p99 <= Hi.
type Disk struct {
	Lo    fitness.Figure `json:"lo"`
	Hi    fitness.Figure `json:"hi"`
	Count uint64         `json:"count"`
	Limit fitness.Figure `json:"limit"`
	// Says is "passes", "fails", "cannot say", "too few" or "no metrics".
	Says string `json:"says"`
}
