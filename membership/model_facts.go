package membership

import (
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
	"suffrage/membership/reason"
)

// An operation stores its facts among its figures, because 0.3.0 rejects an operation with a new field, and has to be able
// to finish it. Only this file knows the names of those figures.

// facts are what an operation remembers beside its fields.
type facts struct {
	goal Goal
	// acceptedMemory are the voters that got their vote with less memory than the limit. Each operation repeats them,
	// because only the newest operations are read.
	acceptedMemory []string
	// permitted: a permitted request began it, or the owner wants it undone.
	permitted bool
	// ranActive: it has run in mode active.
	ranActive bool
	// predicted is how long a swap was expected to take, in seconds.
	predicted fitness.Figure
	// fsyncBefore and fsyncAfter are the voters' worst fsync. Round trips do not show that a slow disk has left.
	fsyncBefore, fsyncAfter *fitness.Figure
	writes                  WriteTimes
	// levels are kept here, because a host's record forgets them after two days.
	levels []keptLevel
	// storedBy is the outgoing host, while that has stored the swap. A host that sleeps cannot report it.
	storedBy string
	// failedBeforeFence is the outgoing host, if its voter had failed when it was last fenced.
	failedBeforeFence string
	// missedCheck is the last check that an API server has missed during a soak, or nil.
	missedCheck *hostEvent
	// undoKind is the kind of the reason in TurnedBack.
	undoKind reason.UndoKind
	// undo has the stages of an undo that have begun, in order. The journal has one step for all of them.
	undo []undoStage
	// replacement is that of a silent voter, if the operation is a part of one.
	replacement *replacement
}

// hostEvent is something that happened on a host.
type hostEvent struct {
	host string
	at   time.Time
}

// undoStage is named by the verb of an act, or by movingClients.
type undoStage struct {
	name string
	hostEvent
}

// levelRole says whose level an operation keeps. It begins the name of the figures.
type levelRole string

const (
	incomingLevel levelRole = "incoming_"
	outgoingLevel levelRole = "outgoing_"
	// setbackLevel is that of an outgoing voter whose own swap was a setback.
	setbackLevel levelRole = "setback_"
	// undoneLevel is that of a new voter whose swap was undone while it had the trouble of the old one.
	undoneLevel levelRole = "undone_"
)

// keptLevel is a level in its signal's own unit.
type keptLevel struct {
	role        levelRole
	signal      fitness.Signal
	usual, tail fitness.Figure
}

// factPrefix begins the name of each figure that stores a fact.
const factPrefix = "goal_"

// The rest of those names. A signal follows factTolerates, a stage follows factUndo, and a kind follows factReason.
const (
	factVoter             = "voter"
	factBeside            = "beside"
	factGain              = "gain"
	factPartial           = "partial"
	factBest              = "best"
	factAcceptedMemory    = "accepted_memory"
	factPermitted         = "permitted"
	factRanActive         = "ran_active"
	factPredictedTime     = "predicted_time"
	factFsyncBefore       = "fsync_before"
	factFsyncAfter        = "fsync_after"
	factWriteBefore       = "write_before"
	factWritePromised     = "write_promised"
	factWriteDestination  = "write_destination"
	factWriteSince        = "write_since"
	factStoredBy          = "stored_by"
	factFailedBeforeFence = "failed_before_fence"
	factMissedCheck       = "missed_check"
	factReplaces          = "replaces"
	factSuccessor         = "successor"
	factTolerates         = "tolerates_"
	factUndo              = "undo_"
	factReason            = "reason_"
)

// facts returns the operation's facts.
func (o Operation) facts() (f facts) {
	for _, d := range o.Figures {
		f.read(d)
	}
	return f
}

// updateFacts changes the operation's facts. It keeps the figures that it does not know.
func (o *Operation) updateFacts(change func(*facts)) {
	var f facts
	others := slices.DeleteFunc(slices.Clone(o.Figures), f.read)
	before := f.figures()
	change(&f)
	if after := f.figures(); !slices.Equal(before, after) {
		o.Figures = append(others, after...)
	}
}

// Reasons returns the operation's measured figures, without those that store its facts.
func (o Operation) Reasons() []Datum {
	return only(o.Figures, func(d Datum) bool { return !strings.HasPrefix(d.Name, factPrefix) })
}

// figures returns the facts as an operation stores them.
func (f facts) figures() (out []Datum) {
	mark := func(name, host string, at time.Time) {
		out = append(out, Datum{Name: factPrefix + name, Value: 1, Unit: "1", Peer: host, Since: at})
	}
	markIf := func(holds bool, name, host string) {
		if holds {
			mark(name, host, time.Time{})
		}
	}
	value := func(name string, v fitness.Figure, unit string) {
		out = append(out, Datum{Name: factPrefix + name, Value: v, Unit: unit})
	}
	seconds := func(name string, v fitness.Figure) {
		if v > 0 && v != fitness.Inf {
			value(name, v, "s")
		}
	}

	for _, host := range f.goal.Voters {
		mark(factVoter, host, time.Time{})
	}
	for _, host := range f.goal.Beside {
		mark(factBeside, host, time.Time{})
	}
	for _, s := range f.goal.Tolerated {
		mark(factTolerates+string(s), "", time.Time{})
	}
	markIf(f.goal.Gain, factGain, "")
	markIf(f.goal.Partial, factPartial, "")
	markIf(f.goal.Best, factBest, "")
	for _, host := range f.acceptedMemory {
		mark(factAcceptedMemory, host, time.Time{})
	}
	markIf(f.permitted, factPermitted, "")
	markIf(f.ranActive, factRanActive, "")
	if r := f.replacement; r != nil {
		mark(factReplaces, r.silent.host, r.silent.at)
		mark(factSuccessor, r.successor, time.Time{})
	}

	seconds(factPredictedTime, f.predicted)
	if f.fsyncBefore != nil {
		value(factFsyncBefore, *f.fsyncBefore, "s")
	}
	seconds(factWriteBefore, f.writes.Before)
	seconds(factWritePromised, f.writes.Promised)
	seconds(factWriteDestination, f.writes.AtDestination)
	for _, l := range f.levels {
		name := string(l.role) + string(l.signal)
		value(name+"_usual", l.usual, l.signal.Unit())
		value(name+"_tail", l.tail, l.signal.Unit())
	}

	markIf(f.storedBy != "", factStoredBy, f.storedBy)
	markIf(f.failedBeforeFence != "", factFailedBeforeFence, f.failedBeforeFence)
	if miss := f.missedCheck; miss != nil {
		mark(factMissedCheck, miss.host, miss.at)
	}
	markIf(f.undoKind != "", factReason+string(f.undoKind), "")
	for _, stage := range f.undo {
		mark(factUndo+stage.name, stage.host, stage.at)
	}
	if f.fsyncAfter != nil {
		value(factFsyncAfter, *f.fsyncAfter, "s")
	}
	seconds(factWriteSince, f.writes.Since)
	return out
}

// read takes in a figure, and reports whether it is a known fact.
func (f *facts) read(d Datum) bool {
	name, isFact := strings.CutPrefix(d.Name, factPrefix)
	if !isFact {
		return false
	}
	switch name {
	case factVoter:
		f.goal.Voters = append(f.goal.Voters, d.Peer)
	case factBeside:
		f.goal.Beside = append(f.goal.Beside, d.Peer)
	case factGain:
		f.goal.Gain = true
	case factPartial:
		f.goal.Partial = true
	case factBest:
		f.goal.Best = true
	case factAcceptedMemory:
		f.acceptedMemory = append(f.acceptedMemory, d.Peer)
	case factPermitted:
		f.permitted = true
	case factRanActive:
		f.ranActive = true
	case factPredictedTime:
		f.predicted = d.Value
	case factFsyncBefore:
		f.fsyncBefore = new(d.Value)
	case factFsyncAfter:
		f.fsyncAfter = new(d.Value)
	case factWriteBefore:
		f.writes.Before = d.Value
	case factWritePromised:
		f.writes.Promised = d.Value
	case factWriteDestination:
		f.writes.AtDestination = d.Value
	case factWriteSince:
		f.writes.Since = d.Value
	case factStoredBy:
		f.storedBy = d.Peer
	case factFailedBeforeFence:
		f.failedBeforeFence = d.Peer
	case factMissedCheck:
		f.missedCheck = &hostEvent{d.Peer, d.Since}
	case factReplaces:
		f.replacement = &replacement{silent: hostEvent{d.Peer, d.Since}}
	case factSuccessor: // it follows factReplaces
		if f.replacement != nil {
			f.replacement.successor = d.Peer
		}
	default:
		return f.readCompound(name, d)
	}
	return true
}

// readCompound is read for the names that contain a signal, a stage or a kind.
func (f *facts) readCompound(name string, d Datum) bool {
	cut := strings.Index(name, "_") + 1
	switch kind, rest := name[:cut], name[cut:]; levelRole(kind) {
	case factTolerates:
		f.goal.Tolerated = append(f.goal.Tolerated, fitness.Signal(rest))
	case factReason:
		f.undoKind = reason.UndoKind(rest)
	case factUndo:
		f.undo = append(f.undo, undoStage{rest, hostEvent{d.Peer, d.Since}})
	case incomingLevel, outgoingLevel, setbackLevel, undoneLevel:
		if signal, isUsual := strings.CutSuffix(rest, "_usual"); isUsual {
			f.levels = append(f.levels, keptLevel{levelRole(kind), fitness.Signal(signal), d.Value, d.Value})
		} else if last := len(f.levels) - 1; last >= 0 && rest == string(f.levels[last].signal)+"_tail" { // it follows the usual one
			f.levels[last].tail = d.Value
		} else {
			return false
		}
	default:
		return false
	}
	return true
}

// findUndoStage returns a stage, or nil if that has not begun.
func (o Operation) findUndoStage(name, host string) *undoStage {
	return lists.Find(o.facts().undo, func(s undoStage) bool { return s.name == name && s.host == host })
}
