package view

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/address"
	"suffrage/internal/rules/cause"
	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/quorum"
)

// Status is what `suffrage status -o json` prints.
type Status struct {
	At time.Time `json:"at"`
	// Host is the one that was asked.
	Host      string `json:"host"`
	ClusterID string `json:"cluster_id"`
	Mode      string `json:"mode"`
	Voters    int    `json:"voters"`
	Target    int    `json:"target"`
	Leader    string `json:"leader"`
	// FitVoters is how many voters are fit or marginal. Tolerance is how many more can be lost if
	// only those count.
	FitVoters int `json:"fit_voters"`
	Tolerance int `json:"tolerance"`
	// Paused is the newest pause or resume. Its value is true during a pause.
	Paused *membership.Say `json:"paused,omitempty"`
	// ReplaceSilentAfter is how long a voter may be silent before mode active replaces it; absent if it waits for you.
	ReplaceSilentAfter fitness.Duration `json:"replace_silent_after,omitempty"`
	// Health is the verdict on the fleet.
	Health fleet.Health `json:"health"`
	// Quorum is whether etcd works, who answers, and how many more voters can be lost.
	Quorum quorum.Service `json:"quorum"`
	Hosts  []HostStatus   `json:"hosts"`
	// Findings are the causes of the voters' trouble, the most important first. They move no vote.
	Findings []cause.Finding `json:"findings,omitempty"`
	// Controller is the one that leads, or null. Then ControllerNote is why.
	Controller     *etcd.Leadership `json:"controller"`
	ControllerNote string           `json:"controller_note,omitempty"`
	// OtherCluster is set if a restore has replaced this cluster, or if the cluster that this one replaced runs.
	OtherCluster *fleet.OtherCluster `json:"other_cluster,omitempty"`
	// Request is what the owner asked for and is not done yet.
	Request *membership.Request `json:"request,omitempty"`
	// Downtime is the host that is in maintenance.
	Downtime *membership.Downtime `json:"downtime,omitempty"`
	// StandbysDown are more hosts in maintenance. They have no vote, and have passed the lock on.
	StandbysDown []membership.Downtime `json:"standbys_down,omitempty"`
	// Backup is the newest bundle, in a fleet that init made. Its time is zero if there is none.
	Backup *etcd.Bundle `json:"backup,omitempty"`
	// Backups are those of each host that answers and has a key, or a failure.
	Backups []Backup `json:"backups,omitempty"`
	// Setup is what is still to set up, in a fleet that init made. It is absent while a voter is silent.
	Setup []SetupStep `json:"setup,omitempty"`
	// FormerServers have lost their vote within a week, and one of them still runs pods.
	FormerServers fleet.FormerServers `json:"former_servers,omitempty"`
	// Address is who has the virtual IP, if the settings have one.
	Address *address.Shown `json:"address,omitempty"`
	// Authority is where the CA and its copies are, if the fleet has a signed host list.
	Authority *fleet.Authority    `json:"authority,omitempty"`
	Decision  membership.Decision `json:"decision"`

	state       fleet.State
	interrupted []string         // root commands of this host
	local       []diagnosis.Item // what this host's settings show
}

// HostStatus is one host.
type HostStatus struct {
	Host string `json:"host"`
	// Role is "leader", "voter", "learner", "standby" or "unknown".
	Role string `json:"role"`
	Zone string `json:"zone,omitempty"`
	// Grade is how much of a K3s server it runs.
	Grade fitness.Grade   `json:"grade,omitempty"`
	Mark  membership.Mark `json:"mark"`
	// Agent: it answered.
	Agent   bool            `json:"agent"`
	Error   string          `json:"error,omitempty"`
	Verdict fitness.Verdict `json:"verdict"`
	// State is the verdict, or "down" if its voter does not answer, or else "crashing" if its K3s keeps crashing,
	// or "no-k3s" if its K3s was uninstalled.
	State string `json:"state"`
	// Figures are those of its own signals with full windows.
	Figures map[fitness.Signal]fitness.Figure `json:"figures,omitempty"`
	// Endpoint is its datastore endpoint.
	Endpoint *fitness.EndpointFacts `json:"endpoint,omitempty"`
	// Paths are how an overlay network reaches the other hosts from there.
	Paths []fitness.Path `json:"paths,omitempty"`
}

// NewHostStatus makes a host's row. status, top, explain and the web UI all show this one.
func NewHostStatus(l fleet.State, service quorum.Service, h membership.Host) HostStatus {
	row := HostStatus{
		Host: h.Name, Role: l.Inputs.View.Role(h.Name), Zone: h.Facts.Zone, Grade: h.Grade(), Mark: h.Mark,
		Agent: h.Reachable, Error: h.Error, Endpoint: h.Facts.Endpoint, Paths: h.Facts.Paths,
		Verdict: VerdictOf(l.Decision, h.Name), Figures: map[fitness.Signal]fitness.Figure{},
	}
	isRemembered := slices.ContainsFunc(service.Silent, func(s membership.Silence) bool { return s.Voter == h.Name })
	if row.Role == membership.UnknownRole && isRemembered {
		row.Role = "voter"
	}
	if row.State = service.Word(row.Verdict); row.State != quorum.Down && l.KeepsCrashing(h.Name) {
		row.State = fleet.Crashing
	}
	if row.State != quorum.Down && l.LacksK3s(h.Name) {
		row.State = fleet.NoK3s
	}
	for _, r := range l.Inputs.Readings {
		if r.Host == h.Name && r.Peer == "" && r.Count == fitness.WindowSize {
			row.Figures[r.Signal] = r.Figure
		}
	}
	return row
}

// VerdictOf returns a decision's verdict about a host. Without one its status is unknown.
func VerdictOf(d membership.Decision, host string) fitness.Verdict {
	for _, v := range d.Verdicts {
		if v.Host == host {
			return v
		}
	}
	return fitness.Verdict{Host: host}
}

// NewStatus projects the state for the host with these settings.
func NewStatus(cfg settings.Settings, l fleet.State) Status {
	v := l.Inputs.View
	s := Status{At: l.Inputs.Now, Host: cfg.Host, ClusterID: v.ClusterID, Mode: l.Decision.Mode, Voters: l.Decision.Voters,
		Target: l.Inputs.Policy.Target, FitVoters: l.Decision.FitVoters, Tolerance: l.Decision.Tolerance, Health: l.Health(), Quorum: l.Quorum(),
		Controller: l.Controller, ControllerNote: l.ControllerNote, OtherCluster: l.OtherCluster, Request: l.Inputs.Request,
		Downtime: l.Inputs.Downtime, StandbysDown: l.Inputs.StandbysDown, Address: l.Address, Decision: l.Decision,
		Paused: l.Inputs.Policy.Paused, ReplaceSilentAfter: l.Inputs.Policy.ReplaceSilentAfter, state: l}

	var local []string
	// With agent.listen a K3s host may be reached at an address that none of its interfaces has.
	if d := cfg.Distro(); (d.OwnMember || d.Embedded && cfg.Agent.Listen == "") && cfg.AddressLost() {
		local = append(local, fmt.Sprintf("%s has lost its address: restore it, or run here: %s",
			cfg.Host, advice.Sudo("suffrage cluster readdress")))
	}
	local = append(local, SettingsWarnings(cfg, v)...)
	if l.LacksMarkPolicy {
		local = append(local, markPolicyWarning())
	}
	s.local = warningItems(v, local)

	if r := l.Rollout; r != nil && r.Unfinished(l.Inputs.Now) {
		s.Decision.Warn("rollout-unfinished", fmt.Sprintf("%s: %s", RolloutSummary(*r), advice.Run("suffrage rollout status")))
	}
	s.Decision.Warn("local-problem", local...)
	s.Decision.Warn("peer-certificate", peerCertificateWarnings(v)...)
	s.Decision.Warn("endpoint-problem", endpointWarnings(v)...)
	s.Decision.Warn("annotation-problem", annotationWarnings(v)...)
	for _, c := range restoreClaimCautions(l) {
		s.Decision.Warn(c.Code, c.Text.String())
	}
	s.Findings, s.Backups = diagnosis.Find(l.Inputs), BackupsOf(v.Hosts)
	for _, h := range v.Hosts {
		hs := NewHostStatus(l, s.Quorum, h)
		if hs.Role == "leader" {
			s.Leader = h.Name
		}
		s.Hosts = append(s.Hosts, hs)
	}
	place := func(h HostStatus) int {
		return slices.Index([]string{"leader", "voter", "learner", "standby", "unknown"}, h.Role)
	}
	slices.SortStableFunc(s.Hosts, func(a, b HostStatus) int {
		return cmp.Compare(place(a), place(b))
	})
	return s
}

// WarnFirst adds warnings that come before all others.
func (s *Status) WarnFirst(warnings []string) {
	if len(warnings) > 0 { // an empty list must not become null in JSON
		s.interrupted = slices.Concat(warnings, s.interrupted)
		later := s.Decision.Cautions
		s.Decision.Cautions = nil
		s.Decision.Warn("command-interrupted", warnings...)
		s.Decision.SetCautions(append(s.Decision.Cautions, later...))
	}
}
