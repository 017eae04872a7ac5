package incident

import "strings"

// This file serves an agent's record, which joins an exit with what the agent has measured.

// HasOwnReason reports whether an exit's reason explains it, such as a wrong setting. Trouble at the same time is then chance.
func (i Incident) HasOwnReason() bool {
	isOnlyStatus := strings.HasPrefix(i.Reason, "code=") || isResult(i.Reason)
	return i.After == "" && !isOnlyStatus && !followsFromSlowness.MatchString(i.Reason)
}

// AfterSleep returns the exit with a sleep as its cause. The log of a paused virtual machine does not show one.
func (i Incident) AfterSleep() Incident {
	i.After, i.Cause = Sleep, Sleep.cause()
	return i
}

// DescribeExitOn tells an exit in one sentence, without its time and reason.
func (i Incident) DescribeExitOn(program, host string) string {
	return program + " exited on " + host + i.describeTroubleBefore() + "."
}

// DescribeQuote returns what the log says beside the reason for an exit, in whole sentences. It is empty if the cause says all.
func (i Incident) DescribeQuote() string {
	if i.isExplained() {
		return ""
	}
	return i.Quote.Describe(chooseLead(i.Reason))
}
