package retention

import "time"

// Stamp orders the backups in one place, and measures the time between them. It uses the host's uptime, which nobody can set.
type Stamp struct {
	// Elapsed grows from each backup to the next. It never grows faster than real time, and misses some time around a reboot.
	Elapsed time.Duration `json:"elapsed_ns"`
	// Uptime is how long the host had been up when the backup was saved.
	Uptime time.Duration `json:"uptime_ns"`
}

// Next returns the stamp of the backup after s. The zero Stamp comes before the first.
func (s Stamp) Next(uptime time.Duration) Stamp {
	passed := uptime - s.Uptime
	if passed < 0 { // the host has rebooted
		passed = uptime
	}
	return Stamp{Elapsed: s.Elapsed + max(1, passed), Uptime: uptime}
}
