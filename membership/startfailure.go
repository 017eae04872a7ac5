package membership

import (
	"fmt"
	"strings"
	"time"
)

// settingsError is the part of an agent's error that names the K3s server whose settings it could not get. All
// released agents write it so.
const settingsError = "get K3s's settings from host "

// settingsNotSent is part of the reason of an operation that was undone because of that error.
const settingsNotSent = " did not send K3s's settings to "

// whyStartFailed says why the new member's server does not run. If the order to start it has failed, that
// error is the cause, and the server's log has nothing.
func (m *stateMachine) whyStartFailed(timeout time.Duration) string {
	in, s := m.op.In, m.serverOf(m.op.In)
	why, failed := strings.CutPrefix(m.op.stepRecord("join").Note, fmt.Sprintf("%s %s: ", StartMember, in))
	if !failed || !m.lastActFailed(StartMember, in) && !s.AtRest() { // a later order may have succeeded
		return fmt.Sprintf("the etcd of %s did not start within %s: %s", in, timeout, m.joinHint(s))
	}
	_, rest, _ := strings.Cut(why, settingsError)
	if server, _, _ := strings.Cut(rest, " "); m.inputs.View.host(server) != nil {
		return fmt.Sprintf("%s%s%s: %s; %s", server, settingsNotSent, in, why, onHost(server, agentLog))
	}
	if s.JoinError != "" && !s.AtRest() {
		why += "; K3s logged: " + s.JoinError
	}
	return fmt.Sprintf("the order to start %s failed: %s; %s", in, why, onHost(in, agentLog))
}

// lackedSettings reports whether the operation was undone because a server did not send K3s's settings.
func (o Operation) lackedSettings() bool { return strings.Contains(o.TurnedBack, settingsNotSent) }

// excusesNewcomer reports whether another host made the operation fail. Then the host that was to get the vote
// is not quarantined.
func (o Operation) excusesNewcomer() bool {
	return o.lackedSettings() || strings.HasPrefix(o.TurnedBack, drainTimedOut)
}
