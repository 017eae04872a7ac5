package page

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"suffrage/fitness"
	"suffrage/internal/fleet"
	"suffrage/internal/service/incidentlog"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/quorum"
)

// HostModel is one host with its windows.
type HostModel struct {
	Version    int             `json:"version"`
	At         time.Time       `json:"at"`
	AgeSeconds float64         `json:"age_seconds"`
	Host       membership.Host `json:"host"`
	Role       string          `json:"role"`
	Mark       string          `json:"mark"`
	Verdict    fitness.Verdict `json:"verdict"`
	// State is the verdict, or "down" if its voter does not answer, or else "crashing" if its K3s keeps crashing,
	// or "no-k3s" if its K3s was uninstalled.
	State string `json:"state"`
	// Incidents is what its agent remembers of the last two days. It is absent until the agent has been asked.
	Incidents *incidentlog.Record `json:"incidents,omitempty"`
	// Windows are those that can make the host unfit, then the others.
	Windows []Window `json:"windows"`
}

// Recorded returns the readings that have a record.
func (m HostModel) Recorded() (out []fitness.Reading) {
	for _, w := range m.Windows {
		if w.Reading.Record != nil {
			out = append(out, w.Reading)
		}
	}
	return out
}

// Window is the newest window of a signal.
type Window struct {
	// Reading is its judgement.
	Reading fitness.Reading `json:"reading"`
	Unit    string          `json:"unit"`
	// Gates: it can make the host unfit.
	Gates bool `json:"gates"`
	// Limit is that for the host's role.
	Limit fitness.Figure `json:"limit"`
	// Samples are the newest 100, oldest first, in the signal's unit. "inf" is a lost ping, null a
	// failed sample.
	Samples []*fitness.Figure `json:"samples"`
	// Since is when the oldest of them was taken.
	Since time.Time `json:"since,omitzero"`

	excuse       string
	beforeChange int // how many of the samples are older than the present members
}

// Excuse says why a window that is past its limit does not make the host unfit. It is empty for other windows.
func (w Window) Excuse() string { return w.excuse }

var errNoHost = errors.New("page: the host list has no host of that name")

// HostOf makes the model of one host.
func HostOf(l fleet.State, name string, now time.Time) (HostModel, error) {
	h, ok := l.Inputs.View.HostNamed(name)
	if !ok {
		return HostModel{}, errNoHost
	}
	row := view.NewHostStatus(l, quorum.ServiceOf(l.Inputs), h)
	m := HostModel{Version: ModelVersion, At: l.Inputs.Now, AgeSeconds: max(0, now.Sub(l.Inputs.Now).Seconds()), Host: h,
		Role: row.Role, Mark: markOf(l, h), Verdict: row.Verdict, State: row.State, Incidents: l.IncidentsOf(name), Windows: []Window{}}
	type key struct {
		signal fitness.Signal
		peer   string
	}
	series := map[key][]fitness.Sample{}
	if l.Series != nil {
		for _, s := range l.Series(name) {
			series[key{s.Signal, s.Peer}] = s.Samples
		}
	}
	for _, r := range l.Inputs.Readings {
		if r.Host != name {
			continue
		}
		w := Window{Reading: r, Unit: r.Signal.Unit(), Gates: r.Signal.Gates(), Limit: r.Limit.Voter, excuse: excuseOf(l.Decision, r)}
		all := series[key{r.Signal, r.Peer}]
		all = all[max(0, len(all)-fitness.WindowSize):]
		if w.Samples = samplesOf(r.Signal, all); len(all) > 0 {
			w.Since = time.UnixMicro(all[0].At).UTC()
		}
		for _, s := range all {
			if s.At < l.Inputs.View.MembershipSince.UnixMicro() {
				w.beforeChange++
			}
		}
		if m.Role == "standby" {
			w.Limit = r.Limit.Candidate
		}
		m.Windows = append(m.Windows, w)
	}
	place := func(w Window) int {
		return slices.IndexFunc(fitness.Signals(), func(s fitness.Spec) bool { return s.Signal == w.Reading.Signal })
	}
	slices.SortStableFunc(m.Windows, func(a, b Window) int {
		return cmp.Or(cmp.Compare(place(a), place(b)), cmp.Compare(a.Reading.Signal, b.Reading.Signal), cmp.Compare(a.Reading.Peer, b.Reading.Peer))
	})
	return m, nil
}

// excuseOf mostly names the other end of a slow link, because a slow host slows the links of all others.
func excuseOf(d membership.Decision, r fitness.Reading) string {
	isBlamed := func(host string) bool {
		return slices.ContainsFunc(view.VerdictOf(d, host).Reasons, func(why fitness.Reason) bool {
			return why.Signal == r.Signal && why.Band == fitness.Over
		})
	}
	switch {
	case r.Band != fitness.Over, isBlamed(r.Host):
		return ""
	case r.Peer != "" && isBlamed(r.Peer):
		return "slow because of " + r.Peer
	}
	return "past limit, but not counted against " + r.Host
}

func samplesOf(sig fitness.Signal, all []fitness.Sample) []*fitness.Figure {
	out := []*fitness.Figure{}
	for _, s := range all {
		var f *fitness.Figure
		switch {
		case s.State == fitness.Lost && sig.OfPair():
			f = new(fitness.Inf)
		case s.State == fitness.Measured:
			f = new(fitness.Figure(s.Value))
		}
		out = append(out, f)
	}
	return out
}
