package main

import (
	"cmp"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"suffrage/fitness"
	"suffrage/internal/address"
	"suffrage/internal/fleet"
	"suffrage/membership"
	"suffrage/membership/etcd"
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
	// Quorum is whether etcd works, who answers, and how many more voters can be lost.
	Quorum membership.Service `json:"quorum"`
	Hosts  []HostStatus       `json:"hosts"`
	// Controller is the one that leads, or null. Then ControllerNote is why.
	Controller     *etcd.Leadership `json:"controller"`
	ControllerNote string           `json:"controller_note,omitempty"`
	// Request is what the owner asked for and is not done yet.
	Request *membership.Request `json:"request,omitempty"`
	// Downtime is the host that is down on purpose.
	Downtime *membership.Downtime `json:"downtime,omitempty"`
	// Address is who has the fleet's address, if the settings have one.
	Address  *address.Shown      `json:"address,omitempty"`
	Decision membership.Decision `json:"decision"`

	filling   []string // those warnings that come first
	unjudged  bool     // no host runs an agent
	measuring string   // how far the first samples are, empty once there are enough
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
	// State is the verdict, or "down" if its voter does not answer.
	State string `json:"state"`
	// Figures are those of its own signals with full windows.
	Figures map[fitness.Signal]fitness.Figure `json:"figures,omitempty"`
	// Endpoint is its datastore endpoint.
	Endpoint *fitness.EndpointFacts `json:"endpoint,omitempty"`
	// Paths are how an overlay network reaches the other hosts from there.
	Paths []fitness.Path `json:"paths,omitempty"`
}

func newStatusCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "status",
		Short: "Show whether etcd works, and how fit each host is",
		Long: `Shows whether etcd works and how many more voters it can lose, then what Suffrage
would do now, and the verdict on each host. It changes nothing. It queries etcd
and the agents directly, so it works even when the controller is down, from any
host with a client certificate.

Exit codes: 0 the status was shown; 1 it could not be read, or with --exit-code
nobody knows whether etcd works; 2 wrong arguments or settings; 4 with
--exit-code, the quorum is lost; 5 with --exit-code, etcd works but cannot lose
another voter; 6 with --exit-code, a quorum answers but writes fail.`,
		Example: "  suffrage status\n  suffrage status --exit-code >/dev/null || echo look at it\n  suffrage status -o json | jq .decision.kind",
		Args:    cobra.NoArgs,
	}
	tell := c.Flags().Bool("exit-code", false, "exit with 4, 5 or 6 if etcd fails or is at risk")
	c.RunE = withFleet(func(c *cobra.Command, f *fleet.Client, _ []string) error {
		stop := f.ReportSlowGather()
		l, err := f.State(c.Context()) // the output itself warns of a split
		stop()
		if err != nil {
			return err
		}
		s := NewStatus(f, l)
		if s.Quorum.State != membership.ServiceLost && s.Quorum.State != membership.ServiceUnknown {
			stop := noteSlow(c, "Waiting for the host with the fleet's address")
			s.Address = f.VirtualIP(c.Context())
			stop()
		}
		if wantsJSON(c) {
			if err := printJSON(c.OutOrStdout(), s); err != nil {
				return err
			}
		} else {
			s.print(c.OutOrStdout())
		}
		if code := s.exitCode(); *tell && code != exitOK {
			return &exitError{code: code}
		}
		return nil
	})
	return c
}

func (s Status) exitCode() int {
	switch s.Quorum.State {
	case membership.ServiceSafe:
		return exitOK
	case membership.ServiceEdge:
		return exitEdge
	case membership.ServiceLost:
		return exitLost
	case membership.ServiceReadOnly:
		return exitWrites
	}
	return exitFailed
}

func NewStatus(f *fleet.Client, l fleet.State) Status {
	v := l.Inputs.View
	s := Status{At: l.Inputs.Now, Host: f.Settings.Host, ClusterID: v.ClusterID, Mode: l.Decision.Mode, Voters: l.Decision.Voters, Target: l.Inputs.Policy.Target,
		FitVoters: l.Decision.FitVoters, Tolerance: l.Decision.Tolerance, Quorum: membership.ServiceOf(l.Inputs), Controller: l.Controller, ControllerNote: l.ControllerNote, Request: l.Inputs.Request, Downtime: l.Inputs.Downtime, Decision: l.Decision, filling: membership.Filling(l.Inputs), unjudged: v.Trips != nil, measuring: measuring(l)}
	if f.Settings.Distro().OwnMember && f.Settings.AddressLost() {
		s.Decision.Warnings = append(slices.Clone(s.Decision.Warnings), f.Settings.Host+" has lost its address: restore it, or run here: sudo suffrage cluster readdress")
	}
	if r := l.Rollout; r != nil && r.Unfinished(l.Inputs.Now) {
		s.Decision.Warnings = append(slices.Clone(s.Decision.Warnings), doing(*r)+": suffrage rollout status")
	}
	verdicts := map[string]fitness.Verdict{}
	for _, d := range l.Decision.Verdicts {
		verdicts[d.Host] = d
	}
	for _, h := range v.Hosts {
		hs := HostStatus{Host: h.Name, Role: v.Role(h.Name), Zone: h.Facts.Zone, Mark: h.Mark, Agent: h.Reachable, Error: h.Error, Verdict: verdicts[h.Name], Endpoint: h.Facts.Endpoint, Paths: h.Facts.Paths}
		hs.Grade, hs.State = h.Grade(), s.Quorum.Word(hs.Verdict)
		hs.Figures = map[fitness.Signal]fitness.Figure{}
		for _, r := range l.Inputs.Readings {
			if r.Host == h.Name && r.Peer == "" && r.Count == fitness.WindowSize {
				hs.Figures[r.Signal] = r.Figure
			}
		}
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
