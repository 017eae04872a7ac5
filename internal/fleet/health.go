package fleet

import (
	"suffrage/internal/rules/diagnosis"
	"suffrage/membership"
	"suffrage/membership/quorum"
)

// HealthState is the fleet's health in a word. The values are stable.
type HealthState string

// The states of the fleet's own cluster, and then those with a cluster on the other side of a restore.
const (
	HealthOK           HealthState = "healthy"
	HealthDegraded     HealthState = "degraded"      // etcd works, but the marks or records cannot be read, or a K3s is broken
	HealthNoController HealthState = "no-controller" // etcd works, but no controller leads
	HealthDataDiffer   HealthState = "data-differ"   // etcd works, but the voters store different data
	HealthAtRisk       HealthState = "at-risk"       // etcd cannot lose another voter
	HealthWritesFail   HealthState = "writes-fail"
	HealthQuorumLost   HealthState = "quorum-lost"
	HealthUnknown      HealthState = "unknown"
	HealthSplit        HealthState = "split" // several clusters answer at the fleet's endpoints

	HealthOldClusterRuns HealthState = "old-cluster-runs"
	HealthReplaced       HealthState = "replaced"
)

var healthTitles = map[HealthState]string{
	HealthOK:             "Healthy",
	HealthDegraded:       "Degraded",
	HealthNoController:   "No controller",
	HealthDataDiffer:     "Data differ",
	HealthAtRisk:         "At risk",
	HealthWritesFail:     "Writes fail",
	HealthQuorumLost:     "Quorum lost",
	HealthUnknown:        "Unknown",
	HealthSplit:          "Split",
	HealthOldClusterRuns: "Old cluster runs",
	HealthReplaced:       "Replaced",
}

// Health is the one verdict on the fleet. The first line of status and top shows it, and so does the web UI.
// The exit code of status follows from it.
type Health struct {
	// State is the verdict. docs/5-trouble/symptoms.md explains each value.
	State HealthState `json:"state"`
	// Own is the verdict without the cluster on the other side of a restore. It differs from State only
	// if that is "old-cluster-runs" or "replaced".
	Own HealthState `json:"own"`
	// NoController is set if no controller leads, although etcd could elect one.
	NoController bool `json:"no_controller,omitempty"`
}

// Health judges the fleet. Views show the result, and add no judgement of their own.
func (l State) Health() Health {
	quorum := quorum.ServiceOf(l.Inputs).State
	h := Health{NoController: l.LacksController() && quorum != membership.ServiceReadOnly} // an election needs writes
	switch {
	case len(l.Inputs.View.Clusters) > 1:
		h.Own = HealthSplit
	case quorum == membership.ServiceLost:
		h.Own = HealthQuorumLost
	case quorum == membership.ServiceReadOnly:
		h.Own = HealthWritesFail
	case quorum == membership.ServiceEdge:
		h.Own = HealthAtRisk
	case quorum != membership.ServiceSafe:
		h.Own = HealthUnknown
	case l.Inputs.View.HasDifferingData():
		h.Own = HealthDataDiffer
	case h.NoController:
		h.Own = HealthNoController
	case l.Decision.Mode == membership.UnknownMode: // for example, no API server runs
		h.Own = HealthDegraded
	case l.hasBrokenK3s():
		h.Own = HealthDegraded
	default:
		h.Own = HealthOK
	}
	switch other := l.OtherCluster; { // it comes first, because any other word would hide that two clusters take writes
	case other == nil:
		h.State = h.Own
	case other.Newer:
		h.State = HealthReplaced
	default:
		h.State = HealthOldClusterRuns
	}
	return h
}

// Title is the verdict in the words of all views.
func (h Health) Title() string {
	if h.State == HealthAtRisk && h.NoController {
		return "No controller, at risk"
	}
	return healthTitles[h.State]
}

// WithoutOtherCluster returns the verdict on the fleet's own cluster alone.
func (h Health) WithoutOtherCluster() Health {
	h.State = h.Own
	return h
}

// Quorum says who answers, and what to do about it. A replaced cluster gets no next step: nobody should repair
// or reset it before choosing between the two.
func (l State) Quorum() quorum.Service {
	s := diagnosis.Quorum(l.Inputs)
	if l.OtherCluster != nil && l.OtherCluster.Newer {
		s.SetNext(nil)
	}
	return s
}
