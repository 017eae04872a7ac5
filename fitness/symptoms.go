package fitness

// Symptoms are the signs of trouble that an agent has seen around its etcd. They name a cause, and count when a
// host is chosen. No verdict reads them.
type Symptoms struct {
	// Span is how far back the counts reach. The pauses and the shares cover about a minute.
	Span Duration `json:"span"`
	// Hung is for how long etcd has not answered, although the kernel has taken the request.
	Hung Duration `json:"hung,omitempty"`
	// Paused is the share of the time in which etcd stood still, 0 to 1. LongestPause is the longest time at once.
	Paused       float64  `json:"paused,omitempty"`
	LongestPause Duration `json:"longest_pause,omitempty"`
	// Leaderless is for how long etcd has had no leader.
	Leaderless Duration `json:"leaderless,omitempty"`
	// Restarts counts the starts of etcd that no order explains.
	Restarts int `json:"restarts,omitempty"`
	// Stalls are the writes of etcd that took over half a second.
	Stalls []DiskStall `json:"stalls,omitempty"`
	// Load is absent unless etcd pauses, or the host is short of something.
	Load Load `json:"load,omitzero"`
	// Losses are the links that lose the most packets.
	Losses []PacketLoss `json:"losses,omitempty"`
}

// DiskStall is a bucket of one of etcd's histograms.
type DiskStall struct {
	// Signal is "wal_fsync" or "backend_commit".
	Signal Signal `json:"signal"`
	// Count writes took longer than Over.
	Count int      `json:"count"`
	Over  Duration `json:"over"`
}

// Load is what a host's kernel has counted. Shares are from 0 to 1.
type Load struct {
	// CPU, Memory and IO are the shares of the time in which a process waited for that resource.
	CPU    float64 `json:"cpu,omitempty"`
	Memory float64 `json:"memory,omitempty"`
	IO     float64 `json:"io,omitempty"`
	// Busy is the share of the processor time that was used. It is set only if the kernel counts no pressure.
	Busy float64 `json:"busy,omitempty"`
	// Queued is the largest share of the time in which one thread of etcd waited for a processor.
	Queued float64 `json:"queued,omitempty"`
	// Steal is the share of the processor time that the hypervisor kept.
	Steal float64 `json:"steal,omitempty"`
	// Throttled is the share of the scheduler's periods in which etcd reached its limit.
	Throttled float64 `json:"throttled,omitempty"`
	// MemoryUsed is the share of the memory in use. It is absent unless nearly all is.
	MemoryUsed float64 `json:"memory_used,omitempty"`
	// SwapIns is how many pages a second came back from swap.
	SwapIns float64 `json:"swap_ins,omitempty"`
	// MajorFaults is how often a second a process had to wait for a page from the disk. It is absent unless the host thrashes.
	MajorFaults float64 `json:"major_faults,omitempty"`
	// OOMKills counts the processes that the kernel killed because the host had no memory left.
	OOMKills int `json:"oom_kills,omitempty"`
	// MemoryLimit is the limit of etcd's unit or container, in bytes. It is absent unless etcd has to wait for it.
	MemoryLimit int64 `json:"memory_limit,omitempty"`
	// LimitKills counts the processes that the kernel killed at that limit.
	LimitKills int `json:"limit_kills,omitempty"`
}

// PacketLoss is what the kernel knows about an agent's pings to one peer.
type PacketLoss struct {
	Peer string `json:"peer"`
	// Sent counts the pings that arrived, and Lost those of them that had to be sent again.
	Sent int `json:"sent"`
	Lost int `json:"lost,omitempty"`
	// LargeLost counts the connections in a row that were accepted, but did not carry their first large packets.
	LargeLost int `json:"large_lost,omitempty"`
}
