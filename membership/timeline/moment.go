// Package timeline has the short form of a decision that the controller records, and that the report reads. It is pure.
package timeline

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/strict"
	"suffrage/membership"
)

// MomentVersion is the version of the JSON form of a Moment. People keep these files for
// months, so fields are added but never renamed. docs/reference/inputs.md describes the form.
const MomentVersion = 1

// MaxMoment is the most bytes that one line of a timeline may have. A thousand hosts with seven
// voters take half a megabyte.
const MaxMoment = 4 << 20

// Moment is one line of the timeline: what a round saw and decided, in short.
type Moment struct {
	// Version is that of this form: 1.
	Version int       `json:"version"`
	At      time.Time `json:"at"`
	// Next is the longest time to the next moment. A longer silence means that nobody looked.
	Next fitness.Duration `json:"next"`
	// Changes is how often the decision has changed since the previous moment.
	Changes int             `json:"changes,omitempty"`
	Mode    string          `json:"mode"`
	Kind    membership.Kind `json:"kind"`
	// Out and In are those of the plan, or of the open operation.
	Out       string `json:"out,omitempty"`
	In        string `json:"in,omitempty"`
	Operation string `json:"operation,omitempty"`
	// Regrade is the host whose grade the plan or the open operation changes, To its new grade.
	Regrade  string          `json:"regrade,omitempty"`
	To       fitness.Grade   `json:"to,omitempty"`
	Refusals []MomentRefusal `json:"refusals,omitempty"`
	// Voters are the hosts that vote. Leader is the one that leads, if all voters agree on it.
	// A member without a host has its name or ID here.
	Voters    []string       `json:"voters"`
	Leader    string         `json:"leader,omitempty"`
	FitVoters int            `json:"fit_voters"`
	Tolerance int            `json:"tolerance"`
	Hosts     []MomentHost   `json:"hosts"`
	Limits    fitness.Limits `json:"limits"`
	// Figures are two p99 for each signal and host ("rtt h1 h2", "wal_fsync h1"): the present
	// one, and the worst since the previous moment, in seconds.
	Figures map[string]Reach `json:"figures,omitempty"`
	// Outlook is not part of the line.
	Outlook Outlook `json:"-"`
}

// MomentRefusal is a refusal without its texts.
type MomentRefusal struct {
	Code    membership.Code        `json:"code"`
	Kind    membership.RefusalKind `json:"kind"`
	Subject string                 `json:"subject,omitempty"`
}

// MomentHost is a host with its verdict.
type MomentHost struct {
	Host   string         `json:"host"`
	Status fitness.Status `json:"status"`
	Whole  bool           `json:"whole,omitempty"`
	// Mark is the owner's mark, in one word.
	Mark string `json:"mark"`
	// Reasons are the signals that keep the host from being fit, with the peer of a pair: "rtt
	// h2". A signal without samples is a reason only for the status "unknown".
	Reasons []string `json:"reasons,omitempty"`
}

// Reach is a p99: the present one, and the worst of all rounds since the previous moment.
type Reach [2]fitness.Figure

// FigureKey names a figure of a moment: "rtt h1 h2", "wal_fsync h1".
func FigureKey(s fitness.Signal, host, peer string) string {
	return strings.TrimRight(string(s)+" "+host+" "+peer, " ")
}

// timedSignals are the signals that have a p99. A moment has figures only for these.
var timedSignals = []fitness.Signal{fitness.RTT, fitness.WALFsync, fitness.BackendCommit, fitness.Stall}

// MomentOf summarizes one round as a line of the timeline. The worst figure is the present one.
func MomentOf(in membership.Inputs, d membership.Decision) Moment {
	m := Moment{Version: MomentVersion, At: in.Now, Mode: d.Mode, Kind: d.Kind, FitVoters: d.FitVoters, Tolerance: d.Tolerance,
		Voters: []string{}, Hosts: []MomentHost{}, Limits: in.Policy.Limits, Figures: map[string]Reach{}}
	m.Outlook = Outlook{At: m.At, Destination: d.Destination, WithBest: d.WithBest,
		Shared: d.Shared, SlowReads: d.SlowReads(), Placement: cmp.Or(in.Policy.Placement, membership.PlaceByLimits)}
	if p := d.Plan; p != nil {
		m.Out, m.In, m.Regrade, m.To = p.Out, p.In, p.Regrade, p.To
	}
	if o := d.Operation; o != nil {
		m.Out, m.In, m.Operation, m.Regrade, m.To = o.Out, o.In, o.ID, o.Regrade, o.To
	}
	for _, r := range d.Refusals {
		m.Refusals = append(m.Refusals, MomentRefusal{r.Code, r.Kind, r.Subject})
	}
	leader := in.View.Leader()
	for _, v := range in.View.Voters() {
		m.Voters = append(m.Voters, v.Label())
		if leader != "" && v.ID == leader {
			m.Leader = v.Label()
		}
	}
	slices.Sort(m.Voters)
	for _, v := range d.Verdicts {
		h := MomentHost{Host: v.Host, Status: v.Status, Whole: v.Whole}
		if host, ok := in.View.HostNamed(v.Host); ok {
			h.Mark = host.Mark.Word()
		}
		for _, r := range v.Reasons {
			if r.Band != fitness.Unknown || v.Status == fitness.StatusUnknown {
				h.Reasons = append(h.Reasons, strings.TrimRight(string(r.Signal)+" "+r.Peer, " "))
			}
		}
		m.Hosts = append(m.Hosts, h)
	}
	for _, r := range in.VoterReadings() {
		if r.Band != fitness.Unknown && slices.Contains(timedSignals, r.Signal) {
			f := roundFigure(r.Figure)
			m.Figures[FigureKey(r.Signal, r.Host, r.Peer)] = Reach{f, f}
		}
	}
	return m
}

// roundFigure keeps three digits: no probe is more precise, and lines stay short.
func roundFigure(f fitness.Figure) fitness.Figure {
	if math.IsInf(float64(f), 0) || math.IsNaN(float64(f)) {
		return f
	}
	short, _ := strconv.ParseFloat(strconv.FormatFloat(float64(f), 'e', 2, 64), 64)
	return fitness.Figure(short)
}

// Same reports whether the two moments differ only in figures and times.
func (m Moment) Same(o Moment) bool {
	return m.Mode == o.Mode && m.Kind == o.Kind && m.Out == o.Out && m.In == o.In && m.Operation == o.Operation &&
		m.Regrade == o.Regrade && m.To == o.To && m.Outlook.same(o.Outlook) &&
		m.Leader == o.Leader && m.FitVoters == o.FitVoters && m.Tolerance == o.Tolerance &&
		slices.Equal(m.Refusals, o.Refusals) && slices.Equal(m.Voters, o.Voters) &&
		slices.EqualFunc(m.Hosts, o.Hosts, func(a, b MomentHost) bool {
			return a.Host == b.Host && a.Status == b.Status && a.Whole == b.Whole && a.Mark == b.Mark
		})
}

// Worsen raises the worst figures to those of earlier rounds.
func (m Moment) Worsen(before map[string]Reach) {
	for k, r := range m.Figures {
		m.Figures[k] = Reach{r[0], max(r[1], before[k][1])}
	}
}

// Append appends the moment as one line.
func (m Moment) Append(b []byte) ([]byte, error) {
	line, err := json.Marshal(m)
	if err != nil {
		return b, fmt.Errorf("membership: write moment: %w", err)
	}
	return append(append(b, line...), '\n'), nil
}

// ReadMoment reads one line strictly. It refuses an unknown key, another version, a moment
// without its time, and anything after the value.
func ReadMoment(line []byte) (Moment, error) {
	var m Moment
	if err := strict.JSON(line, MaxMoment, &m); err != nil || m.Version != MomentVersion {
		return Moment{}, fmt.Errorf("membership: moment: %w", strict.ExplainVersion(line, MomentVersion, err))
	}
	switch {
	case m.At.IsZero():
		return Moment{}, errors.New(`membership: moment: it has no time "at"`)
	case m.Next <= 0:
		return Moment{}, errors.New(`membership: moment: "next" must be more than 0`)
	}
	for _, k := range slices.Sorted(maps.Keys(m.Figures)) {
		if m.Figures[k][0] < 0 || m.Figures[k][1] < m.Figures[k][0] {
			return Moment{}, fmt.Errorf("membership: moment: figure %.80q: the worst is below the one of now, or below 0", k)
		}
	}
	return m, nil
}

// Change is the kind of the plan or the open operation of that moment. In a timeline, the
// removal of a dead voter looks like shrinking.
func (m Moment) Change() membership.ChangeKind {
	return membership.Plan{Out: m.Out, In: m.In, To: m.To}.Change()
}
