package report

import (
	"cmp"
	"math"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/membership"
)

// Version is the version of the JSON form of a Report: keys are added, never
// renamed. docs/3-activate/report.md describes it.
const Version = 1

// Report is what happened in a period.
type Report struct {
	Version int       `json:"version"`
	From    time.Time `json:"from"`
	To      time.Time `json:"to"`
	// Answer is whether mode active is worth it.
	Answer Answer `json:"answer"`
	// StayingPods has a line for each server on which the advised changes would leave pods now. It is absent
	// without K3s or drains, and if the report is made from named files.
	StayingPods []string `json:"staying_pods,omitempty"`
	// Obstacles has a line for each host that would stop or undo the advised changes now. It is absent if there is
	// none, or if the report is made from files.
	Obstacles []string `json:"obstacles,omitempty"`
	// Neighbours has a line for each thing of the owner's that the advised changes would break, with its remedy. It is
	// absent if there is none, or if the report is made from files.
	Neighbours []string `json:"neighbours,omitempty"`
	// Sources are where the timelines came from, and which could not be read.
	Sources []Source `json:"sources,omitempty"`
	// RecordedSeconds and UnknownSeconds are together the period.
	RecordedSeconds float64 `json:"recorded_seconds"`
	UnknownSeconds  float64 `json:"unknown_seconds"`
	// Moments are the lines that were read.
	Moments int `json:"moments"`
	// Unread are unreadable lines, Disordered those out of order because a clock was wrong.
	Unread     int `json:"unread,omitempty"`
	Disordered int `json:"disordered,omitempty"`
	// Changes are those of the decision.
	Changes int `json:"changes"`
	// Gaps are the 20 longest, by time.
	Gaps []Gap `json:"gaps"`
	// GapCount is how many gaps there are.
	GapCount int `json:"gap_count"`
	// Left are the hosts and series beyond 200 and 600, which are left out.
	Left int `json:"left,omitempty"`

	Kinds      []KindSpan      `json:"kinds"`
	Modes      []ModeSpan      `json:"modes"`
	Tolerance  []ToleranceSpan `json:"tolerance"`
	Plans      []MoveSpan      `json:"plans"`
	Operations []OperatedSpan  `json:"operations"`
	// Results are how operations ended, the oldest first. They come from etcd, so they are absent without a quorum, and if
	// the report is made from files.
	Results []Result `json:"results,omitempty"`
	// Refusals are at most 500. The code of the rest is "others".
	Refusals []RefusedSpan `json:"refusals"`
	// Asked is the time in which anything waited for the owner.
	Asked  Span     `json:"asked"`
	Hosts  []Host   `json:"hosts"`
	Series []Series `json:"series"`
	Effect Effect   `json:"effect"`
	// Destinations are the sets of voters that swaps led to, or would have led to. WithBest are
	// those that only the placement "best" would have reached.
	Destinations []DestinationSpan `json:"destinations"`
	WithBest     []DestinationSpan `json:"with_best"`
	Shared       []SharedSpan      `json:"shared"`
	// SlowReads are the voters whose measured reads took much longer than their predicted writes.
	SlowReads []SlowReadSpan `json:"slow_reads,omitempty"`

	kinds  []kindColumn
	writes *writeLines
	moves  *moveLog
}

// Gap is a time of which nothing is known.
type Gap struct {
	From    time.Time `json:"from"`
	To      time.Time `json:"to"`
	Seconds float64   `json:"seconds"`
}

// Move is a swap that was planned. Out is empty for more voters, In for fewer.
type Move struct {
	Out string `json:"out"`
	In  string `json:"in"`
	// Regrade is the host whose server would become To; nobody votes otherwise then.
	Regrade string        `json:"regrade,omitempty"`
	To      fitness.Grade `json:"to,omitempty"`
}

func (m Move) String() string {
	return membership.Plan{Out: m.Out, In: m.In, Regrade: m.Regrade, To: m.To}.String()
}

// Operated is an operation that was under way.
type Operated struct {
	Operation string        `json:"operation"`
	Out       string        `json:"out,omitempty"`
	In        string        `json:"in,omitempty"`
	Regrade   string        `json:"regrade,omitempty"`
	To        fitness.Grade `json:"to,omitempty"`
}

// Refused is a refusal without its figures.
type Refused struct {
	Code    membership.Code        `json:"code"`
	Kind    membership.RefusalKind `json:"kind"`
	Subject string                 `json:"subject,omitempty"`
}

// The spans of all that a period tells apart, those that held longest first.
type (
	KindSpan struct {
		Kind membership.Kind `json:"kind"`
		Span
	}
	ModeSpan struct {
		Mode string `json:"mode"`
		Span
	}
	ToleranceSpan struct {
		Tolerance int `json:"tolerance"`
		Span
	}
	MoveSpan struct {
		Move
		Span
	}
	OperatedSpan struct {
		Operated
		Span
	}
	RefusedSpan struct {
		Refused
		Span
	}
	CodeSpan struct {
		Code membership.Code `json:"code"`
		Span
	}
	LedSpan struct {
		Led
		Span
	}
	ReasonSpan struct {
		Reason string `json:"reason"`
		Span
	}
)

// Host is how a host did. Its verdicts are in seconds, as a voter and as a standby.
type Host struct {
	Host    string   `json:"host"`
	Mark    string   `json:"mark"`
	Voter   Statuses `json:"voter"`
	Standby Statuses `json:"standby"`
	// Reasons are why it was not fit.
	Reasons []ReasonSpan `json:"reasons"`

	strip *[Columns]stripColumn
}

// Statuses are seconds.
type Statuses struct {
	Fit      float64 `json:"fit"`
	Marginal float64 `json:"marginal"`
	Unfit    float64 `json:"unfit"`
	Unknown  float64 `json:"unknown"`
}

func statusesOf(d [len(statuses)]time.Duration) Statuses {
	return Statuses{d[0].Seconds(), d[1].Seconds(), d[2].Seconds(), d[3].Seconds()}
}

// Sum is all of them.
func (s Statuses) Sum() float64 { return s.Fit + s.Marginal + s.Unfit + s.Unknown }

// Series is the p99 of a pair or a disk over time.
type Series struct {
	Signal fitness.Signal `json:"signal"`
	Host   string         `json:"host"`
	Peer   string         `json:"peer,omitempty"`
	// Limit is the voters' limit.
	Limit        fitness.Figure `json:"limit"`
	KnownSeconds float64        `json:"known_seconds"`
	OverSeconds  float64        `json:"over_seconds"`
	// Median and P95 are the p99 that it kept for half and for 95 % of the known time, Worst is
	// the highest.
	Median fitness.Figure `json:"median"`
	P95    fitness.Figure `json:"p95"`
	Worst  fitness.Figure `json:"worst"`
	Points []Point        `json:"points"`

	low, high *[Columns]fitness.Figure
}

// Point is the lowest and the highest p99 of one part of the period, which has 240 parts.
type Point struct {
	At   time.Time      `json:"at"`
	Low  fitness.Figure `json:"low"`
	High fitness.Figure `json:"high"`
}

// Effect is what acting would have changed.
type Effect struct {
	Voters []UnfitVoter `json:"voters"`
	// StoodBySeconds is how long a voter was unfit for a whole window while a fit candidate was
	// there. PlannedSeconds is how long a swap was planned.
	StoodBySeconds float64 `json:"stood_by_seconds"`
	PlannedSeconds float64 `json:"planned_seconds"`
	// HeldBy are the refusals meanwhile.
	HeldBy []CodeSpan `json:"held_by"`
	Commit Commit     `json:"commit"`
	// Leaders are the times in which another leader would have been clearly faster. Writes is how
	// long a write took, and would have taken, in these times.
	Leaders []LedSpan `json:"leaders"`
	Writes  Compared  `json:"writes"`
}

// Led is a leader, and the voter that would have been a better one.
type Led struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// UnfitVoter is a voter that was unfit for a whole window, with the times as in Effect.
type UnfitVoter struct {
	Host           string  `json:"host"`
	Unfit          Span    `json:"unfit"`
	StoodBySeconds float64 `json:"stood_by_seconds"`
	PlannedSeconds float64 `json:"planned_seconds"`
}

// Commit compares how long a write takes at the slowest voter, before and after the planned swaps.
type Commit struct {
	// CountedSeconds are compared, MissingSeconds are not, for lack of figures.
	CountedSeconds float64 `json:"counted_seconds"`
	MissingSeconds float64 `json:"missing_seconds"`
	// LeaderOutSeconds is how long the outgoing voter led.
	LeaderOutSeconds float64 `json:"leader_out_seconds"`
	// LoweredSeconds and RaisedSeconds are how long writes with one voter down would have been
	// faster, and slower.
	LoweredSeconds float64 `json:"lowered_seconds"`
	RaisedSeconds  float64 `json:"raised_seconds"`
	// Led is with the leader of that time, AnyLeader with the worst one, OneLost with one voter
	// down.
	Led       Compared `json:"led"`
	AnyLeader Compared `json:"any_leader"`
	OneLost   Compared `json:"one_lost"`
}

// Compared is the same figure before and after.
type Compared struct {
	Before Shares `json:"before"`
	After  Shares `json:"after"`
}

// Shares are the figures that were kept for half and for 95 % of the time.
type Shares struct {
	Median fitness.Figure `json:"median"`
	P95    fitness.Figure `json:"p95"`
}

// Report ends the period and says what it came to.
func (p *Period) Report() Report {
	p.close()
	r := Report{Version: Version, From: p.from.UTC(), To: p.to.UTC(), RecordedSeconds: p.recorded.Seconds(), UnknownSeconds: p.unknown.Seconds(),
		Moments: p.moments, Disordered: p.disordered, Changes: p.changes, Gaps: p.longestGaps(), GapCount: p.gapCount,
		Left:  len(p.hosts.left) + len(p.series.left),
		Hosts: []Host{}, Series: []Series{}, Effect: p.effectReport(), kinds: p.kinds[:],
		Destinations: p.destinations.report(), WithBest: p.withBest.report()}
	r.Answer, r.writes, r.moves = p.trial.answer(), &p.writes, &p.moves
	r.Shared = longestFirst(&p.shared, cmp.Compare, func(k fitness.Signal, s Span) SharedSpan { return SharedSpan{k, s} })
	r.SlowReads = p.slowReads.report()
	r.Kinds = longestFirst(&p.spoken, cmp.Compare, func(k membership.Kind, s Span) KindSpan { return KindSpan{k, s} })
	r.Modes = longestFirst(&p.modes, cmp.Compare, func(k string, s Span) ModeSpan { return ModeSpan{k, s} })
	r.Tolerance = longestFirst(&p.tolerance, cmp.Compare, func(k int, s Span) ToleranceSpan { return ToleranceSpan{k, s} })
	r.Plans = moveSpans(&p.plans)
	r.Operations = longestFirst(&p.operations, func(a, b Operated) int { return cmp.Compare(a.Operation, b.Operation) }, func(k Operated, s Span) OperatedSpan { return OperatedSpan{k, s} })
	r.Refusals = longestFirst(&p.refusals, func(a, b Refused) int {
		return cmp.Or(cmp.Compare(a.Code, b.Code), cmp.Compare(a.Subject, b.Subject), cmp.Compare(a.Kind, b.Kind))
	}, func(k Refused, s Span) RefusedSpan { return RefusedSpan{k, s} })
	if s := p.refusals.rest; s != nil {
		r.Refusals = append(r.Refusals, RefusedSpan{Refused{Code: "others"}, *s})
	}
	if s := p.asked.of[true]; s != nil {
		r.Asked = *s
	}
	for _, name := range p.hosts.sorted() {
		r.Hosts = append(r.Hosts, p.host(name))
	}
	for _, k := range p.series.worstFirst() {
		r.Series = append(r.Series, p.seriesReport(k))
	}
	return r
}

func moveSpans(moves *spans[Move]) []MoveSpan {
	return longestFirst(moves, func(a, b Move) int {
		return cmp.Or(cmp.Compare(a.Out, b.Out), cmp.Compare(a.In, b.In), cmp.Compare(a.Regrade, b.Regrade), cmp.Compare(a.To, b.To))
	}, func(k Move, s Span) MoveSpan { return MoveSpan{k, s} })
}

func codeSpans(codes *spans[membership.Code]) []CodeSpan {
	return longestFirst(codes, cmp.Compare, func(c membership.Code, s Span) CodeSpan { return CodeSpan{c, s} })
}

func (p *Period) longestGaps() []Gap {
	gaps := slices.Clone(p.gaps)
	slices.SortStableFunc(gaps, func(a, b Gap) int { return cmp.Compare(b.Seconds, a.Seconds) })
	gaps = gaps[:min(len(gaps), maxGaps)]
	slices.SortFunc(gaps, func(a, b Gap) int { return a.From.Compare(b.From) })
	for i := range gaps {
		gaps[i].From, gaps[i].To = gaps[i].From.UTC(), gaps[i].To.UTC()
	}
	return append([]Gap{}, gaps...)
}

// maxReasons bounds the reasons told of one host.
const maxReasons = 20

func (p *Period) host(name string) Host {
	s := p.hosts.of[name]
	reasons := longestFirst(&s.reasons, cmp.Compare, func(k string, s Span) ReasonSpan { return ReasonSpan{k, s} })
	return Host{Host: name, Mark: s.mark, Voter: statusesOf(s.voter), Standby: statusesOf(s.standby), Reasons: reasons[:min(len(reasons), maxReasons)], strip: &s.strip}
}

func (p *Period) seriesReport(k seriesKey) Series {
	s := p.series.of[k]
	out := Series{Signal: k.signal, Host: k.a, Peer: k.b, Limit: s.limit, KnownSeconds: s.total.Seconds(), OverSeconds: s.over.Seconds(),
		Median: s.at(0.5), P95: s.at(0.95), Worst: s.worst, Points: []Point{}, low: &s.low, high: &s.high}
	for c := range s.low {
		if !math.IsNaN(float64(s.low[c])) {
			at := p.from.Add(time.Duration(float64(p.to.Sub(p.from)) * float64(c) / Columns))
			out.Points = append(out.Points, Point{at.UTC().Truncate(time.Second), s.low[c], s.high[c]})
		}
	}
	return out
}
