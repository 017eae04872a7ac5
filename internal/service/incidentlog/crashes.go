package incidentlog

import (
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/host/restarts"
	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/incident"
)

// sleepCause is that of an exit just after the host has slept. That is no crash.
const sleepCause = cause.Cause(incident.Sleep)

// crashLog has the times at which the unit that runs etcd exited by itself. The mutex of its Recorder guards it.
type crashLog struct {
	// isCounted is true once that unit has answered. Without it, nobody can tell a crash from a requested restart.
	isCounted bool
	// isMissed is true if the running process followed a crash from before the agent's start. Its time is not known yet.
	isMissed bool
	times    []time.Time // the newest ones, oldest first
}

// restoreCrashLog takes the crashes from stored incidents. Those have only the first and the last time, so it spreads the
// others evenly.
func restoreCrashLog(incidents []Incident) (log crashLog) {
	for _, i := range incidents {
		if i.Exits == nil || i.Cause == sleepCause {
			continue
		}
		gap := i.Exits.Last.Sub(i.Exits.First) / time.Duration(max(1, i.Exits.Count-1))
		for later := range min(i.Exits.Count, fitness.MaxCrashes) {
			log.add(i.Exits.Last.Add(-gap*time.Duration(later)), 1)
		}
	}
	return log
}

func (c *crashLog) add(at time.Time, count int) {
	c.times = append(c.times, slices.Repeat([]time.Time{at}, min(count, fitness.MaxCrashes))...)
	slices.SortFunc(c.times, time.Time.Compare)
	c.times = c.times[max(0, len(c.times)-fitness.MaxCrashes):]
}

// noteReading follows the counter of the unit that runs etcd. What ends etcd may end the agent too. But a start on request
// resets the counter, so a first reading above zero means that the running process followed a crash.
func (r *Recorder) noteReading(reading restarts.Reading) {
	started := r.o.Host.Etcd().Started

	r.mu.Lock()
	defer r.mu.Unlock()
	c := &r.crashes
	c.isMissed = reading.IsActive && reading.Total > 0 && (!c.isCounted || c.isMissed && reading.Continues && reading.New == 0)
	c.isCounted = true
	if !c.isMissed || started.IsZero() {
		return
	}

	c.isMissed = false
	isRecorded := func(i Incident) bool { return i.Exits != nil && started.Sub(i.Exits.Last).Abs() < lookBack }
	if !slices.ContainsFunc(r.history.incidents, isRecorded) {
		c.add(started, 1)
	}
}

// Crashes returns when K3s's server or etcd has exited by itself in the last two days, oldest first. It returns nil only
// if that is unknown.
func (r *Recorder) Crashes() []time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.crashes.isCounted {
		return nil
	}
	return slices.DeleteFunc(append([]time.Time{}, r.crashes.times...), func(at time.Time) bool { return !isRecent(at, incident.Period) })
}
