// Package restarts follows how often systemd, or the supervisor of a container, has started a unit again, and how long a
// start takes.
package restarts

import "context"

// Source counts the automatic restarts of a unit. The count may begin again at any time. A unit is active unless it is stopped.
type Source func(context.Context) (count int, active bool, err error)

// Reading is what has happened to a unit.
type Reading struct {
	// Total is the unit's own count, which may go back months. New is its part since the previous reading.
	Total, New int
	// IsActive is false for a unit that is stopped.
	IsActive bool
	// Continues is false if earlier restarts do not count any more: somebody has stopped the unit or started it anew, or
	// there is no previous reading.
	Continues bool
}

// Counter tells new restarts from old ones. The zero value has no previous reading. It is for one goroutine.
type Counter struct {
	total   int
	isKnown bool
}

// Read asks the source. After an error, the next reading is a first one.
func (c *Counter) Read(ctx context.Context, source Source) (Reading, error) {
	total, active, err := source(ctx)
	before := *c
	c.total, c.isKnown = total, err == nil

	switch {
	case err != nil:
		return Reading{}, err
	case !before.isKnown || !active:
		return Reading{Total: total, IsActive: active}, nil
	case total < before.total:
		return Reading{Total: total, New: total, IsActive: true}, nil
	}
	return Reading{Total: total, New: total - before.total, IsActive: true, Continues: true}, nil
}
