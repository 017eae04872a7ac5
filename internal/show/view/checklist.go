package view

import (
	"fmt"
	"io"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/fleet"
	"suffrage/membership"
)

// SetupStep is a part of the set-up that is still open.
type SetupStep struct {
	// Step is "marks", "placement", "backup-key" or "notifications".
	Step string `json:"step"`
	// Command does it.
	Command string `json:"command"`
}

const (
	stepMarks         = "marks"
	stepPlacement     = "placement"
	stepBackupKey     = "backup-key"
	stepNotifications = "notifications"
)

var stepTitles = map[string]string{
	stepMarks:         "allow hosts to vote",
	stepPlacement:     "choose best or limits",
	stepBackupKey:     "make a backup key",
	stepNotifications: "get notifications",
}

// Secrets says what the owner has given to a host, or to any host of a fleet.
type Secrets struct{ BackupKey, NotifyURL bool }

// OpenSteps returns what the owner has not set up yet.
func OpenSteps(p membership.Policy, hosts []membership.Host, has Secrets) (open []SetupStep) {
	var unmarked []string
	for _, h := range hosts {
		if h.Mark.Eligible == nil && !h.Mark.IsPinned() {
			unmarked = append(unmarked, h.Name)
		}
	}
	add := func(isOpen bool, step string, command advice.Command) {
		if isOpen {
			open = append(open, SetupStep{step, command.String()})
		}
	}
	// Where somebody else runs etcd, no vote moves, and that owner has other backups.
	movesVotes, known := p.Distro().MovesVotes, p.Mode != membership.UnknownMode
	add(movesVotes && known && len(unmarked) > 0, stepMarks, advice.Sudo("suffrage host eligible %s", unmarked))
	add(movesVotes && known && p.Placement == "", stepPlacement, membership.BestAdvice(p.Mode).As(advice.Root))
	add(movesVotes && !has.BackupKey, stepBackupKey, advice.Sudo("suffrage snapshot key --new"))
	add(!has.NotifyURL, stepNotifications, advice.Sudo("suffrage config set --local notify -"))
	return open
}

// SetSetup adds the open steps, from what status has read anyway. Call it after Backup is set. This host's
// own secrets count at once, although its agent takes some seconds to report them.
//
// There are no steps in a fleet that init did not make, or on a K3s agent, where the commands would fail. There are
// none either while the owner has more urgent things to read, or while a silent voter may have the secrets.
func (s *Status) SetSetup(l fleet.State, has Secrets) {
	hosts := l.Inputs.View.Hosts
	silent := func(h HostStatus) bool { return !h.Agent && h.Role != "standby" }
	serves := s.Quorum.State == membership.ServiceSafe || s.Quorum.State == membership.ServiceEdge
	if s.Backup == nil || !serves || s.etcdUnreadable() || len(s.Quorum.Silent) > 0 || slices.ContainsFunc(s.Hosts, silent) ||
		s.Decision.Operation != nil || s.OtherCluster != nil {
		return
	}
	has.BackupKey = has.BackupKey || !s.Backup.At.IsZero() // the owner has made one, and printBackups says if it is lost
	for _, h := range hosts {
		if h.Reachable {
			has.BackupKey = has.BackupKey || h.Facts.Backup != nil && h.Facts.Backup.HasKey
			has.NotifyURL = has.NotifyURL || !h.Facts.LacksNotifyURL
		}
	}
	s.Setup = OpenSteps(l.Inputs.Policy, hosts, has)
}

func hasStep(steps []SetupStep, step string) bool {
	return slices.ContainsFunc(steps, func(s SetupStep) bool { return s.Step == step })
}

// printSetup leaves out a step if the decision has shown its command, with the gain.
func (s Status) printSetup(w io.Writer) {
	printChecklist(w, "To finish the set-up:", slices.DeleteFunc(slices.Clone(s.Setup), func(step SetupStep) bool {
		return step.Step == stepPlacement && s.Decision.WithBest != nil || step.Step == stepMarks && s.Decision.NeedsMarks()
	}))
}

// PrintInitSteps writes the open steps at the end of init. The commands for marks and placement need etcd.
func PrintInitSteps(w io.Writer, steps []SetupStep, etcdRuns bool) {
	if etcdRuns {
		printChecklist(w, "To finish the set-up:", steps)
	} else {
		printChecklist(w, "When etcd has started, finish the set-up:", steps)
	}
	if hasStep(steps, stepPlacement) {
		fmt.Fprintln(w, "With limits, the default, a vote moves only when its host misses a limit.")
		fmt.Fprintln(w, "With best, it also moves when writes would get clearly faster.")
	}
	if len(steps) > 0 {
		fmt.Fprint(w, "The status lists these steps until they are done.\n\n")
	}
}

func printChecklist(w io.Writer, heading string, steps []SetupStep) {
	if len(steps) > 0 {
		fmt.Fprintf(w, "\n%s\n", heading)
	}
	for _, s := range steps {
		fmt.Fprintf(w, "  %-22s %s\n", stepTitles[s.Step]+":", s.Command)
	}
}
