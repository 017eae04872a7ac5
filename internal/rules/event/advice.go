package event

import (
	"slices"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/membership"
)

// AnyMode is the flag with which a request is carried out although the mode is not active.
const AnyMode = "any-mode"

// completeCommands makes the commands of all notices work as printed. Package membership advises an owner who has the
// output of `suffrage status` at hand, and is root already. The reader of a notification has only the message.
func (r Round) completeCommands(notices []Notice) {
	for i := range notices {
		n := &notices[i]
		n.Text, n.Next = r.complete(n.Text), r.complete(n.Next)
	}
}

func (r Round) complete(text advice.Text) advice.Text {
	text = text.MapOptional(r.completeClause).MapCommands(r.completeCommand)
	first := slices.IndexFunc(text, func(p advice.Part) bool { return p.Command != nil && isRequest(*p.Command) })
	if paused := r.Inputs.Policy.Paused; first >= 0 && paused != nil && paused.Value {
		text = advice.Textf("%s%s, then: %s", text[:first], advice.Sudo("suffrage resume"), text[first:])
	}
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

// PermitRequests makes the advised requests work in a mode other than active.
func PermitRequests(mode string, next advice.Text) advice.Text {
	return next.MapCommands(func(c advice.Command) advice.Command { return permit(mode, c) })
}

func permit(mode string, c advice.Command) advice.Command {
	if mode == membership.Active || !isRequest(c) || slices.Contains(c.Args, "--"+AnyMode) {
		return c
	}
	return c.With("--" + AnyMode)
}

// completeClause makes the choice that a clause leaves to the reader.
func (r Round) completeClause(clause advice.Text) advice.Text {
	for _, c := range clause.Commands() {
		switch {
		case c.Is("suffrage", "swap") && hasPlaceholder(c):
			return r.chooseSwap(clause, c.Args[2])
		case c.Is("suffrage", "target", "N"): // it follows an even target
			return advice.From(advice.Run("suffrage target %d", min(max(3, r.Inputs.Policy.Target-1), membership.MaxTarget)))
		}
	}
	return clause
}

func (r Round) completeCommand(c advice.Command) advice.Command {
	switch {
	case isRequest(c):
		c = permit(r.Inputs.Policy.Mode, c)
	case c.Is("etcdctl", "member"), c.Is("etcdctl", "endpoint"):
		c.Args = slices.Concat(c.Args[:1], r.flagsToReachVoter(), c.Args[1:])
	}
	// These read the host's key, or the system's log.
	if c.User == "" && (c.Is("suffrage") || c.Is("journalctl") || c.Is("etcdctl")) {
		return c.As(advice.Root)
	}
	return c
}

// hasPlaceholder reports whether the reader has to choose the command's last argument.
func hasPlaceholder(c advice.Command) bool {
	return slices.Contains([]string{"IN", "STANDBY", "HOST", "NAME", "N"}, c.Args[len(c.Args)-1])
}

// isRequest reports whether the controller carries out the command only in mode active, and not during a pause.
func isRequest(c advice.Command) bool {
	return c.Is("suffrage") && len(c.Args) > 2 && !hasPlaceholder(c) &&
		slices.Contains([]string{"swap", "regrade", "remove-dead", "target"}, c.Args[1])
}

// chooseSwap fills in the hosts of a swap that the controller would accept. If there is none, it drops the clause.
func (r Round) chooseSwap(clause advice.Text, voter string) advice.Text {
	in, leaving := r.Inputs, []string{voter}
	if clause.Has("suffrage", "target") { // the owner sets the target first
		in.Policy.Target, in.Request = len(in.View.Voters()), nil
	}
	if in.Open != nil || in.Request != nil {
		return nil
	}
	if voter == "OUT" {
		leaving = r.unfitVoters()
	}
	in.Policy.Paused = nil
	for _, out := range leaving {
		for _, h := range in.View.Hosts {
			if !h.Mark.IsEligible() || in.View.Role(h.Name) != "standby" {
				continue
			}
			in.Request = &membership.Request{Out: out, In: h.Name, By: "the owner", At: in.Now, Permitted: true}
			if membership.Decide(in).Kind == membership.Planned {
				return clause.MapCommands(func(c advice.Command) advice.Command {
					if c.Is("suffrage", "swap") {
						return in.Request.CommandLine()
					}
					return c
				})
			}
		}
	}
	return nil
}

func (r Round) unfitVoters() []string {
	return slices.DeleteFunc(r.voters(), func(host string) bool {
		return !slices.ContainsFunc(r.Decision.Verdicts, func(v fitness.Verdict) bool { return v.Host == host && v.Status == fitness.Unfit })
	})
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
