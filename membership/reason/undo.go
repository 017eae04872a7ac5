package reason

import (
	"fmt"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/text"
)

// Undo is why an operation is undone. String shows which values a kind has.
type Undo struct {
	Kind UndoKind
	// Host is the host that the reason is about, and Other a second one.
	Host, Other string
	// After is the timeout that has passed, or how long a state has lasted.
	After time.Duration
	// By is the person who asked.
	By string
	// Value is the mode, the target, the grade, or what does not work.
	Value string
	// Link is set for GainLost.
	Link SlowedLink
	// Detail is quoted text: an error, a refusal, a hint, or the owner's words.
	Detail string
}

// SlowedLink is the round trip to a peer, now and by the record.
type SlowedLink struct {
	Peer          string
	Now, Recorded fitness.Figure
}

// UndoKind tells the reasons apart. An operation stores it, so the values never change.
type UndoKind string

// The owner has changed something.
const (
	Requested      UndoKind = "requested"
	Paused         UndoKind = "paused"
	ModeChanged    UndoKind = "mode_changed"
	TargetChanged  UndoKind = "target_changed"
	Pinned         UndoKind = "pinned"
	Kept           UndoKind = "kept"
	Ineligible     UndoKind = "ineligible"
	MemberRemoved  UndoKind = "member_removed"
	OrderWithdrawn UndoKind = "order_withdrawn"
)

// The operation has lost its purpose.
const (
	DeadVoterAnswers UndoKind = "dead_voter_answers"
	SilenceUnproven  UndoKind = "silence_unproven"
	OldVoterFit      UndoKind = "old_voter_fit"
	GainLost         UndoKind = "gain_lost"
	MemoryRecovered  UndoKind = "memory_recovered"
	MemoryShortAgain UndoKind = "memory_short_again"
)

// The new member fails.
const (
	StartFailed        UndoKind = "start_failed"
	StartTimedOut      UndoKind = "start_timed_out"
	JoinTimedOut       UndoKind = "join_timed_out"
	LearnerLags        UndoKind = "learner_lags"
	AgentSilent        UndoKind = "agent_silent"
	NewVoterSilent     UndoKind = "new_voter_silent"
	NewVoterLags       UndoKind = "new_voter_lags"
	NewVoterUnfit      UndoKind = "new_voter_unfit"
	NewVoterNotServing UndoKind = "new_voter_not_serving"
)

// Another host fails, or a step does.
const (
	NothingChanged   UndoKind = "nothing_changed"
	SettingsNotSent  UndoKind = "settings_not_sent"
	VoterSilent      UndoKind = "voter_silent"
	OrdersFail       UndoKind = "orders_fail"
	SoakTimedOut     UndoKind = "soak_timed_out"
	DrainTimedOut    UndoKind = "drain_timed_out"
	RestartRefused   UndoKind = "restart_refused"
	StepDownTimedOut UndoKind = "step_down_timed_out"
	RemovalRefused   UndoKind = "removal_refused"
	RemovalTimedOut  UndoKind = "removal_timed_out"
	KubeletUnchecked UndoKind = "kubelet_unchecked"
	StartWouldFail   UndoKind = "start_would_fail"
	RegradeTimedOut  UndoKind = "regrade_timed_out"
)

// String returns the words that follow "undone because".
func (u Undo) String() string {
	if u.Detail == "" {
		return u.summary()
	}
	return u.summary() + ": " + u.Detail
}

// summary is the sentence without the quoted text.
func (u Undo) summary() string {
	switch u.Kind {
	case Requested:
		return u.By + " asked to undo it"
	case Paused:
		return "paused by " + u.By + " before anything was changed"
	case ModeChanged:
		return "the mode became " + u.Value + " before anything was changed"
	case TargetChanged:
		return "the target is " + u.Value + " now"
	case Pinned:
		return u.Host + " was pinned"
	case Kept:
		return u.Host + " is to stay"
	case Ineligible:
		return u.Host + " is no longer eligible"
	case MemberRemoved:
		return "somebody removed " + u.Host + " after it was added"
	case OrderWithdrawn:
		return "the order to replace a silent voter was withdrawn"

	case DeadVoterAnswers:
		return u.Host + " answers again"
	case SilenceUnproven:
		return u.Host + " is not known to have been silent for " + text.EstimateInWords(u.After)
	case OldVoterFit:
		return u.Host + " has been fit for " + text.EstimateInWords(u.After)
	case GainLost:
		return fmt.Sprintf("since %s got its vote, its round trip to %s takes %s instead of %s, so it is slower than %s",
			u.Host, u.Link.Peer, u.Link.Now.Text("s"), u.Link.Recorded.Text("s"), u.Other)
	case MemoryRecovered:
		return u.Host + " has had enough memory for " + text.EstimateInWords(u.After)
	case MemoryShortAgain:
		return u.Host + " is short of memory again"

	case StartFailed:
		return "the order to start " + u.Host + " failed"
	case StartTimedOut:
		return fmt.Sprintf("the etcd of %s did not start within %s", u.Host, u.After)
	case JoinTimedOut:
		return fmt.Sprintf("%s did not join within %s", u.Host, u.After)
	case LearnerLags:
		return fmt.Sprintf("%s did not catch up within %s (controller.stall_time)", u.Host, u.After)
	case AgentSilent:
		return fmt.Sprintf("Suffrage's agent on %s has not answered for %s", u.Host, u.After)
	case NewVoterSilent:
		return fmt.Sprintf("%s votes but has not answered for %s", u.Host, u.After)
	case NewVoterLags:
		return fmt.Sprintf("%s votes but did not catch up within %s", u.Host, u.After)
	case NewVoterUnfit:
		return u.Host + " has been unfit for " + text.EstimateInWords(u.After)
	case NewVoterNotServing:
		return u.Host + " votes, but " + u.Value

	case NothingChanged:
		return fmt.Sprintf("nothing could be changed within %s", u.After)
	case SettingsNotSent:
		return u.Host + settingsNotSent + u.Other
	case VoterSilent:
		return u.Host + " does not answer"
	case OrdersFail:
		return fmt.Sprintf("Suffrage's agent on %s has failed to carry out orders for %s", u.Host, u.After)
	case SoakTimedOut:
		return fmt.Sprintf("the voters did not stay healthy for a full soak within %s", u.After)
	case DrainTimedOut:
		return fmt.Sprintf("%s within %s", drainTimedOut, u.After)
	case RestartRefused:
		return fmt.Sprintf("%s could not be restarted within %s", u.Host, u.After)
	case StepDownTimedOut:
		return fmt.Sprintf("%s did not become etcd-only within %s", u.Host, u.After)
	case RemovalRefused:
		return "the removal of " + u.Host + " was refused"
	case RemovalTimedOut:
		return fmt.Sprintf("nobody carried out the removal of %s within %s", u.Host, u.After)
	case KubeletUnchecked:
		return u.Host + " runs a kubelet, and its Suffrage is too old to check that it starts again"
	case StartWouldFail:
		return u.Host + " was not restarted, because its next start would fail"
	case RegradeTimedOut:
		return fmt.Sprintf("%s did not come back as %s within %s", u.Host, u.Value, u.After)
	}
	return string(u.Kind)
}

// The last release stores only the sentence, and searches it for these words. So they must not change.
const (
	settingsNotSent = " did not send K3s's settings to "
	drainTimedOut   = "the drain did not finish"
)

// ParseUndoKind returns the kind of a reason that an operation has stored only as a sentence. It knows the two kinds that
// rules ask for, and returns "" for the others.
func ParseUndoKind(sentence string) UndoKind {
	switch {
	case strings.HasPrefix(sentence, drainTimedOut):
		return DrainTimedOut
	case strings.Contains(sentence, settingsNotSent):
		return SettingsNotSent
	}
	return ""
}
