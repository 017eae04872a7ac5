// Package rollout is the state machine that does the same work on one host after the other: a reboot, a restart, the
// owner's program or a defragmentation. It is pure. Package membership has the guards that it asks.
package rollout

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/membership"
)

// Work is what a rollout does on each host.
type Work string

const (
	// RebootHost reboots the host.
	RebootHost Work = "reboot"
	// RestartEtcd restarts the host's etcd, if it has one. Then it restarts the agent and the controller, if
	// their settings have changed.
	RestartEtcd Work = "restart"
	// RunProgram runs a program that the host's owner has put there.
	RunProgram Work = "run"
	// Defragment shrinks the database file of the host's voter.
	Defragment Work = membership.DefragTask
)

// Unable says what a host's settings lack for the work. If they lack nothing, or nobody knows, it is "".
func (w Work) Unable(h membership.Host) string { return w.ExplainUnable(h).Plain() }

// ExplainUnable is Unable as a value.
func (w Work) ExplainUnable(h membership.Host) advice.Text {
	switch {
	case !h.Reachable:
	case w == RebootHost && h.Facts.System.NoReboot:
		return advice.Textf("agent.reboot is not true in the settings of %s: run there: %s", h.Name, AllowRebootsCommand.There())
	case w == RestartEtcd && h.Facts.Server == nil && h.Facts.ServerError == "":
		return advice.Textf("agent.unit is not set in the settings of %s: for the command that sets it, run there: %s",
			h.Name, advice.Sudo("suffrage standby check").There())
	}
	return nil
}

// AllowReboots is the command with which a host's root lets Suffrage reboot that host.
const AllowReboots = "sudo suffrage config set --local agent.reboot true"

// AllowRebootsCommand is AllowReboots as a value.
var AllowRebootsCommand = advice.Sudo("suffrage config set --local agent.reboot true")

// RestartsEtcd reports whether the rollout restarts an etcd on the host.
func (r Rollout) RestartsEtcd(in membership.Inputs, host string) bool {
	return r.Work == RestartEtcd && in.Policy.Distro().MovesVotes && in.View.VoterOn(host) != nil
}

// Unable says what a host's settings lack for this rollout, or returns "". An agent needs no permission to
// restart only itself.
func (r Rollout) Unable(in membership.Inputs, h membership.Host) string {
	if r.Work == RestartEtcd && !r.RestartsEtcd(in, h.Name) {
		return ""
	}
	return r.Work.Unable(h)
}

// hasOldSettings reports whether the host's settings have changed since its agent started.
func hasOldSettings(h membership.Host) bool {
	return h.Facts.Settings != nil && len(h.Facts.Settings.Pending) > 0
}

// State is how far a rollout is.
type State string

const (
	Running State = "running"
	Stopped State = "stopped"
	Done    State = "done"
)

// Rollout is the same work on every host, one after the other. It is stored, so it goes on when the
// controller or the terminal ends.
type Rollout struct {
	ID   string `json:"id"`
	Work Work   `json:"work"`
	// Program is the name of the program, for run.
	Program string `json:"program,omitempty"`
	// To is the version that the fleet gets, if the owner named one.
	To *membership.Upgrade `json:"to,omitempty"`
	// Only has the hosts that the owner named for a restart, sorted. It is empty for the whole fleet.
	Only []string `json:"only,omitempty"`
	// WhenRequired: hosts that need no reboot are passed over.
	WhenRequired bool `json:"when_required,omitempty"`
	// Automatic: the controller began this defragmentation by itself.
	Automatic bool `json:"automatic,omitempty"`
	// AllowPause lets a voter defragment although no other host can serve its clients.
	AllowPause bool `json:"allow_pause,omitempty"`
	// AcceptedCrashes are the unsteady voters for which the other voters do not wait, because the owner has typed a phrase.
	AcceptedCrashes []string `json:"accepted_crashes,omitempty"`
	// NoDrain leaves the pods on the hosts. DeleteEmptyDirData evicts pods although they lose data.
	NoDrain            bool   `json:"no_drain,omitempty"`
	DeleteEmptyDirData bool   `json:"delete_emptydir_data,omitempty"`
	By                 string `json:"by"`
	Reason             string `json:"reason,omitempty"`
	// For is how long one host may take, Soak how long all must be healthy before the next one.
	For  fitness.Duration `json:"for"`
	Soak fitness.Duration `json:"soak"`
	// Until is when no further host begins, for a maintenance window.
	Until time.Time `json:"until,omitzero"`
	// DuringPause is the time of the pause during which the owner began or continued it. That pause does
	// not hold it.
	DuringPause time.Time `json:"during_pause,omitzero"`
	Begun       time.Time `json:"begun"`
	Ended       time.Time `json:"ended,omitzero"`
	// Moved is when a host was last begun or done, or the rollout was continued.
	Moved time.Time `json:"moved"`
	State State     `json:"state"`
	// Why is the reason that it waits or stopped.
	Why string `json:"why,omitempty"`
	// StopBy is who asked to stop it. The host that is under way is still brought to its end.
	StopBy string `json:"stop_by,omitempty"`
	// Snapshot is the host that saved a snapshot before the first host.
	Snapshot string `json:"snapshot,omitempty"`
	Hosts    []Host `json:"hosts"`
}

// MayUpgrade reports whether the rollout can change a version. Suffrage does not know what the owner's program does.
func (r Rollout) MayUpgrade() bool { return r.To != nil || r.Work == RunProgram }

// HostState is how far a rollout is with a host.
type HostState string

const (
	HostWaits   HostState = "waiting"
	HostWorks   HostState = "working"
	HostSoaks   HostState = "soaking"
	HostDone    HostState = "done"
	HostSkipped HostState = "skipped" // there is nothing to do
	HostPassed  HostState = "passed-over"
)

// Host is one host of a rollout.
type Host struct {
	Host  string    `json:"host"`
	State HostState `json:"state"`
	// Why is the reason that it was passed over.
	Why string `json:"why,omitempty"`
	// Before names the boot, or the run of the program, from before the work. With another one the
	// work was done.
	Before string `json:"before,omitempty"`
	// BootID is the boot in which the host got the order to run a program.
	BootID string `json:"boot_id,omitempty"`
	// Begun is since when it works, or is not healthy in its soak.
	Begun time.Time `json:"begun,omitzero"`
	// Given: the host has the order.
	Given bool `json:"given,omitempty"`
	// Back is since when it is healthy again.
	Back time.Time `json:"back,omitzero"`
	// SizeBefore and SizeAfter are those of its database file around a defragmentation, in bytes.
	SizeBefore int64 `json:"size_before,omitempty"`
	SizeAfter  int64 `json:"size_after,omitempty"`
	// Failed is why etcd did not confirm the defragmentation.
	Failed string `json:"failed,omitempty"`
}

// Ran is what a host knows of the owner's program there.
type Ran struct {
	// Lacks is why it cannot run.
	Lacks string `json:"lacks,omitempty"`
	// Run names the newest run; absent if there was none since the host booted.
	Run string `json:"run,omitempty"`
	// Runs: it has not ended, as far as anybody knows.
	Runs bool `json:"runs,omitempty"`
	// Failed is how it ended, if that was no success.
	Failed string `json:"failed,omitempty"`
}

// IsProgram reports whether a program may have the name: 1 to 40 lowercase letters, digits and hyphens.
func IsProgram(name string) bool {
	odd := func(c rune) bool { return (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' }
	return name != "" && len(name) <= 40 && name[0] != '-' && !strings.ContainsFunc(name, odd)
}

// Limits of what the owner may ask for.
const (
	ShortestWork = time.Minute
	LongestWork  = 24 * time.Hour
	longestSoak  = 24 * time.Hour
)

// Validate returns an error if a required field is missing, the work or its program is invalid, or a time is
// out of range.
func (r Rollout) Validate() error {
	switch {
	case r.ID == "" || r.By == "" || r.Begun.IsZero() || len(r.Hosts) == 0:
		return errors.New("id, by, begun and hosts are needed")
	case !slices.Contains([]Work{RebootHost, RestartEtcd, RunProgram, Defragment}, r.Work):
		return fmt.Errorf("unknown work %.40q", r.Work)
	case (r.Work == RunProgram) != IsProgram(r.Program):
		return fmt.Errorf("program %.60q: the name has 1 to 40 lowercase letters, digits and hyphens, and only run has one", r.Program)
	case r.For.Std() < ShortestWork || r.For.Std() > LongestWork:
		return fmt.Errorf("a host may take %s; allowed are 1m to 24h", r.For)
	case r.Soak < 0 || r.Soak.Std() > longestSoak:
		return fmt.Errorf("soak %s; allowed are 0 to 24h", r.Soak)
	}
	return nil
}

// New returns the rollout as it begins now, with an ID and all hosts on which it has something to do.
func New(in membership.Inputs, r Rollout) Rollout {
	r.ID = "rollout-" + strings.ToLower(in.Now.UTC().Format("20060102t150405"))
	r.Begun, r.Moved, r.State = in.Now, in.Now, Running
	if in.Policy.IsPaused() {
		r.DuringPause = in.Policy.Paused.At
	}
	for _, h := range in.View.Hosts {
		if r.hasWorkOn(in, h) {
			r.Hosts = append(r.Hosts, Host{Host: h.Name, State: HostWaits})
		}
	}
	return r
}

// hasWorkOn reports whether the rollout has something to do on a host.
func (r Rollout) hasWorkOn(in membership.Inputs, h membership.Host) bool {
	if len(r.Only) > 0 && !slices.Contains(r.Only, h.Name) {
		return false
	}
	switch r.Work {
	case RestartEtcd:
		return r.RestartsEtcd(in, h.Name) || hasOldSettings(h)
	case Defragment:
		return in.View.VoterOn(h.Name) != nil
	}
	return true
}

// GoesOn reports whether the command that began the rollout can continue it: it stopped in the last day. A
// maintenance window begins a new one each time.
func (r Rollout) GoesOn(now time.Time) bool {
	return r.State == Stopped && r.Until.IsZero() && now.Sub(r.Ended) < 24*time.Hour
}

// Continues reports whether this new rollout does the same as an earlier one that can go on.
func (r Rollout) Continues(other Rollout) bool {
	to := func(u *membership.Upgrade) membership.Upgrade {
		if u == nil {
			return membership.Upgrade{}
		}
		return *u
	}
	if len(r.Only) > 0 && !slices.Equal(r.Only, other.Only) { // the earlier one would visit other hosts
		return false
	}
	sameWork := r.Work == other.Work && r.Program == other.Program &&
		r.WhenRequired == other.WhenRequired && to(r.To) == to(other.To)
	return sameWork && other.GoesOn(r.Begun) && r.Until.IsZero()
}

// Continue goes on with the hosts that are not done, as the newer rollout says. Hosts that joined take part.
func (r Rollout) Continue(newer Rollout) Rollout {
	now := newer.Begun
	r.State, r.Why, r.StopBy, r.Ended, r.Moved = Running, "", "", time.Time{}, now
	r.By, r.Reason, r.For, r.Soak, r.Until = newer.By, newer.Reason, newer.For, newer.Soak, newer.Until
	r.NoDrain, r.DeleteEmptyDirData, r.AcceptedCrashes = newer.NoDrain, newer.DeleteEmptyDirData, newer.AcceptedCrashes
	r.Automatic, r.AllowPause, r.Only, r.DuringPause = newer.Automatic, newer.AllowPause, newer.Only, newer.DuringPause
	if r.Work == Defragment { // the first one may be a day old
		r.Snapshot = newer.Snapshot
	}
	r.Hosts = slices.Clone(r.Hosts)
	for i := range r.Hosts {
		switch h := &r.Hosts[i]; h.State {
		case HostWorks, HostSoaks:
			h.Begun = now
			// After other work the host shows whether it did it. If not, it gets the order again.
			h.Given, h.BootID = h.Given && r.Work == RestartEtcd, ""
		case HostSkipped, HostPassed:
			h.State, h.Why = HostWaits, ""
		}
	}
	for _, h := range newer.Hosts {
		if lists.Find(r.Hosts, func(there Host) bool { return there.Host == h.Host }) == nil {
			r.Hosts = append(r.Hosts, h)
		}
	}
	return r
}

// String is the command: "rollout reboot", "rollout run NAME" or "db defrag".
func (r Rollout) String() string {
	if r.Work == Defragment {
		return "db defrag"
	}
	return strings.TrimSpace("rollout " + string(r.Work) + " " + r.Program)
}

// Unfinished reports whether the owner should know of it: it runs, or it stopped by itself in the last day.
func (r Rollout) Unfinished(now time.Time) bool {
	return r.State == Running || r.StopBy == "" && r.GoesOn(now)
}

// Task names the work in a host's downtime, such as "run NAME". The host's agent compares it with its order.
func (r Rollout) Task() string { return strings.TrimSpace(string(r.Work) + " " + r.Program) }

// Current is the host that is under way, or nil.
func (r Rollout) Current() *Host {
	return lists.Find(r.Hosts, func(h Host) bool { return h.State == HostWorks || h.State == HostSoaks })
}

// Left are the hosts that are not done.
func (r Rollout) Left() (hosts []string) {
	for _, h := range r.Hosts {
		if h.State != HostDone && h.State != HostSkipped {
			hosts = append(hosts, h.Host)
		}
	}
	return hosts
}

// Progress is "2 of 3 hosts done; h3 was passed over: its agent does not answer".
func (r Rollout) Progress() string {
	text := fmt.Sprintf("%d of %d hosts done", len(r.Hosts)-len(r.Left()), len(r.Hosts))
	for _, h := range r.Hosts {
		if h.State == HostPassed {
			text += fmt.Sprintf("; %s was passed over: %s", h.Host, h.Why)
		}
	}
	return text
}
