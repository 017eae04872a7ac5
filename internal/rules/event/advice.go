package event

import (
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/rules/diagnosis"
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
	return diagnosis.Finish(r.Inputs, text).MapCommands(r.completeCommand)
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
