package standby

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"suffrage/internal/base/advice"
)

// State is how a Check ended.
type State string

const (
	OK      State = "ok"
	Missing State = "missing" // it is not there
	Wrong   State = "wrong"   // it is there, and not as it has to be
	Unknown State = "unknown" // it could not be looked at

	Warning State = "warning" // it does not keep the host from a vote, but the owner should know
	Skipped State = "skipped" // it does not apply to this host
)

// Check is one thing that a standby needs. Names are stable.
type Check struct {
	Name string `json:"name"`
	// Subject is which of several: a unit, a port.
	Subject string `json:"subject,omitempty"`
	State   State  `json:"state"`
	// Found is what is so, and Help what would help where that is not enough.
	Found string `json:"found"`
	Help  string `json:"help,omitempty"`
}

func (c Check) String() string {
	what := c.Name
	if c.Subject != "" {
		what += " " + c.Subject
	}
	return what + " is " + string(c.State) + ": " + c.Found
}

// IsNote reports whether a check only informs. It neither passes nor fails.
func (c Check) IsNote() bool { return c.State == Warning || c.State == Skipped }

// Ready reports whether there are checks, and each has passed or is only a note.
func Ready(checks []Check) bool {
	for _, c := range checks {
		if c.State != OK && !c.IsNote() {
			return false
		}
	}
	return len(checks) > 0
}

func ok(name, found string) Check            { return Check{Name: name, State: OK, Found: found} }
func missing(name, found, help string) Check { return Check{name, "", Missing, found, help} }
func wrong(name, found, help string) Check   { return Check{name, "", Wrong, found, help} }
func warning(name, found, help string) Check { return Check{name, "", Warning, found, help} }
func skipped(name, why string) Check         { return Check{name, "", Skipped, "not checked: " + why, ""} }

// unknown returns the result of a check that an error prevented.
func unknown(name string, err error) Check {
	c := Check{Name: name, State: Unknown, Found: "not checked: " + err.Error()}
	if errors.Is(err, fs.ErrPermission) {
		c.Help = fmt.Sprintf("ask as root: %s", advice.Sudo("suffrage standby check"))
	}
	return c
}

// withSubject returns the check with the unit, port or path that it is about.
func (c Check) withSubject(subject string) Check {
	c.Subject = subject
	return c
}

// errSettings is the reason for a check that needs valid settings and a host list.
var errSettings = errors.New("the settings, the key or the host list are wrong")

// unknownIfUnlisted returns an unknown check, and true if the caller has to report it because the host list has
// no address for this host.
func (h Host) unknownIfUnlisted(name string) (Check, bool) {
	return unknown(name, errSettings), !h.Entry.Address.IsValid()
}

// prepareCommand is the advice for all that Prepare repairs.
var prepareCommand = advice.Sudo("suffrage standby prepare")

// Check checks everything that a standby needs, and changes nothing.
func (h Host) Check(ctx context.Context) []Check {
	out := []Check{h.checkSettings()}
	if h.K3s == nil {
		out = append(out, h.checkProgram(), h.checkServiceUser())
	} else {
		out = append(out, h.checkNotUninstalled(ctx)...)
		out = append(append(out, h.checkK3sVersion(ctx)), h.checkK3sSettings(ctx)...)
		out = append(out, h.checkTwin(ctx)...)
		out = append(out, h.checkUninstallGuard(ctx)...)
	}
	if !h.InContainer() {
		out = append(out, h.checkUserNamespaces())
	}
	out = append(out, h.checkDirectories()...)
	out = append(out, h.checkUnits(ctx)...)
	if h.External {
		return append(out, h.checkClock(ctx))
	}
	out = append(out, h.checkOrderPermission(ctx)...)
	out = append(out, h.checkFence(), h.checkCertificates(), h.checkDatastore(ctx), h.checkSourceAddress())
	out = append(out, h.checkPorts(ctx)...)
	return append(out, h.checkClock(ctx), h.checkDisk(ctx))
}

// Lacks returns the reasons against a vote that only this host can see, for its agent's report. It takes
// milliseconds. The controller compares clocks, disks and versions.
func (h Host) Lacks(ctx context.Context) []string {
	var checks []Check
	if h.External {
		return nil
	}
	if h.usesSystemd() {
		checks = append(checks, h.checkNotUninstalled(ctx)...)
		checks = append(checks, h.checkFencedUnits(ctx)...)
		if h.K3s != nil {
			checks = append(append(checks, h.checkFence()), h.checkK3sSettings(ctx)...)
		} else {
			checks = append(checks, h.checkUserNamespaces())
		}
	}
	checks = append(checks, h.checkCertificates(), h.checkSourceAddress())
	if h.K3s == nil || h.usesSystemd() { // which ports are K3s's, its unit says
		checks = append(checks, h.checkPorts(ctx)...)
	}
	var out []string
	for _, c := range checks {
		if c.State != OK {
			out = append(out, c.String())
		}
	}
	return out
}
