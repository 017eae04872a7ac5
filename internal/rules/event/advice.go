package event

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/membership"
)

// AnyMode is the flag with which a request is carried out although the mode is not active.
const AnyMode = "any-mode"

// The texts of package membership are written for an owner who has the output of `suffrage status` at hand, and is
// root already. The reader of a notification has only the message, so Findings completes each command.
var (
	// openSwap is a clause that offers a swap, and leaves the choice of a host to the reader.
	openSwap = regexp.MustCompile(`[;,] [a-z ]*: (suffrage target \d+; then: )?suffrage swap (\S+) (?:IN|STANDBY)\b`)
	// request is a command that the controller carries out only in mode active, and not during a pause.
	request = regexp.MustCompile(`suffrage (?:swap \S+ |regrade \S+ |remove-dead |target )[a-z0-9](?:[a-z0-9.-]*[a-z0-9])?`)
	// openMark leaves the choice of a host to the reader. `suffrage qualify` prints the command for each host.
	openMark = regexp.MustCompile(`suffrage host eligible (?:HOST|NAME)`)
	// openTarget follows an even target.
	openTarget = regexp.MustCompile(`suffrage target N, with an odd N from 3 to \d+`)
	// needsRoot is the start of a command that reads the host's key, or the system's log.
	needsRoot = regexp.MustCompile(`(^|: |\b(?:or|run) )(suffrage [a-z]|journalctl |etcdctl )`)
)

// completeCommands makes the commands of all notices work as printed.
func (r Round) completeCommands(notices []Notice) {
	for i := range notices {
		n := &notices[i]
		n.Text, n.Next = r.complete(n.Text), r.complete(n.Next)
	}
}

func (r Round) complete(text string) string {
	p := r.Inputs.Policy
	text = openSwap.ReplaceAllStringFunc(text, r.chooseSwap)
	text = openMark.ReplaceAllString(text, "suffrage qualify")
	text = openTarget.ReplaceAllString(text, fmt.Sprintf("suffrage target %d", min(max(3, p.Target-1), membership.MaxTarget)))
	if p.Mode != membership.Active {
		text = request.ReplaceAllString(text, "$0 --"+AnyMode)
	}
	if at := request.FindStringIndex(text); at != nil && p.Paused != nil && p.Paused.Value {
		text = text[:at[0]] + "suffrage resume, then: " + text[at[0]:]
	}
	text = strings.NewReplacer("etcdctl member ", r.etcdctl()+" member ", "etcdctl endpoint ", r.etcdctl()+" endpoint ").Replace(text)
	return needsRoot.ReplaceAllString(text, "${1}sudo $2")
}

// chooseSwap fills in the hosts of a swap that the controller would accept. If there is none, it drops the clause.
func (r Round) chooseSwap(clause string) string {
	parts := openSwap.FindStringSubmatch(clause)
	in, leaving := r.Inputs, []string{parts[2]}
	if parts[1] != "" { // the owner sets the target first
		in.Policy.Target, in.Request = len(in.View.Voters()), nil
	}
	if in.Open != nil || in.Request != nil {
		return ""
	}
	if parts[2] == "OUT" {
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
				before, _, _ := strings.Cut(clause, "suffrage swap ")
				return before + "suffrage " + in.Request.Command()
			}
		}
	}
	return ""
}

func (r Round) unfitVoters() []string {
	return slices.DeleteFunc(r.voters(), func(host string) bool {
		return !slices.ContainsFunc(r.Decision.Verdicts, func(v fitness.Verdict) bool { return v.Host == host && v.Status == fitness.Unfit })
	})
}

// etcdctl returns the start of a command line that reaches a voter from the sender's host.
func (r Round) etcdctl() string {
	for _, m := range r.Inputs.View.Voters() {
		if m.Responding && len(m.ClientURLs) > 0 {
			return strings.TrimSpace("etcdctl --endpoints " + m.ClientURLs[0] + " " + r.EtcdctlFlags)
		}
	}
	return "etcdctl"
}
