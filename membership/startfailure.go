package membership

import (
	"fmt"
	"time"

	"suffrage/internal/base/advice"
)

// whyStartFailed says why the new member's server does not run. If the order to start it has failed, that
// error is the cause, and the server's log has nothing.
func (m *stateMachine) whyStartFailed(timeout time.Duration) string {
	in, s := m.op.In, m.serverOf(m.op.In)
	why, failed := parseFailedAct(m.op.stepRecord("join").Note, StartMember, in)
	if !failed || !m.lastActFailed(StartMember, in) && !s.AtRest() { // a later order may have succeeded
		return fmt.Sprintf("the etcd of %s did not start within %s: %s", in, timeout, m.joinHint(s))
	}
	if server := parseSettingsError(why); m.inputs.View.host(server) != nil {
		return advice.Textf("%s; %s", formatSettingsNotSent(server, in, why), agentLog.On(server)).Plain()
	}
	if s.JoinError != "" && !s.AtRest() {
		why += "; K3s logged: " + s.JoinError
	}
	return advice.Textf("the order to start %s failed: %s; %s", in, why, agentLog.On(in)).Plain()
}

// excusesNewcomer reports whether another host made the operation fail. Then the host that was to get the vote
// is not quarantined.
func (o Operation) excusesNewcomer() bool {
	return o.lackedSettings() || o.failedToDrain()
}
