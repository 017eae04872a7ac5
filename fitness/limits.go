package fitness

import "time"

// Limits are the owner's limits and etcd's election timeout. docs/7-background/fitness.md has the reasons.
type Limits struct {
	// ElectionTimeout is that of the members. A voter's p99 round trip may take a tenth of it, a candidate's
	// a twentieth. The same holds for stalls.
	ElectionTimeout Duration `json:"election_timeout" yaml:"election_timeout"`
	// WALFsync is the p99 from which an fsync is too slow.
	WALFsync Duration `json:"wal_fsync" yaml:"wal_fsync"`
	// BackendCommit is the p99 from which a commit of the database is too slow.
	BackendCommit Duration `json:"backend_commit" yaml:"backend_commit"`
	// StorageQuota is the memory that must stay available, in bytes. etcd maps its database into
	// memory, so the default stands for the quota that etcd reports.
	StorageQuota int64 `json:"storage_quota" yaml:"storage_quota"`
	// MemoryUsedMax is the share of memory that may be in use, 0 to 1.
	MemoryUsedMax float64 `json:"memory_used_max" yaml:"memory_used_max"`
}

// DefaultLimits are what etcd recommends, for etcd's default election timeout.
func DefaultLimits() Limits {
	return Limits{
		ElectionTimeout: Duration(time.Second),
		WALFsync:        Duration(10 * time.Millisecond),
		BackendCommit:   Duration(25 * time.Millisecond),
		StorageQuota:    2 << 30,
		MemoryUsedMax:   0.90,
	}
}

// Limit is what a figure is compared with.
type Limit struct {
	// Voter is the figure past which a voter is unfit.
	Voter Figure `json:"voter"`
	// Candidate is the figure up to which a candidate is fit. Between the two a voter is marginal.
	Candidate Figure `json:"candidate"`
}

// For gives the limit of a signal on a host that may use memoryTotal bytes.
func (l Limits) For(s Signal, memoryTotal int64) Limit { return s.Spec().Limit(l, memoryTotal) }

// roundTripLimit is that of a round trip, and of a stall: etcd's heartbeats wait for both.
func roundTripLimit(l Limits, _ int64) Limit {
	// Divide whole nanoseconds: with float64, 1.1 s / 20 is above 55 ms.
	e := l.ElectionTimeout
	return Limit{Voter: Figure((e / 10).Seconds()), Candidate: Figure((e / 20).Seconds())}
}

// singleLimit returns a Limit that is the same for voters and candidates.
func singleLimit(v float64) Limit { return Limit{Voter: Figure(v), Candidate: Figure(v)} }

// ClockWarning is the offset of two clocks, in seconds, above which a report warns. A clock
// never makes a host unfit.
const ClockWarning = 0.5

// CPUPressureWarning is the CPU pressure above which a report warns. It only warns and ranks, because on a busy machine
// something waits nearly always, and most processes still run within 5 ms.
const CPUPressureWarning = 0.5

// Band is how a figure compares with its limit.
type Band string

const (
	// Unknown is the zero value: the samples are too few, too old or failed.
	Unknown Band = ""
	// Under is good enough to get a vote.
	Under Band = "under"
	// Between is good enough to keep a vote, but not to get one.
	Between Band = "between"
	// Over is past the voters' limit.
	Over Band = "over"
)

func (b Band) String() string {
	if b == Unknown {
		return "unknown"
	}
	return string(b)
}

// MarshalText writes "unknown" for the zero value.
func (b Band) MarshalText() ([]byte, error) { return []byte(b.String()), nil }

// UnmarshalText accepts the four bands only.
func (b *Band) UnmarshalText(t []byte) error {
	switch v := Band(t); v {
	case Under, Between, Over:
		*b = v
	case "unknown", Unknown:
		*b = Unknown
	default:
		return &BadValue{"band", string(t), "unknown, under, between or over"}
	}
	return nil
}

// decideBand returns the band of the p99 according to etcd's own histogram, and false if the histogram
// cannot tell. The p99 passes if Hi is at or below the limit, and fails if Lo is at or above it.
//
// The histogram cannot tell if the limit lies inside the bucket. Its buckets end at 1 ms·2^n, so none ends
// at 10 or 25 ms, and interpolating would be guessing. It also needs as many observations as a window has.
func (b Bound) decideBand(l Limit) (Band, bool) {
	switch {
	case b.N < WindowSize:
		return Unknown, false
	case b.Hi <= l.Candidate:
		return Under, true
	case b.Lo >= l.Voter:
		return Over, true
	}
	return Unknown, false
}

// decidingEdge returns the edge of the bucket that proves the band: the lower one for Over, otherwise the
// upper one.
func (b Bound) decidingEdge(band Band) Figure {
	if band == Over {
		return b.Lo
	}
	return b.Hi
}
