package cause

import (
	"slices"
	"time"

	"suffrage/internal/k3s/nextstart"
	"suffrage/internal/rules/catalog"
	"suffrage/internal/rules/drastic"
	"suffrage/internal/rules/incident"
)

// This file tells package drastic what the evidence shows, so that it can decide on the steps that lose data or a host.

const (
	// restartWindow is for the next starts of K3s, which often get over an error.
	restartWindow = 30 * time.Second
	// hopefulStart without the error may yet succeed, as after a repair.
	hopefulStart = time.Minute
	// quorumWindow is for peers that reboot, or that somebody switches on.
	quorumWindow = 10 * time.Minute
)

// gateRepairs gives each finding the drastic steps that may be shown beside the others, and no further one.
func (e Evidence) gateRepairs(found []Finding) []Finding {
	for i := range found {
		f := &found[i]
		switch row := f.Cause.row(); {
		case row.Repairs != nil && e.Server != nil:
			f.withRemedy(row.AdviseWithRepairs(f.Host, e.Server.datastore(), e.describeTrouble(*f, found)))
		case f.Next.Risk() != "":
			f.withRemedy(drastic.Filter(f.Next, e.describeTrouble(*f, found)))
		}
	}
	return found
}

func (e Evidence) describeTrouble(f Finding, found []Finding) drastic.Trouble {
	t := drastic.Trouble{Lasts: true, Age: e.findLoggedAge(f), Window: restartWindow, EmptyStart: e.PredictEmptyStart(f.Host)}
	t.HasGentlerCause = e.hasRecentDiskError() || slices.ContainsFunc(found, func(other Finding) bool {
		isPeerDown := other.Host != f.Host && other.Cause.IsOutage()
		hidesPeers := f.Cause == NoQuorum && other.Cause.IsHardware()
		return other.Cause != f.Cause && (other.Cause.CanStopServer() || isPeerDown || hidesPeers)
	})

	v := e.voter(f.Host)
	switch s := e.serverOf(v); {
	case f.Cause == NoQuorum && v.Unready.mayBeLastSurvivor():
		t.Window, t.Age = quorumWindow, max(t.Age, v.Unready.For.Duration())
		if s != nil {
			t.Age = max(t.Age, s.Starting.Duration())
		}
	case f.Cause == NoQuorum:
		t.HasGentlerCause = true
	case s == nil || s.Unit == nil:
	case s.Unit.IsRunning && s.Now.Sub(s.LastErrorAt) > hopefulStart:
		t.Lasts = false
	case s.Unit.Restarts > 1: // a container has no journal
		t.Age = max(t.Age, e.Period.Duration())
	}
	return t
}

// CanStopServer reports whether the cause can explain a server that does not work. Others only slow it down, or only say that it fails.
func (c Cause) CanStopServer() bool { return c.row().Rank <= 1 && c != Restarts }

// findLoggedAge returns for how long the journal has shown a finding's cause. The time since its last line does not count, because
// the start that has followed may yet succeed.
func (e Evidence) findLoggedAge(f Finding) (age time.Duration) {
	for _, i := range e.listRecentIncidents() {
		if Cause(i.Cause) == f.Cause {
			age = max(age, i.Until.Sub(i.Time))
		}
	}
	return age
}

// hasRecentDiskError reports whether the datastore's disk may return wrong data, as with a loose cable.
func (e Evidence) hasRecentDiskError() bool {
	return slices.ContainsFunc(e.listRecentIncidents(), func(i incident.Incident) bool { return Cause(i.Cause) == DiskFails })
}

func (e Evidence) listRecentIncidents() []incident.Incident {
	if e.Past == nil || e.Server == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(e.Past.Incidents), func(i incident.Incident) bool {
		return e.Server.Now.Sub(i.Until) > incident.Recent+e.Period.Duration()
	})
}

// PredictEmptyStart returns what K3s would do on a host at a start without its datastore. If the host's settings are unknown, it
// may found a cluster.
func (e Evidence) PredictEmptyStart(host string) nextstart.Outcome {
	canJoin := e.Server != nil && e.Server.Name == host && e.Server.CanJoin
	return nextstart.Predict(nextstart.Evidence{Role: nextstart.Server, Datastore: nextstart.Missing, WouldFound: !canJoin}).Outcome
}

func (s *Server) datastore() catalog.Datastore {
	switch {
	case s.External != "":
		return catalog.External
	case s.SQLite != nil:
		return catalog.SQLite
	}
	return catalog.Etcd
}
