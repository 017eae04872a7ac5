package page

import (
	"cmp"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/fleet"
	"suffrage/internal/rules/address"
	"suffrage/internal/rules/event"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/quorum"
	"suffrage/membership/rollout"
)

// ModelVersion is the version of the JSON schema.
const ModelVersion = 1

// Model is what the web UI shows, and what GET /v1/fleet gives. Lists are never null.
type Model struct {
	Version int `json:"version"`
	// At is when the fleet was measured, AgeSeconds how long ago that is.
	At         time.Time `json:"at"`
	AgeSeconds float64   `json:"age_seconds"`
	// Host is the one whose controller answers. Leads: this controller leads. Another one queries
	// the fleet itself.
	Host  string `json:"host"`
	Leads bool   `json:"leads"`
	// Controller is where the leading controller runs, ControllerSince since when. ControllerNote
	// is why that is unknown.
	Controller      string    `json:"controller,omitempty"`
	ControllerSince time.Time `json:"controller_since,omitzero"`
	ControllerNote  string    `json:"controller_note,omitempty"`

	ClusterID string `json:"cluster_id"`
	Mode      string `json:"mode"`
	// Paused is the newest pause or resume. Its value is true during a pause.
	Paused *membership.Say `json:"paused,omitempty"`
	// Health is the verdict on the fleet, as in "suffrage status".
	Health fleet.Health `json:"health"`
	Quorum Quorum       `json:"quorum"`
	// OtherCluster is set if a restore has replaced this cluster, or if the cluster that this one replaced runs.
	OtherCluster *fleet.OtherCluster `json:"other_cluster,omitempty"`
	// Hosts are the leader, the voters and the learner, then the others by name.
	Hosts []Host `json:"hosts"`
	// Links are the pairs of hosts of which one votes.
	Links []Link `json:"links"`
	// Decision is as in "suffrage plan".
	Decision membership.Decision `json:"decision"`
	Request  *membership.Request `json:"request,omitempty"`
	// Downtime is the host that is in maintenance.
	Downtime *membership.Downtime `json:"downtime,omitempty"`
	// Rollout is the rollout that runs, or that stopped by itself in the last day.
	Rollout *rollout.Rollout `json:"rollout,omitempty"`
	// Address is who has the virtual IP, if the fleet has one.
	Address *address.Shown `json:"address,omitempty"`
	// Backups are those of each host that answers and has a key, or a failure.
	Backups []view.Backup `json:"backups"`
	// Authority is where the CA and its copies are, if the fleet has a signed host list.
	Authority *fleet.Authority `json:"authority,omitempty"`
	// Operations are the open one, then the newest.
	Operations []membership.Operation `json:"operations"`
	// Events are the newest 200.
	Events []Event `json:"events"`

	now          time.Time // of the serving, for ages
	answer       view.Answer
	standbyLinks []Link // the pairs of which neither votes
	former       fleet.FormerServers
	leaseWait    string
	canUndo      bool
}

// Host is a host at a glance.
type Host struct {
	Name    string `json:"name"`
	Address string `json:"address"`
	Zone    string `json:"zone,omitempty"`
	// Role is "leader", "voter", "learner", "standby" or "unknown".
	Role string `json:"role"`
	// Grade is how much of a K3s server it runs.
	Grade fitness.Grade `json:"grade,omitempty"`
	// Mark is the owner's: "pinned", "eligible", "ineligible", "unmanaged", or "unknown" while
	// etcd cannot be read.
	Mark string `json:"mark"`
	// Agent: it answered. Error is why not.
	Agent bool   `json:"agent"`
	Error string `json:"error,omitempty"`
	// Responding: its member answered a request that needs a quorum; null without a member.
	// MemberError is why not.
	Responding  *bool           `json:"responding"`
	MemberError string          `json:"member_error,omitempty"`
	Verdict     fitness.Verdict `json:"verdict"`
	// State is the verdict, or "down" if its voter does not answer, or else "crashing" if its K3s keeps crashing,
	// or "no-k3s" if its K3s was uninstalled.
	State string `json:"state"`
	// OnPurpose: its owner took it down.
	OnPurpose bool `json:"on_purpose,omitempty"`
	// Worst are the worst full windows, one for each signal that can make the host unfit.
	Worst []Worst `json:"worst"`

	own   []view.OwnFigure
	shown view.HostVerdict
}

// Word is the host's verdict as status words it.
func (h Host) Word() string { return h.shown.Word }

// Severity selects the colour and the glyph of that verdict.
func (h Host) Severity() string { return h.shown.Severity.String() }

// Why is what status says beside that verdict.
func (h Host) Why() string { return h.shown.Why }

// Figures are those in the table of hosts. Unlike Worst, they leave out the links to slower hosts.
func (h Host) Figures() []view.OwnFigure { return h.own }

// Silent reports whether the host has a member that does not answer.
func (h Host) Silent() bool { return h.Responding != nil && !*h.Responding }

// Votes reports whether the host holds a vote.
func (h Host) Votes() bool { return h.Role == "leader" || h.Role == "voter" }

// Worst is the worst figure of a signal.
type Worst struct {
	Signal fitness.Signal `json:"signal"`
	// Known: a window is full. Otherwise Figure means nothing.
	Known  bool           `json:"known"`
	Figure fitness.Figure `json:"figure"`
	Unit   string         `json:"unit"`
	// Peer is the other end of a pair.
	Peer string `json:"peer,omitempty"`
	// Blamed: it makes the host unfit. A slow pair is mostly the fault of one end.
	Blamed bool `json:"blamed"`
}

// Of makes the model of a look, as it is shown at now.
func Of(l fleet.State, host string, seen []event.Event, now time.Time) Model {
	leader := cmp.Or(l.Controller, &etcd.Leadership{})
	v, d := l.Inputs.View, l.Decision
	m := Model{Version: ModelVersion, At: l.Inputs.Now, AgeSeconds: max(0, now.Sub(l.Inputs.Now).Seconds()), Host: host, Leads: l.Leads,
		Controller: leader.Host, ControllerSince: leader.Since, ControllerNote: l.ControllerNote, ClusterID: v.ClusterID, Mode: d.Mode,
		Paused: l.Inputs.Policy.Paused, Health: l.Health(), Quorum: quorumOf(l), OtherCluster: l.OtherCluster, Decision: d,
		Request: l.Inputs.Request, Downtime: l.Inputs.Downtime, Address: l.Address, now: now, former: l.FormerServers}
	m.answer, m.leaseWait = view.NewAnswer(l), l.LeaseWait
	m.canUndo = l.Inputs.Open != nil && membership.WhyNotUndo(l.Inputs) == nil
	m.Hosts, m.Operations = hostsOf(l, m.Quorum.Service, m.answer), operationsOf(l)
	m.Links, m.standbyLinks = linksOf(l)
	m.Events, m.Backups, m.Authority = eventsOf(l, seen), append([]view.Backup{}, view.BackupsOf(v.Hosts)...), l.Authority
	if l.Rollout != nil && l.Rollout.Unfinished(l.Inputs.Now) {
		m.Rollout = l.Rollout
	}
	return m
}

// Answer is what status says first.
func (m Model) Answer() view.Answer { return m.answer }

// LeaseWait says why the leading controller waits for the Lease, or is empty.
func (m Model) LeaseWait() string { return m.leaseWait }

// CanUndo reports whether the preview would accept an undo of the open operation.
func (m Model) CanUndo() bool { return m.canUndo }

// AllLinks are the links of the voters, and then those between the standbys.
func (m Model) AllLinks() []Link { return slices.Concat(m.Links, m.standbyLinks) }

// WriteTimesSource says where the write times of the operations come from. It is empty if they have none.
func (m Model) WriteTimesSource() string {
	if !slices.ContainsFunc(m.Operations, view.HasWriteTimes) {
		return ""
	}
	return view.WriteTimesSource
}

// FormerServers are those that still run pods.
func (m Model) FormerServers() fleet.FormerServers { return m.former }

// Safeguards say where the backups and the CA are. The answer has what is wrong with them.
func (m Model) Safeguards() (lines []string) {
	if line := view.DescribeNewestBackup(m.Backups, m.now); line != "" {
		lines = append(lines, line)
	}
	if a := m.Authority; a != nil && !a.Outdated {
		if len(m.Backups) == 0 {
			lines = append(lines, "no host sends backups")
		}
		lines = append(lines, view.DescribeAuthority(a.Host, a.Holders))
	}
	return lines
}

func hostsOf(l fleet.State, service quorum.Service, answer view.Answer) []Host {
	out := []Host{}
	for _, h := range l.Inputs.View.Hosts {
		row := view.NewHostStatus(l, service, h)
		s := Host{Name: row.Host, Address: h.Address, Zone: row.Zone, Role: row.Role, Grade: row.Grade, Mark: markOf(l, h),
			Agent: row.Agent, Error: row.Error, Verdict: row.Verdict, State: row.State, shown: answer.Verdicts[h.Name]}
		s.OnPurpose = l.Inputs.DowntimeOf(h.Name) != nil
		for _, m := range l.Inputs.View.Members {
			if m.Host == h.Name {
				s.Responding, s.MemberError = &m.Responding, m.Error
			}
		}
		for _, sig := range fitness.Signals() {
			if sig.Gates {
				s.Worst = append(s.Worst, worstOf(l.Inputs, s.Verdict, sig.Signal))
			}
		}
		out = append(out, s)
	}
	for _, sig := range fitness.Signals() {
		if sig.Gates {
			figures := view.OwnFigures(l.Inputs, l.Decision, sig.Signal)
			for i := range out {
				out[i].own = append(out[i].own, figures[out[i].Name])
			}
		}
	}
	order := []string{"leader", "voter", "learner", "standby", "unknown"}
	slices.SortStableFunc(out, func(a, b Host) int {
		// The leader is among the voters: rows that change places are hard to read.
		return cmp.Or(cmp.Compare(max(slices.Index(order, a.Role), 1), max(slices.Index(order, b.Role), 1)), cmp.Compare(a.Name, b.Name))
	})
	return out
}

// markOf is the mark in a word: while etcd is away, "unmanaged" would be a guess.
func markOf(l fleet.State, h membership.Host) string {
	if l.Inputs.View.Error != "" {
		return "unknown"
	}
	return h.Mark.Word()
}

func worstOf(in membership.Inputs, v fitness.Verdict, sig fitness.Signal) Worst {
	w := Worst{Signal: sig, Unit: sig.Unit()}
	if r := view.WorstReading(in, v.Host, sig); r != nil {
		w.Known, w.Figure = true, r.Figure
		if w.Peer = r.Peer; w.Peer == v.Host {
			w.Peer = r.Host
		}
	}
	w.Blamed = slices.ContainsFunc(v.Reasons, func(r fitness.Reason) bool { return r.Signal == sig && r.Band == fitness.Over })
	return w
}

// operationsOf puts the open one first. One that was recorded and is still in the
// journal has ended.
func operationsOf(l fleet.State) []membership.Operation {
	out := []membership.Operation{}
	open := RoundOf(l).Open()
	if open != nil && !slices.ContainsFunc(l.Inputs.Operations, func(op membership.Operation) bool { return op.ID == open.ID }) {
		out = append(out, *open)
	}
	ended := slices.Clone(l.Inputs.Operations)
	slices.SortStableFunc(ended, func(a, b membership.Operation) int { return b.Begun.Compare(a.Begun) })
	return append(out, ended...)
}
