package control

import (
	"cmp"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/membership"
	"suffrage/membership/rollout"
)

// changeLabels are the labels that say what a plan or an operation does to which host. Prometheus
// leaves out empty labels. So a swap has out and in, and a regrade has regrade and to.
var changeLabels = []string{"out", "in", "regrade", "to"}

var (
	roleDesc = newDesc("host_role",
		"1 for the role of the host: leader (of etcd), voter, learner or standby; 0 for the others.", "host", "role")
	voterUpDesc = newDesc("voter_up",
		"1 if the voter answered a request that needs a quorum. 0: read its etcd's log, and check the path to it.", "host")
	targetDesc = newDesc("target", "The number of voters to keep. If it differs from suffrage_voters, run suffrage target.")
	modeDesc   = newDesc("mode", "1 for the mode: dry-run, lead or active; 0 for the others. "+
		"Absent while etcd cannot be read, like suffrage_target and suffrage_paused.", "mode")
	pausedDesc = newDesc("paused", "1 while Suffrage is paused and starts nothing new. suffrage resume ends that.")
	planDesc   = newDesc("plan_age_seconds",
		"How long the plan has been the same; absent without a plan. out loses its vote, and in gets one. "+
			"regrade is a host that would become etcd-only or full, and to says which. "+
			"If it is old in mode active, run suffrage status.", changeLabels...)
	openDesc         = newDesc("operation_open", "1 while an operation is open.")
	openAgeDesc      = newDesc("operation_age_seconds", "Age of the open operation; absent without one. Above controller.stall_time, run suffrage operations show.", changeLabels...)
	stepDesc         = newDesc("operation_step", "1 for the step of the open operation, 0 for the others; turn-back while it is undone. If it is the same for long, run suffrage operations show.", "step")
	recordedDesc     = newDesc("operations_recorded", "Ended operations in the history, by outcome: completed, undone or stopped. suffrage operations list has the reasons.", "outcome")
	lastEndedDesc    = newDesc("operation_last_ended_timestamp_seconds", "When the newest operation of an outcome ended, Unix time; absent without one.", append([]string{"outcome"}, changeLabels...)...)
	rolloutDesc      = newDesc("rollout", "1 for the state of the newest rollout: running, stopped or done; 0 for the others. If it stopped, run suffrage rollout status.", "state")
	rolloutHostsDesc = newDesc("rollout_hosts", "Hosts of the newest rollout by state: waiting, working, soaking, done, skipped or passed-over.", "state")
	leaseDesc        = newDesc("lease_term", "The Term of the Lease while this controller holds it, else 0. If it is held for long, see suffrage_operation_step.")
)

// operationDescs returns the descriptions of the gauges about members, operations and rollouts.
func operationDescs() []*prometheus.Desc {
	return []*prometheus.Desc{roleDesc, voterUpDesc, targetDesc, modeDesc, pausedDesc, planDesc, openDesc, openAgeDesc, stepDesc,
		recordedDesc, lastEndedDesc, leaseDesc, rolloutDesc, rolloutHostsDesc}
}

// gaugeFunc emits one value of a gauge.
type gaugeFunc func(d *prometheus.Desc, v float64, labels ...string)

// collectMembers emits the role of every host in the roster, and whether each voter answers.
func collectMembers(gauge gaugeFunc, v membership.View) {
	if v.Error != "" {
		return // without a member list, nobody knows who is a standby
	}
	roles, up := map[string]string{}, map[string]bool{}
	for _, h := range v.Hosts {
		roles[h.Name] = "standby"
	}
	for _, m := range v.Members {
		role := "voter"
		switch {
		case m.Learner:
			role = "learner"
		case m.Responding && m.Leader == m.ID:
			role = "leader"
		}
		// Two members on one host are one series. The same series twice would make the whole
		// page invalid.
		host := m.Label()
		was, known := up[host]
		if known && role != "leader" {
			role = roles[host]
		}
		roles[host] = role
		if !m.Learner {
			up[host] = m.Responding && (was || !known)
		}
	}
	for host, all := range up {
		gauge(voterUpDesc, oneIf(all), host)
	}
	for host, has := range roles {
		for _, role := range []string{"leader", "voter", "learner", "standby"} {
			gauge(roleDesc, oneIf(has == role), host, role)
		}
	}
}

// collectOperation emits the gauges of the target, the mode, the plan, the operations and the Lease.
func collectOperation(gauge gaugeFunc, in membership.Inputs, d membership.Decision) {
	if d.Mode != membership.UnknownMode {
		gauge(targetDesc, float64(in.Policy.Target))
		for _, mode := range membership.Modes {
			gauge(modeDesc, oneIf(d.Mode == mode), mode)
		}
		gauge(pausedDesc, oneIf(in.Policy.Paused != nil && in.Policy.Paused.Value))
	}
	if d.Plan != nil {
		p := d.Plan
		gauge(planDesc, in.Now.Sub(d.Since).Seconds(), p.Out, p.In, p.Regrade, string(p.To))
	}
	op, step := d.Operation, ""
	if op == nil {
		op = in.Open
	}
	if op != nil {
		gauge(openAgeDesc, in.Now.Sub(op.Begun).Seconds(), op.Out, op.In, op.Regrade, string(op.To))
	}
	if d.Step != nil {
		step = d.Step.Step
	}
	gauge(openDesc, oneIf(op != nil))
	for _, name := range membership.StepNames() {
		gauge(stepDesc, oneIf(step == name), name)
	}
	collectEndedOperations(gauge, in.Operations)
	gauge(leaseDesc, float64(in.Term))
}

// collectEndedOperations emits, for each outcome, the number of operations and when the newest one
// ended.
func collectEndedOperations(gauge gaugeFunc, ended []membership.Operation) {
	for _, outcome := range []membership.Outcome{membership.Completed, membership.Undone, membership.Stopped} {
		n, newest := 0, membership.Operation{}
		for _, o := range ended {
			if o.Outcome != outcome {
				continue
			}
			n++
			if o.Ended.After(newest.Ended) {
				newest = o
			}
		}
		gauge(recordedDesc, float64(n), string(outcome))
		if n > 0 {
			gauge(lastEndedDesc, unixSeconds(newest.Ended), string(outcome), newest.Out, newest.In, newest.Regrade, string(newest.To))
		}
	}
}

// collectRollout emits the progress of the newest rollout. Without one, all its gauges are 0.
func collectRollout(gauge gaugeFunc, r *rollout.Rollout) {
	r = cmp.Or(r, &rollout.Rollout{})
	for _, state := range []rollout.State{rollout.Running, rollout.Stopped, rollout.Done} {
		gauge(rolloutDesc, oneIf(r.State == state), string(state))
	}
	hosts := map[rollout.HostState]float64{rollout.HostWaits: 0, rollout.HostWorks: 0, rollout.HostSoaks: 0,
		rollout.HostDone: 0, rollout.HostSkipped: 0, rollout.HostPassed: 0}
	for _, h := range r.Hosts {
		hosts[h.State]++
	}
	for state, n := range hosts {
		gauge(rolloutHostsDesc, n, string(state))
	}
}

func unixSeconds(t time.Time) float64 { return float64(t.UnixNano()) / 1e9 }
