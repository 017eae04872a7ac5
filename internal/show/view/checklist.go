package view

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/fleet"
	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
)

// SetupStep is a part of the set-up that is still open.
type SetupStep struct {
	// Step is "marks", "placement", "backup-key", "notifications" or "machines".
	Step string `json:"step"`
	// Command does it.
	Command string `json:"command"`
	// Hosts are those that need the command: the voters that lack the backup key or a URL, or the virtual machines and
	// containers that lack a zone. They are absent if the owner has set the key or the URL on no host yet.
	Hosts []string `json:"hosts,omitempty"`
	// Alternative does the step "machines" for the whole fleet, if no two hosts share a machine.
	Alternative string `json:"alternative,omitempty"`
}

const (
	stepMarks         = "marks"
	stepPlacement     = "placement"
	stepBackupKey     = "backup-key"
	stepNotifications = "notifications"
	stepMachines      = "machines"
)

var stepTitles = map[string]string{
	stepMarks:         "allow hosts to vote",
	stepPlacement:     "choose best or limits",
	stepBackupKey:     "create a backup key",
	stepNotifications: "get notifications",
	stepMachines:      "keep the votes apart",
}

var (
	addBackupKey = advice.Sudo("suffrage snapshot key --add age1…")
	setNotifyURL = advice.Sudo("suffrage config set --local notify -")
)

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
			open = append(open, SetupStep{Step: step, Command: command.String()})
		}
	}
	// Where somebody else runs etcd, no vote moves, and that owner has other backups.
	movesVotes, known := p.Distro().MovesVotes, p.Mode != membership.UnknownMode
	add(movesVotes && known && len(unmarked) > 0, stepMarks, advice.Sudo("suffrage host eligible %s", unmarked))
	add(movesVotes && known && p.Placement == "", stepPlacement, membership.BestAdvice(p.Mode).As(advice.Root))
	add(movesVotes && !has.BackupKey, stepBackupKey, advice.Sudo("suffrage snapshot key --new"))
	add(!has.NotifyURL, stepNotifications, setNotifyURL)
	return open
}

// MachineSteps returns the step that asks which machines these guests are on. It returns nil if there are none.
func MachineSteps(guests []string) []SetupStep {
	if len(guests) == 0 {
		return nil
	}
	return []SetupStep{{stepMachines, membership.NameMachineCommand.String(), guests, membership.SeparateMachinesCommand.String()}}
}

// SetSetup adds the open steps, from what status has read anyway. Call it after Backup is set. A secret's step is done
// when every voter has it. This host's own secrets count at once, although its agent takes some seconds to report them.
//
// There are no steps in a fleet that init did not make, or on a K3s agent, where the commands would fail. There are
// none either while the owner has more urgent things to read, or while a silent voter may have the secrets.
func (s *Status) SetSetup(l fleet.State, own Secrets) {
	hosts := l.Inputs.View.Hosts
	silent := func(h HostStatus) bool { return !h.Agent && h.Role != "standby" }
	serves := s.Quorum.State == membership.ServiceSafe || s.Quorum.State == membership.ServiceEdge
	if s.Backup == nil || !serves || s.etcdUnreadable() || len(s.Quorum.Silent) > 0 || slices.ContainsFunc(s.Hosts, silent) ||
		s.Decision.Operation != nil || s.OtherCluster != nil {
		return
	}
	hasKey, withoutKey := s.findSecret(l.Inputs.View, own.BackupKey, func(f fitness.Facts) bool { return f.Backup != nil && f.Backup.HasKey })
	hasURL, withoutURL := s.findSecret(l.Inputs.View, own.NotifyURL, func(f fitness.Facts) bool { return !f.LacksNotifyURL })
	hasKey = hasKey || !s.Backup.At.IsZero() // the owner has made one, and must not make another
	s.Setup = OpenSteps(l.Inputs.Policy, hosts, Secrets{BackupKey: hasKey, NotifyURL: hasURL})
	if hasEnoughMarks(l.Inputs) {
		s.Setup = slices.DeleteFunc(s.Setup, func(step SetupStep) bool { return step.Step == stepMarks })
	}
	if hasKey && len(withoutKey) > 0 && l.Inputs.Policy.Distro().MovesVotes {
		s.Setup = append(s.Setup, SetupStep{Step: stepBackupKey, Command: addBackupKey.There().String(), Hosts: withoutKey})
	}
	if hasURL && len(withoutURL) > 0 {
		s.Setup = append(s.Setup, SetupStep{Step: stepNotifications, Command: setNotifyURL.There().String(), Hosts: withoutURL})
	}
	s.Setup = append(s.Setup, MachineSteps(l.Inputs.GuestsWithoutZone())...)
}

// hasEnoughMarks reports whether all voters have a mark, and enough hosts for a fleet that can lose a voter. The owner may leave
// other hosts without one. The answer names them when their votes would help.
func hasEnoughMarks(in membership.Inputs) bool {
	marked := 0
	for _, h := range in.View.Hosts {
		if h.Mark.IsManaged() {
			marked++
		} else if in.View.Role(h.Name) != "standby" {
			return false
		}
	}
	return marked >= max(3, in.Policy.Target)
}

// findSecret reports whether any host has a secret, and names the voters that lack it.
func (s Status) findSecret(v membership.View, here bool, reports func(fitness.Facts) bool) (exists bool, lacking []string) {
	for _, h := range v.Hosts {
		switch role := v.Role(h.Name); {
		case h.Name == s.Host && here, h.Reachable && reports(h.Facts):
			exists = true
		case role == "leader" || role == "voter":
			lacking = append(lacking, h.Name)
		}
	}
	return exists || here, lacking
}

// needsFirstKey reports whether the owner has yet to make a backup key.
func (s Status) needsFirstKey() bool {
	return slices.ContainsFunc(s.Setup, func(step SetupStep) bool { return step.Step == stepBackupKey && step.Hosts == nil })
}

func hasStep(steps []SetupStep, step string) bool {
	return slices.ContainsFunc(steps, func(s SetupStep) bool { return s.Step == step })
}

// printSetup leaves out a step if the answer has shown its command.
func (s Status) printSetup(w io.Writer, a Answer) {
	printChecklist(w, "To finish the set-up:", slices.DeleteFunc(slices.Clone(s.Setup), func(step SetupStep) bool {
		switch step.Step {
		case stepPlacement:
			return s.Decision.WithBest != nil
		case stepMarks:
			return showsCommand(a.Items, "suffrage", "host", "eligible")
		case stepMachines:
			return showsCommand(a.Items, membership.SeparateMachinesCommand.Args...)
		}
		return step.Step == stepBackupKey && s.hasLostKey()
	}))
}

// showsCommand reports whether a step of these items has a command that begins with these words.
func showsCommand(items []diagnosis.Item, args ...string) bool {
	return slices.ContainsFunc(items, func(item diagnosis.Item) bool {
		return slices.ContainsFunc(item.Steps, func(step advice.Text) bool { return step.Has(args...) })
	})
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
		title := stepTitles[s.Step]
		if s.Step == stepBackupKey && s.Hosts != nil {
			title = "add the backup key"
		}
		line := fmt.Sprintf("  %-22s", title+":")
		if s.Step == stepMachines {
			fmt.Fprintf(w, "%s on each VM or container, name its machine:\n    %s\n    or, if no two hosts share a machine:\n    %s\n",
				line, s.Command, s.Alternative)
			continue
		}
		if s.Hosts != nil {
			line += " on " + strings.Join(s.Hosts, ", ") + ":"
			if utf8.RuneCountInString(line+" "+s.Command) > 80 {
				line += fmt.Sprintf("\n  %22s", "")
			}
		}
		fmt.Fprintln(w, line, s.Command)
	}
}
