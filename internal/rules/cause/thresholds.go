package cause

// The thresholds that the collectors of evidence need too. An agent reports only what can lead to a finding.
const (
	// StallTime is K3s's heartbeat. One fsync of that length matters, even if the p99 is low.
	StallTime Millis = 500
	// HangTime is a pause that a busy host rarely explains.
	HangTime Millis = 2000
	// NotableShare of the time, spent in pauses or under pressure, is trouble.
	NotableShare = 0.10
	// OftenPaused is a share of the time that a host does not reach if it is only busy.
	OftenPaused = 0.30
	// FullMemory is a share of used memory that explains a crash. Without swap, the kernel may count no pressure before it.
	FullMemory = 0.95
	// MinLost is the fewest lost packets, or connections in a row, that are no chance.
	MinLost = 3
	// MinFreeSpace is the size of one file of etcd's log, in bytes. etcd exits if it cannot make the next one.
	MinFreeSpace = 64_000_000
)

// IsShortage reports whether a load can be a cause although etcd does not pause.
func IsShortage(l Load) bool {
	hasKills := l.OOMKills+l.LimitKills > 0
	return isUnderMemoryPressure(l) || hasKills || l.Steal >= NotableShare
}
