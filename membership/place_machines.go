package membership

import (
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/text"
)

// A guest is a virtual machine or a container. Nothing inside it shows which other guests share its machine, so the owner has
// to say that: by zones, or by one setting for the whole fleet.

// The two answers. They use Suffrage's own settings, because the zone of a Node also steers pods and volumes.
var (
	NameMachineCommand      = advice.Sudo("suffrage config set --local agent.zone MACHINE").There()
	SeparateMachinesCommand = advice.Sudo("suffrage config set controller.separate_machines true")
)

// MayShareMachine reports whether a host is a guest about which the owner has said nothing.
func (p Policy) MayShareMachine(h Host) bool {
	return h.isGuest() && h.Facts.Zone == "" && !p.SeparateMachines
}

func (a *assessment) mayShareMachine(host string) bool {
	h := a.hosts[host]
	return h != nil && a.in.Policy.MayShareMachine(*h)
}

// GuestsWithoutZone returns the hosts about which the owner has to be asked, sorted. They vote or may get a vote, and may
// share a machine. It returns nil unless there are several.
func (in Inputs) GuestsWithoutZone() []string {
	guests := in.View.hostsThat(func(h Host) bool {
		mayVote := h.Mark.IsEligible() || !h.Mark.IsManaged() || in.View.VoterOn(h.Name) != nil
		return in.Policy.MayShareMachine(h) && mayVote
	})
	if len(guests) < 2 || !in.Policy.Distro().MovesVotes {
		return nil
	}
	return guests
}

// AskAboutMachines returns what to tell the owner about several guests without a zone, and the two answers.
func AskAboutMachines(guests []string) (summary string, next advice.Text) {
	who := text.Count(len(guests), "host")
	if len(guests) <= maxNamedGuests {
		who = text.JoinNames(guests)
	}
	return who + " are virtual machines or containers without a zone, and may share a machine",
		advice.Textf("on each of them, name its machine: %s; or, if no two hosts share a machine: %s",
			NameMachineCommand, SeparateMachinesCommand)
}

const maxNamedGuests = 8

// findMachineMates returns a swap's candidate and the voters that stay, as far as they may share a machine with it. It returns nil
// if none does.
func (a *assessment) findMachineMates(voters []string, x Exchange) []string {
	if !a.mayShareMachine(x.In) {
		return nil
	}
	mates := only(lists.Without(voters, []string{x.Out}), a.mayShareMachine)
	if len(mates) == 0 {
		return nil
	}
	return slices.Sorted(slices.Values(append(mates, x.In)))
}

// checkOwnMachine refuses a guest without a zone while another one stays a voter.
func (a *assessment) checkOwnMachine(voters []string, x Exchange) *Refusal {
	mates := a.findMachineMates(voters, x)
	if mates == nil {
		return nil
	}
	summary, next := AskAboutMachines(mates)
	return new(cannotGetVote(x.In, owner(SharedMachine, x.In, summary, next)))
}
