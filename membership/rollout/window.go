package rollout

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Window is a time of the week, such as "Sun 03:00-05:00". Without days it is every day. If its end is
// before its beginning, it ends on the next day.
type Window struct {
	days     []time.Weekday
	from, to time.Duration  // on the zone's clock, since midnight
	zone     *time.Location // nil for UTC
}

// ParseWindow reads "Sat,Sun 03:00-05:00", "Mon-Fri 22:00-02:00" or "03:00-05:00", in UTC.
func ParseWindow(text string) (w Window, err error) {
	bad := fmt.Errorf(`%.60q is no time of the week: write "Sun 03:00-05:00" or "Mon-Fri 22:00-02:00"`, text)
	parts := strings.Fields(text)
	if len(parts) == 2 {
		if w.days = parseDays(parts[0]); w.days == nil {
			return w, bad
		}
		parts = parts[1:]
	}
	if len(parts) != 1 {
		return w, bad
	}
	from, to, _ := strings.Cut(parts[0], "-")
	a, err := time.Parse("15:04", from)
	if err != nil {
		return w, bad
	}
	b, err := time.Parse("15:04", to)
	if err != nil || a.Equal(b) {
		return w, bad
	}
	midnight := a.Truncate(24 * time.Hour)
	w.from, w.to = a.Sub(midnight), b.Sub(midnight)
	if w.to < w.from {
		w.to += 24 * time.Hour
	}
	return w, nil
}

// In returns the window with the same days and times in a time zone.
func (w Window) In(zone *time.Location) Window {
	w.zone = zone
	return w
}

var weekdays = []string{"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"}

// parseDays reads a list of days and ranges, such as "Wed,Fri-Mon". It returns nil if that fails.
func parseDays(text string) (days []time.Weekday) {
	number := func(name string) int {
		return slices.IndexFunc(weekdays, func(d string) bool { return strings.EqualFold(d, name) })
	}
	for part := range strings.SplitSeq(text, ",") {
		from, to, isRange := strings.Cut(part, "-")
		if !isRange {
			to = from
		}
		first, last := number(from), number(to)
		if first < 0 || last < 0 {
			return nil
		}
		for n := range (last-first+7)%7 + 1 {
			days = append(days, time.Weekday((first+n)%7))
		}
	}
	return days
}

// Open reports whether the window is open, and until when. It follows the zone's clock, so it can be an
// hour shorter or longer on the day when that clock changes.
func (w Window) Open(now time.Time) (until time.Time, open bool) {
	now = now.UTC()
	if !w.contains(now) {
		return time.Time{}, false
	}
	// time.Date cannot find the end: that time of day may come twice, or never.
	until = now.Truncate(time.Minute)
	for w.contains(until) {
		until = until.Add(time.Minute)
	}
	return until, true
}

// contains reports whether a time is within the window, by the clock of the window's time zone.
func (w Window) contains(t time.Time) bool {
	if w.zone != nil {
		t = t.In(w.zone)
	}
	day, clock := t.Weekday(), time.Duration(t.Hour())*time.Hour+time.Duration(t.Minute())*time.Minute
	if clock < w.from { // it may have begun yesterday
		day, clock = (day+6)%7, clock+24*time.Hour
	}
	return clock < w.to && (len(w.days) == 0 || slices.Contains(w.days, day))
}
