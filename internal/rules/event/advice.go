package event

import (
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/rules/diagnosis"
	"suffrage/internal/rules/nextstep"
	"suffrage/membership"
)

// completeCommands makes the commands of all notices work as printed. Package membership advises an owner who has the
// output of `suffrage status` at hand, and is root already. The reader of a notification has only the message.
func (r Round) completeCommands(notices []Notice) {
	for i := range notices {
		n := &notices[i]
		n.Text, n.Next = r.complete(n.Text), r.complete(n.Next)
	}
}

func (r Round) complete(text advice.Text) advice.Text {
	text = nextstep.Fit(r.Inputs, diagnosis.Gate(r.Inputs, text)).MapCommands(r.completeCommand)
	if r.CanReplace {
		return PreferReplace(r.Inputs.View, text)
	}
	return text
}

// PreferReplace advises host replace for a dead voter whose agent is silent too. remove-dead would leave that host's
// key on the host list, and the fleet one voter short. host replace needs a signed host list, which package
// membership does not know of.
func PreferReplace(v membership.View, next advice.Text) advice.Text {
	return next.MapCommands(func(c advice.Command) advice.Command {
		for _, h := range v.Hosts {
			if c.Is("suffrage", "remove-dead", h.Name) && !h.Reachable {
				return advice.Sudo("suffrage host replace %s", h.Name)
			}
		}
		return c
	})
}

func (r Round) completeCommand(c advice.Command) advice.Command {
	if c.Is("etcdctl", "member") || c.Is("etcdctl", "endpoint") {
		c.Args = slices.Concat(c.Args[:1], r.flagsToReachVoter(), c.Args[1:])
	}
	// These read the host's key, or the system's log.
	if c.User == "" && (c.Is("suffrage") || c.Is("journalctl") || c.Is("etcdctl")) {
		return c.As(advice.Root)
	}
	return c
}

// flagsToReachVoter returns the flags with which etcdctl reaches a voter from the sender's host.
func (r Round) flagsToReachVoter() []string {
	for _, m := range r.Inputs.View.Voters() {
		if m.Responding && len(m.ClientURLs) > 0 {
			return append([]string{"--endpoints", m.ClientURLs[0]}, r.EtcdctlFlags...)
		}
	}
	return nil
}
