package settings

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	_ "time/tzdata" // a small host may have no time zones

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/rules/distro"
	"suffrage/membership/rollout"
)

// Maintenance lets Suffrage reboot hosts by itself. It is off by default.
type Maintenance struct {
	// Window is the time of the week in which hosts may reboot: "Sun 03:00-05:00". The
	// hosts need agent.reboot. In dry-run the controller only reports what it would do.
	Window string `yaml:"window"`
	// TimeZone is that of Window, such as Europe/Berlin. Empty means UTC.
	TimeZone string `yaml:"time_zone"`
	// Reboot is when-required: only hosts that need a reboot after an update get one.
	Reboot string `yaml:"reboot"`
}

// RebootWhenRequired is the only value of maintenance.reboot.
const RebootWhenRequired = "when-required"

// Open reports whether the window is open, and until when.
func (m Maintenance) Open(now time.Time) (until time.Time, open bool) {
	w, err := rollout.ParseWindow(m.Window)
	zone := m.zone()
	if err != nil || zone == nil {
		return time.Time{}, false
	}
	return w.In(zone).Open(now)
}

// zone is nil if TimeZone names none. A host's own zone does not count, because the controller moves.
func (m Maintenance) zone() *time.Location {
	zone, err := time.LoadLocation(m.TimeZone)
	if err != nil || m.TimeZone == "Local" || m.TimeZone == "localtime" {
		return nil
	}
	return zone
}

func (m Maintenance) describe() string { return strings.TrimSpace(m.Window + " " + m.TimeZone) }

func (m Maintenance) validate(d distro.Distro) error {
	var errs []error
	if m.Window != "" && !d.MovesVotes { // no agent there saves the snapshot that comes first
		errs = append(errs, config.Problem{Key: "window", Found: strconv.Quote(m.Window), Allowed: fmt.Sprintf("nothing with flavour external; use %s",
			advice.Run("suffrage rollout reboot"))})
	}
	if _, err := rollout.ParseWindow(m.Window); m.Window != "" && err != nil {
		errs = append(errs, config.Problem{Key: "window", Found: strconv.Quote(m.Window), Allowed: `a time of the week, such as "Sun 03:00-05:00" or "Mon-Fri 22:00-02:00"`})
	}
	if m.zone() == nil || m.TimeZone != "" && m.Window == "" {
		errs = append(errs, config.Problem{Key: "time_zone", Found: strconv.Quote(m.TimeZone), Allowed: "a name such as Europe/Berlin with a window, nothing without one"})
	}
	if m.Reboot != "" && m.Reboot != RebootWhenRequired || (m.Reboot == "") != (m.Window == "") {
		errs = append(errs, config.Problem{Key: "reboot", Found: strconv.Quote(m.Reboot), Allowed: RebootWhenRequired + " with a window, nothing without one"})
	}
	return errors.Join(errs...)
}
