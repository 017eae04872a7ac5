package fitness

import "math"

// Signal names what is measured. The names are also labels of metrics and keys of recorded
// inputs, so they never change.
type Signal string

const (
	// RTT is the round trip of a ping frame between two agents, in seconds.
	RTT Signal = "rtt"
	// WALFsync is the time of a WAL-like append and fdatasync, in seconds.
	WALFsync Signal = "wal_fsync"
	// BackendCommit is the time of a small bbolt commit, in seconds.
	BackendCommit Signal = "backend_commit"
	// Memory is the memory that is available on the host, in bytes.
	Memory Signal = "memory"
	// Stability counts restarts of the member and reboots since the previous sample.
	Stability Signal = "stability"
	// Stall is how long a request waits for the process of K3s or etcd to run, in seconds. The request touches no disk.
	Stall Signal = "stall"
	// Clock is the offset of the peer's clock, in seconds. It never makes a host unfit.
	Clock Signal = "clock"
	// CPUPressure is the share of time in which something on the host waits for a processor, 0
	// to 1. It never makes a host unfit.
	CPUPressure Signal = "cpu_pressure"
)

// HostSignals are the signals of a single host that can make it unfit, in the order in which
// reports show them. Every agent measures them, so a host without one of them is unknown. Exception: a host
// without Stall is judged by the others, because older agents lack it.
var HostSignals = [...]Signal{WALFsync, BackendCommit, Memory, Stability, Stall}

// Spec is everything that Suffrage knows about a signal, except how to measure it. The command
// line, the web UI, the metrics and the dashboards take their texts from here.
type Spec struct {
	Signal Signal
	// Name is what people call it. Column is a short heading for narrow tables.
	Name, Column string
	// Unit is the unit of the figures: "s", "B", "1" (a count) or "ratio" (0 to 1).
	Unit string
	// Pair: the signal belongs to an ordered pair of hosts, not to one host.
	Pair bool
	// Disk: etcd has a histogram of it too, and a figure of exactly the limit fails.
	Disk bool
	// Signed: a sample may be negative. Its distance from zero counts.
	Signed bool
	// Judged is the figure of a window that is compared with the limit.
	Judged Judged
	// Limit gives the limit on a host that may use memoryTotal bytes.
	Limit func(l Limits, memoryTotal int64) Limit

	// Gates: the signal can make a host unfit. Only RTT and HostSignals gate, and each needs rules in package membership.
	Gates bool
	// Ranks: a host past this limit comes last as a candidate and as a leader, and gets no vote for mere speed. If all
	// voters are past it too, it decides only among equal hosts.
	Ranks bool
	// Reason says why a host is unfit. It follows the signal's name and is a format for the
	// figure and the limit. If it is empty, it is " p99 %s, limit %s".
	Reason string
	// Warning is what the owner reads while the figure is past the limit. It is a format for
	// the host (or both hosts of a pair) and the figure. If it is empty, there is no warning.
	Warning string

	// Metric is the name of the agent's metric after "suffrage_agent_". Help says what it is
	// and what to do about it, on the metrics page and on the dashboards.
	Metric, Help string
	// LimitMetric is the name of the controller's gauge for the limit, after "suffrage_". Only signals of one host have it.
	LimitMetric string
}

// Judged names the figure of a window that is compared with the limit.
type Judged string

const (
	P99     Judged = "p99"
	Median  Judged = "median"
	Lowest  Judged = "lowest" // less is worse
	Highest Judged = "highest"
)

// signals has a row for each signal, in the order in which people see them.
var signals = []Spec{
	{
		Signal: RTT, Name: "Round trip", Column: "WORST RTT", Unit: "s", Pair: true, Judged: P99,
		Limit:  roundTripLimit,
		Gates:  true,
		Metric: "rtt_p99_seconds",
		Help:   "p99 round trip to a peer; +Inf if two or more of 100 pings were lost. Above a tenth of the election timeout, check the link and the path.",
	},
	{
		Signal: WALFsync, Name: "WAL fsync", Column: "FSYNC", Unit: "s", Disk: true, Judged: P99,
		Limit:  func(l Limits, _ int64) Limit { return singleLimit(l.WALFsync.Seconds()) },
		Gates:  true,
		Metric: "wal_fsync_p99_seconds", LimitMetric: "wal_fsync_limit_seconds",
		Help: "p99 fsync on the datastore's filesystem. From 0.01, find out what else writes there.",
	},
	{
		Signal: BackendCommit, Name: "Backend commit", Column: "COMMIT", Unit: "s", Disk: true, Judged: P99,
		Limit:  func(l Limits, _ int64) Limit { return singleLimit(l.BackendCommit.Seconds()) },
		Gates:  true,
		Metric: "backend_commit_p99_seconds", LimitMetric: "backend_commit_limit_seconds",
		Help: "p99 of small bbolt commits on the datastore's filesystem. From 0.025, find out what else writes there.",
	},
	{
		Signal: Memory, Name: "Memory", Column: "MEMORY", Unit: "B", Judged: Lowest,
		Limit: func(l Limits, total int64) Limit {
			return singleLimit(max(float64(l.StorageQuota), (1-l.MemoryUsedMax)*float64(total)))
		},
		Gates: true, Reason: " %s available, needs %s",
		Metric: "memory_available_min_bytes", LimitMetric: "memory_available_limit_bytes",
		Help: "Lowest available memory. Below etcd's quota, find out what uses it. A voter stays fit while it has safe memory.",
	},
	{
		Signal: Stability, Name: "Restarts", Column: "RESTARTS", Unit: "1", Judged: Highest,
		Limit:  func(Limits, int64) Limit { return singleLimit(0) },
		Gates:  true,
		Metric: "stability_events_max", LimitMetric: "stability_events_limit",
		Help: "Most restarts and reboots in one sample. Above 0, find out what ended etcd or the host.",
	},
	{
		Signal: Stall, Name: "Stall", Column: "STALL", Unit: "s", Judged: P99,
		Limit: roundTripLimit,
		Gates: true, Ranks: true,
		Metric: "stall_p99_seconds", LimitMetric: "stall_limit_seconds",
		Help: "p99 wait for K3s or etcd to run; 0 below 0.01. Above a tenth of the election timeout, give the host or K3s more CPU.",
	},
	{
		Signal: Clock, Name: "Clock offset", Column: "CLOCK", Unit: "s", Pair: true, Signed: true, Judged: Median,
		Limit:   func(Limits, int64) Limit { return singleLimit(ClockWarning) },
		Warning: "the clocks of %s differ by %s",
		Metric:  "clock_offset_p50_seconds",
		Help:    "Median offset of a peer's clock, positive if it is ahead. Beyond 0.5 check the time synchronisation on both.",
	},
	{
		Signal: CPUPressure, Name: "CPU pressure", Column: "CPU", Unit: "ratio", Judged: Median,
		Limit: func(Limits, int64) Limit { return singleLimit(CPUPressureWarning) },
		Ranks: true, Warning: "%s has too little processor time: something waits for a processor %s of the time (systemd-cgtop there shows what runs)",
		Metric: "cpu_pressure_p50_ratio", LimitMetric: "cpu_pressure_limit_ratio",
		Help: "Median share of time in which something waited for a processor. Above 0.5 find out what else runs there.",
	},
}

// Signals are all signals, in the order in which people see them. Do not change them.
func Signals() []Spec { return signals }

// unknownSignal stands for any signal of a newer version. It decides nothing.
var unknownSignal = Spec{Unit: "s", Judged: P99, Limit: func(Limits, int64) Limit { return Limit{} }}

// Spec is what this version knows of the signal.
func (s Signal) Spec() *Spec {
	for i := range signals {
		if signals[i].Signal == s {
			return &signals[i]
		}
	}
	return &unknownSignal
}

// Known reports whether this version knows the signal.
func (s Signal) Known() bool { return s.Spec() != &unknownSignal }

// Gates reports whether the signal can make a host unfit. A signal that this version does not
// know cannot.
func (s Signal) Gates() bool { return s.Spec().Gates }

// OfPair reports whether the signal belongs to an ordered pair of hosts.
func (s Signal) OfPair() bool { return s.Spec().Pair }

// Unit is the unit of the signal's figures, as in Spec.
func (s Signal) Unit() string { return s.Spec().Unit }

// Slows reports whether the signal tells how fast a voter answers: its round trips, its
// disk and its stalls.
func (s *Spec) Slows() bool { return s.Gates && s.measuresDuration() }

// measuresDuration reports whether a sample of the signal is how long its measurement took, as with a ping
// or an fsync.
func (s *Spec) measuresDuration() bool { return s.Unit == "s" && !s.Signed }

// allowedOutliers returns how many samples of a window may be worse than its figure: one for a p99.
func (s *Spec) allowedOutliers() int {
	switch s.Judged {
	case P99:
		return 1
	case Median:
		return WindowSize / 2
	}
	return 0
}

// Figure is the number of a full window that the signal is judged by.
func (s *Spec) Figure(w *Window) Figure {
	if s.Judged == Lowest {
		return w.Min()
	}
	return w.nthSmallest(WindowSize - s.allowedOutliers())
}

// bandOf compares a figure or a single sample with the limit. A worse value never gets a better band. Only
// this function decides about a value that equals the limit: a round trip and memory pass, and a disk
// fails.
func (s *Spec) bandOf(f Figure, l Limit) Band {
	switch {
	case s.Judged == Lowest:
		if f < l.Voter {
			return Over
		}
	case f > l.Voter, s.Disk && f == l.Voter:
		return Over
	case f > l.Candidate:
		return Between
	}
	return Under
}

// Past reports whether a figure or a sample is past a limit.
func (s *Spec) Past(f, limit Figure) bool {
	if s.Signed {
		f = Figure(math.Abs(float64(f)))
	}
	return s.bandOf(f, Limit{Voter: limit, Candidate: limit}) == Over
}
