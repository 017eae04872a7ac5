package membership

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"

	"suffrage/internal/base/advice"
)

// 0.3.0 rejects unknown fields in an operation, so the journal has a few facts only as text. This file
// writes and decodes each of them. Released programs do the same, so these words must not change.
const (
	// settingsError is the part of an agent's error before the K3s server whose settings it could not get.
	settingsError = "get K3s's settings from host "
	// stoppedBy begins the note of the last step of a stopped operation.
	stoppedBy = "stopped by "
)

// formatFailedAct returns the note of a step whose act failed with an error.
func formatFailedAct(verb Verb, host, err string) string {
	return fmt.Sprintf("%s %s: %s", verb, host, err)
}

// parseFailedAct returns the error in a step's note if this act failed. Otherwise it returns the whole note.
func parseFailedAct(note string, verb Verb, host string) (why string, failed bool) {
	return strings.CutPrefix(note, formatFailedAct(verb, host, ""))
}

// WrapSettingsError returns the error of an agent that could not get K3s's settings from a server. The
// controller then blames that server, and not the agent's host.
func WrapSettingsError(server, address string, err error) error {
	return fmt.Errorf("%s%s at %s: %w", settingsError, server, address, err)
}

// parseSettingsError returns the server that an error of WrapSettingsError names, or "" for any other error.
func parseSettingsError(err string) (server string) {
	_, rest, _ := strings.Cut(err, settingsError)
	server, _, _ = strings.Cut(rest, " ")
	return server
}

// storedCommand matches the commands that this package writes into the reasons of operations and rollouts.
// A reason can quote outside text, so it matches no flag, and no target below three.
var storedCommand = regexp.MustCompile(`(?:: |, or )(journalctl -u (?:'k3s\*'|suffrage-[\w@.-]*\w)|` +
	`suffrage (?:host (?:pin|witness|up)|operations show|cluster accept|explain) \w(?:[\w.-]*\w)?|` +
	`suffrage (?:db (?:defrag|status)|operations list|mode|resume|status|target [3-9]|versions)\b)`)

// StoredAdvice returns the stored reason of an operation or a rollout, with its commands as values again.
func StoredAdvice(reason string) advice.Text {
	at := storedCommand.FindStringSubmatchIndex(reason)
	if at == nil {
		return advice.From(reason)
	}
	before, line, after := reason[:at[2]], reason[at[2]:at[3]], reason[at[3]:]
	c := advice.Command{Args: strings.Fields(strings.ReplaceAll(line, "'", ""))}
	c.Remote = c.Is("journalctl")
	return advice.Textf("%s%s%s", before, c, StoredAdvice(after))
}

// reasonSeparator is between the reasons for a plan, which its operation stores as one text.
const reasonSeparator = "; "

func joinReasons(reasons []advice.Text) advice.Text {
	why := reasons[0]
	for _, reason := range reasons[1:] {
		why = advice.Textf("%s%s%s", why, reasonSeparator, reason)
	}
	return why
}

// FirstReason returns the main reason in the Why of a plan or an operation.
func FirstReason(why string) string {
	first, _, _ := strings.Cut(why, reasonSeparator)
	return first
}

// WithoutAddress returns the Error of a Host without the agent's address. Recorded inputs have it only as text.
func WithoutAddress(err string) string { return agentAddress.ReplaceAllString(err, "") }

var agentAddress = regexp.MustCompile(` at \S+:\d+`)

// formatStop says who stopped an operation, and why.
func formatStop(s Stop) string {
	if s.Reason == "" {
		return stoppedBy + s.By
	}
	return stoppedBy + s.By + ": " + s.Reason
}

// StoppedBy returns who stopped the operation and why, such as "anna: wrong host". It is empty if nobody did, or if an
// older controller recorded it.
func (o Operation) StoppedBy() string {
	if who, found := strings.CutPrefix(o.stepRecord(RecordStep).Note, stoppedBy); found {
		return who
	}
	return ""
}

// describeDrainFailure says why the operation's pods did not leave, without the name of the act.
func (o Operation) describeDrainFailure() string {
	if why, byPods := o.drainDelay(); byPods {
		return why
	}
	return o.undoReason()
}

// undoReason returns why the operation is undone, without the refusal or the error that the stored reason may quote.
func (o Operation) undoReason() string {
	summary, _, _ := strings.Cut(FirstReason(o.TurnedBack), ": ")
	return summary
}

// drainDelay returns what delayed the drain last, and whether that was the drain itself and no refusal.
func (o Operation) drainDelay() (why string, byPods bool) {
	return parseFailedAct(cmp.Or(o.stepRecord(drainStep).Note, o.lastDelay()), Drain, o.drainedHost())
}
