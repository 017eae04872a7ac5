package cause

import (
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/rules/distro"
)

// AdvisePriority returns the step that lets K3s run before its pods. The hosts must run K3s in a unit of systemd.
//
// The weight is on the slice, because that competes with the pods' slice, and has K3s's units for both roles. A much higher one
// would starve the kernel's threads and the owner's shell, which have the weight 100.
func AdvisePriority(hosts ...string) advice.Text {
	command := advice.Sudo("systemctl set-property system.slice CPUWeight=1000")
	return advice.Textf("To give K3s priority over its pods, run %s", command.On(strings.Join(hosts, ", ")))
}

// withPriority adds that step to the remedy for a voter whose processes compete for the CPU.
func (e Evidence) withPriority(f *Finding, v Voter) *Finding {
	isK3s := e.Unit != "" && strings.TrimSuffix(e.Unit, ".service")+".service" == distro.K3s.ServerUnit
	if !isK3s || v.InDocker {
		return f
	}
	return f.withRemedy(advice.Textf("%s %s", f.Next, AdvisePriority(v.Name)))
}
