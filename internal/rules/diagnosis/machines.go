package diagnosis

import "suffrage/membership"

// AskAboutMachines returns the question which guests share a machine. It returns nil if the owner has answered it, or if the
// fleet has no such guests.
func AskAboutMachines(in membership.Inputs) *Item {
	guests := in.GuestsWithoutZone()
	if guests == nil {
		return nil
	}

	summary, next := membership.AskAboutMachines(guests)
	item := &Item{Severity: Warning, Hosts: guests}
	item.tell(Sentence(in.View, summary))
	item.respond("So Suffrage gives none of them a vote beside another one, unless a voter is failing.")
	item.AddSteps(next)
	return item
}
