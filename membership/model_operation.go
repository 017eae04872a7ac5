package membership

import (
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/lists"
	"suffrage/membership/reason"
)

// Outcome is how an operation ended.
type Outcome string

const (
	// Completed: the plan was carried out.
	Completed Outcome = "completed"
	// Undone: the change was undone, and the earlier voters vote again.
	Undone Outcome = "undone"
	// Stopped: the owner stopped it, and it was not undone.
	Stopped Outcome = "stopped"
)

// Stop is the owner's command to stop an operation where it is. The members stay as they are
// then. If a removal is still requested, it is withdrawn first, and fenced voters are unfenced.
// A request to undo an operation has the same fields.
type Stop struct {
	Operation string    `json:"operation"`
	By        string    `json:"by"`
	At        time.Time `json:"at"`
	Reason    string    `json:"reason,omitempty"`
}

// Operation is a plan that was started. While it is open, it is in the Lease's record. Later it
// is in the history. It never shows what has been done: the View does.
type Operation struct {
	ID string `json:"id"`
	// Out loses its vote, and In gets one. Growing has no Out, shrinking has no In.
	Out string `json:"out,omitempty"`
	In  string `json:"in,omitempty"`
	// Dead: Out is removed as dead. Nobody takes its place in this operation.
	Dead bool `json:"dead,omitempty"`
	// Regrade is the host whose grade changes, To its new grade, and Member the ID of its
	// member. Then there is neither Out nor In.
	Regrade string        `json:"regrade,omitempty"`
	To      fitness.Grade `json:"to,omitempty"`
	Member  string        `json:"member,omitempty"`
	// OutMember is the ID of the old member. InMember is that of the new one, once it is known.
	OutMember string `json:"out_member,omitempty"`
	InMember  string `json:"in_member,omitempty"`
	// InPeer is the peer URL of In. It identifies the learner if nobody answered when it was
	// added.
	InPeer string `json:"in_peer,omitempty"`
	// By is "controller", or the person who asked.
	By string `json:"by,omitempty"`
	// Why is the reason. Figures are the figures behind it. Those whose name begins with "goal_"
	// store other facts, such as the goal of its plan and its write times.
	Why     string  `json:"why,omitempty"`
	Figures []Datum `json:"figures,omitempty"`
	// ClusterID is the ID of the cluster. MembersBefore and MembersAfter are the IDs of its
	// members at the start and at the end, sorted.
	ClusterID     string   `json:"cluster_id,omitempty"`
	MembersBefore []string `json:"members_before,omitempty"`
	MembersAfter  []string `json:"members_after,omitempty"`
	// WorstBefore and WorstAfter are the worst p99 round trips among the voters, in seconds.
	WorstBefore *fitness.Figure `json:"worst_before,omitempty"`
	WorstAfter  *fitness.Figure `json:"worst_after,omitempty"`
	// Outcome is how it ended; absent while it is open.
	Outcome Outcome   `json:"outcome,omitempty"`
	Begun   time.Time `json:"begun,omitzero"`
	Ended   time.Time `json:"ended,omitzero"`
	// TurnedBack is why it is undone.
	TurnedBack string `json:"turned_back,omitempty"`
	// Steps are those that were begun, in order.
	Steps []StepRecord `json:"steps,omitempty"`
	// Snapshot is the snapshot that was saved for it.
	Snapshot *SnapshotRef `json:"snapshot,omitempty"`
	// Unsaved are the hosts that could not save it. The one that tried last is at the end.
	Unsaved []string `json:"unsaved,omitempty"`
	// Unable are the hosts whose agents answer but could not carry out an order. They count as
	// silent.
	Unable []string `json:"unable,omitempty"`
	// SoakedSince is when all voters became healthy. They have been so since, except for one missed check of an API server.
	SoakedSince time.Time `json:"soaked_since,omitzero"`
	// Asked is when the removal of Out was requested.
	Asked time.Time `json:"asked,omitzero"`
	// Called is when the last order was given that may still have an effect.
	Called time.Time `json:"called,omitzero"`
	// Unfenced is when the old host was last ordered to lift its fence. Such an order may take
	// effect late, and then lift a newer fence.
	Unfenced time.Time `json:"unfenced,omitzero"`
	// Term is the term of the controller that wrote this. Resumed is when that controller took
	// over from another one.
	Term    uint64    `json:"term,omitempty"`
	Resumed time.Time `json:"resumed,omitzero"`
}

// ByController is the author of a change that nobody requested. The controller began it because of the
// readings.
const ByController = "controller"

// StepRecord is a step that was begun.
type StepRecord struct {
	Name  string    `json:"name"`
	Begun time.Time `json:"begun"`
	Ended time.Time `json:"ended,omitzero"`
	// Note is what last delayed it.
	Note string `json:"note,omitempty"`
}

// SnapshotRef is a saved snapshot.
type SnapshotRef struct {
	Host     string `json:"host"`
	File     string `json:"file"`
	Revision int64  `json:"revision"`
	Size     int64  `json:"size"`
	Hash     string `json:"hash"`
}

// PredictedTime returns how long a swap was expected to take when it began, or 0 if that was not recorded.
func (o Operation) PredictedTime() time.Duration {
	return time.Duration(float64(o.facts().predicted) * float64(time.Second))
}

// End returns the operation as the history stores it, with its outcome and the members at its end. An operation
// that has already ended stays as it was recorded.
func End(in Inputs, op Operation, o Outcome) Operation {
	if !op.Open() {
		return op
	}
	op = *op.clone()
	op.enterStep(RecordStep, in.Now).Ended = in.Now
	op.Outcome, op.Ended, op.MembersAfter = o, in.Now, in.View.memberIDs()
	return op
}

// Title says what the operation does, in the words of Plan.String.
func (o Operation) Title() string {
	return Plan{Out: o.Out, In: o.In, Dead: o.Dead, OutMember: o.OutMember, Regrade: o.Regrade, To: o.To}.String()
}

// About returns the hosts that the operation changes.
func (o Operation) About() []string {
	return slices.DeleteFunc([]string{o.Out, o.In, o.Regrade}, func(h string) bool { return h == "" })
}

// Open reports whether the operation is under way.
func (o Operation) Open() bool { return o.Outcome == "" }

// undoKind returns the kind of the reason why the operation is undone, or "" if that is unknown. Only the sentence is
// stored if 0.3.0 or an earlier release began the undo.
func (o Operation) undoKind() reason.UndoKind {
	if kind := o.facts().undoKind; kind != "" {
		return kind
	}
	return reason.ParseUndoKind(o.TurnedBack)
}

// excusesNewcomer reports whether another host made the operation fail. Then the host that was to get the vote
// is not quarantined.
func (o Operation) excusesNewcomer() bool {
	return o.undoKind() == reason.SettingsNotSent || o.undoKind() == reason.DrainTimedOut
}

// Failed reports whether it ended without doing what was planned.
func (o Operation) Failed() bool { return o.Outcome == Undone || o.Outcome == Stopped }

// clone returns a copy whose steps and lists of hosts can change without changing the original.
func (o Operation) clone() *Operation {
	o.Steps, o.Unsaved, o.Unable = slices.Clone(o.Steps), slices.Clone(o.Unsaved), slices.Clone(o.Unable)
	return &o
}

// enterStep records that a step is under way, and ends the others. If the operation returns to a step,
// the step keeps its record. So there are at most as many records as steps.
func (o *Operation) enterStep(name string, now time.Time) *StepRecord {
	for i := range o.Steps {
		if s := &o.Steps[i]; s.Ended.IsZero() {
			s.Ended = now
		}
	}
	named := func(s StepRecord) bool { return s.Name == name }
	if !slices.ContainsFunc(o.Steps, named) {
		o.Steps = append(o.Steps, StepRecord{Name: name, Begun: now})
	}
	r := lists.Find(o.Steps, named)
	r.Ended = time.Time{}
	return r
}

// noteDelay records what delays the present step.
func (o *Operation) noteDelay(text string) {
	for i := range o.Steps {
		if o.Steps[i].Ended.IsZero() {
			o.Steps[i].Note = text
		}
	}
}

// lastDelay returns the note of the newest step that was delayed. Without one it refers to the log.
func (o Operation) lastDelay() string {
	for _, s := range slices.Backward(o.Steps) {
		if s.Note != "" {
			return s.Note
		}
	}
	return "see the controller's log"
}

// stepBegan returns when a step first began. It is zero if the step has not begun.
func (o Operation) stepBegan(name string) time.Time { return o.stepRecord(name).Begun }

// isNewMember reports whether the operation added this member: it was not there before, and has the incoming
// host's peer URL.
func (o Operation) isNewMember(x Member) bool {
	joinBegan := o.Change().Gives() && !o.stepBegan(joinStep).IsZero()
	return joinBegan && !slices.Contains(o.MembersBefore, x.ID) && slices.Contains(x.PeerURLs, o.InPeer)
}

// stepEnded returns when a step last ended. It is zero while the step is under way, or if it has not begun.
func (o Operation) stepEnded(name string) time.Time { return o.stepRecord(name).Ended }

// stepRecord returns the record of a step, or the zero value if the step has not begun.
func (o Operation) stepRecord(name string) StepRecord {
	i := slices.IndexFunc(o.Steps, func(s StepRecord) bool { return s.Name == name })
	if i < 0 {
		return StepRecord{}
	}
	return o.Steps[i]
}

// Permitted reports whether the operation continues in every mode. Its request was permitted, or the owner has
// asked to undo it.
func (o Operation) Permitted() bool { return o.facts().permitted }

// permit lets the operation continue in every mode.
func (o *Operation) permit() {
	o.updateFacts(func(f *facts) { f.permitted = true })
}

// WorstFsync returns the worst p99 of the voters' fsyncs before and after the operation, in seconds. Each is nil if it
// was not recorded.
func (o Operation) WorstFsync() (before, after *fitness.Figure) {
	f := o.facts()
	return f.fsyncBefore, f.fsyncAfter
}

// isCleanUpOnly reports whether the operation only cleans up a host whose member is already removed.
func (o Operation) isCleanUpOnly() bool { return o.Dead && o.OutMember == "" }

// wasStepDownOrdered reports whether the outgoing server was ordered to step down.
func (o Operation) wasStepDownOrdered() bool {
	return o.Out != "" && !o.stepBegan(regradeStep).IsZero()
}

// drainedHost returns the host that the operation drains if drains are on, or "".
func (o Operation) drainedHost() string { return hostLosingAPIServer(o.Change(), o.Out, o.Regrade) }

// WriteTimes say whether an operation was worth it. Each is the mean time of a write over the clients of all voters, in
// seconds. It is computed from measured round trips and fsyncs, and is absent if it was not recorded.
type WriteTimes struct {
	// Before is the time with the earlier voters and their leader, by the hosts' records.
	Before fitness.Figure `json:"before,omitempty"`
	// Promised is the time that the same records predicted for the new voters and their best leader.
	Promised fitness.Figure `json:"promised,omitempty"`
	// AtDestination is the time that they predicted for the destination; absent unless that needs more swaps.
	AtDestination fitness.Figure `json:"at_destination,omitempty"`
	// Since is the time with the new voters and their leader, by the medians of a window after the change.
	Since fitness.Figure `json:"since,omitempty"`
}

// WriteTimes returns the write times that the operation has recorded.
func (o Operation) WriteTimes() WriteTimes { return o.facts().writes }

// HasRemovedMember reports whether the operation has ended, and has removed its outgoing member. It reads only what every
// release records.
func (o Operation) HasRemovedMember() bool {
	if o.Open() || o.OutMember == "" {
		return false
	}
	if o.Outcome == Completed {
		return true
	}

	// An operation withdraws its request before it ends. So a later removal is somebody else's.
	if slices.Contains(o.MembersAfter, o.OutMember) {
		return false
	}

	// An undo clears Asked. If the request takes effect anyway, the operation begins its clean-up.
	return !o.Asked.IsZero() || !o.stepBegan(cleanUpStep).IsZero()
}
