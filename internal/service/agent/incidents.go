package agent

import (
	"context"
	"errors"
	"net/http"
	"path/filepath"
	"sync"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/rtt"
	"suffrage/internal/service/incidentlog"
	"suffrage/probes"
)

const (
	incidentsName = "incidents.json"
	// leaderTimeout limits a read of etcd's metrics that only asks for the leader.
	leaderTimeout = 2 * time.Second
	// silentAfter is how many pings a peer loses in a row before the agent checks its own leader.
	silentAfter = 2
	// maxIncidentsAnswer is in bytes. A record in memory can have longer texts than fit its file.
	maxIncidentsAnswer = 8 * incidentlog.MaxBytes
)

func (a *Agent) newIncidentRecorder() *incidentlog.Recorder {
	policy := a.o.Incidents.Policy
	policy.Period = a.o.Config.Period
	return incidentlog.New(incidentlog.Options{Name: a.o.Host, File: filepath.Join(a.o.Config.Dir, incidentsName),
		Host: incidentHost{a}, Policy: policy, Units: a.o.Incidents.Units, Log: a.log})
}

// listCrashes returns the crashes for a report, by its clock. The incidents follow the wall clock.
func (a *Agent) listCrashes(reportTime int64) []int64 {
	crashes := a.incidents.Crashes()
	if crashes == nil {
		return nil
	}
	times := make([]int64, len(crashes))
	for i, at := range crashes {
		times[i] = reportTime - max(0, time.Since(at).Microseconds())
	}
	return times
}

// incidentHost is incidentlog.Host. It only reads the agent's store.
type incidentHost struct{ *Agent }

func (h incidentHost) Limits() fitness.Limits {
	if h.o.Incidents.Limits == nil {
		return fitness.DefaultLimits()
	}
	return h.o.Incidents.Limits()
}

func (h incidentHost) Facts() fitness.Facts {
	s := h.store
	s.mu.Lock()
	facts := fitness.Facts{Disk: s.facts.Disk, DiskFree: s.facts.DiskFree, Symptoms: s.sampler.FilterSymptoms(s.facts.Symptoms)}
	for _, w := range h.disks {
		facts.Probes = append(facts.Probes, w.probe.ProbeStatus)
	}
	s.mu.Unlock()

	facts.ShuttingDown = h.o.Maintenance.ShuttingDown != nil && h.o.Maintenance.ShuttingDown()
	return facts
}

func (h incidentHost) Readings() (readings []fitness.Reading) {
	c, limits := fitness.Context{Host: h.o.Host, Period: h.o.Config.Period.Std()}, h.Limits()

	s := h.store
	s.mu.Lock()
	var all []fitness.Series
	for _, g := range s.rings {
		if g.signal.Spec().Slows() {
			series := g.series(0)
			series.Summaries = s.record.summariesAfter(seriesKey{g.signal, g.peer}, 0)
			all = append(all, series)
		}
	}
	if m := s.facts.Member; m != nil { // its start strains the disk
		c.NotBefore = time.UnixMicro(m.Started).Add(limits.ElectionTimeout.Std() * 5)
	}
	c.Now = time.UnixMicro(s.now())
	s.mu.Unlock()

	for _, series := range all {
		if series.Signal == fitness.Stall {
			c.Standstills = fitness.FindStandstills(series, c.Period)
		}
	}
	for _, series := range all {
		c.Limit = limits.For(series.Signal, 0)
		r := fitness.Read(series, c)
		r.Record = fitness.ReadRecord(series, c, nil)
		readings = append(readings, r)
	}
	return readings
}

func (h incidentHost) Etcd() incidentlog.Etcd {
	e := incidentlog.Etcd{Listens: h.symptoms.Listens(), WasLeaderless: h.member.leaderless.Load(), Restarts: int(h.member.starts.Load())}

	h.store.mu.Lock()
	defer h.store.mu.Unlock()
	if m := h.store.facts.Member; m != nil && m.Started != 0 {
		e.Started = time.Now().Add(time.Duration(m.Started-h.store.now()) * time.Microsecond)
	}
	for _, g := range h.store.rings {
		if g.signal == fitness.RTT && g.lostInRow >= silentAfter {
			e.SilentPeers++
		}
	}
	return e
}

func (h incidentHost) HasLeader(ctx context.Context) (bool, error) { return h.member.hasLeader(ctx) }

// hasLeader asks etcd now. It records nothing, so no verdict depends on how often it runs.
func (m *memberWatcher) hasLeader(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, leaderTimeout)
	defer cancel()
	page, err := probes.FetchEtcdMetrics(ctx, m.client, m.url)
	return err == nil && !page.Leaderless, err
}

func (h incidentHost) AskPeers(ctx context.Context) (peers incidentlog.Peers) {
	client := NewClient(h.o.Key, h.roster.Load)
	defer client.Close()
	ctx, cancel := rtt.WithTimeout(ctx, 2*leaderTimeout, rtt.Connect+rtt.Request)
	defer cancel()

	hosts := h.peerHosts()
	answers, errs := make([]leaderAnswer, len(hosts)), make([]error, len(hosts))
	var asked sync.WaitGroup
	for i, peer := range hosts {
		asked.Go(func() {
			errs[i] = client.call(ctx, peer.Name, request{method: http.MethodGet, path: "/v1/leader"}, decodeJSON(&answers[i], maxSmallAnswer))
		})
	}
	asked.Wait()

	for i, peer := range hosts {
		switch {
		case errs[i] != nil && statusOf(errs[i]) == 0: // an agent that answers with an error is not silent
			peers.Silent = append(peers.Silent, peer.Name)
		case answers[i].HasLeader:
			peers.WithLeader = append(peers.WithLeader, peer.Name)
		case answers[i].Stopped:
			peers.Stopped = append(peers.Stopped, peer.Name)
		}
	}
	return peers
}

// leaderAnswer is the state of a host's etcd.
type leaderAnswer struct {
	HasLeader bool `json:"has_leader"`
	// Stopped: the host has a datastore and no fence, but no etcd listens.
	Stopped bool `json:"stopped,omitempty"`
}

// serveLeader answers GET /v1/leader. A host without a leader learns from it whether only itself is cut off.
func (a *Agent) serveLeader(w http.ResponseWriter, req *http.Request) {
	hasLeader, err := a.member.hasLeader(req.Context())
	answer := leaderAnswer{HasLeader: hasLeader}

	if errors.Is(err, probes.ErrNotListening) && a.o.Etcd.Standing != nil {
		s, err := a.o.Etcd.Standing()
		answer.Stopped = err == nil && s.Datastore && s.Fence == ""
	}
	a.writeJSON(w, answer)
}

// serveIncidents answers GET /v1/incidents with this host's record.
func (a *Agent) serveIncidents(w http.ResponseWriter, _ *http.Request) {
	a.writeJSON(w, a.incidents.Record())
}

// Incidents asks a host's agent for its record. If that fails, the record says why. It ends with the context.
func (c *Client) Incidents(ctx context.Context, name string) incidentlog.Record {
	var r incidentlog.Record
	err := c.call(ctx, name, request{method: http.MethodGet, path: "/v1/incidents"}, decodeJSON(&r, maxIncidentsAnswer))
	if err != nil {
		r = incidentlog.Record{Error: err.Error()}
	}
	return r.Clean()
}
