package systemd

import (
	"testing"

	"suffrage/membership/host"
	"suffrage/mesh-tests/part"
)

// TestJobs runs each job of root's commands on a real systemd.
func TestJobs(t *testing.T) {
	part.In(part.HostsUnits)
	if ranBeside(t) {
		return
	}
	s := newStandIn(t)
	for _, step := range []struct {
		job  host.Job
		runs bool
	}{
		{host.JobTryRestart, false}, {host.JobStart, true}, {host.JobTryRestart, true}, {host.JobRestart, true},
		{host.JobQueueRestart, true}, {host.JobKill, true}, {host.JobStop, false}, {host.JobResetFailed, false},
		{host.JobQueueStart, true},
	} {
		before := s.state().Invocation
		s.must(s.unit.Do(t.Context(), step.job))
		eventually(t, string(step.job)+" takes effect", func() bool {
			now := s.state()
			return now.Running == step.runs && (!step.runs || now.Invocation != before)
		})
	}

	s.must(s.unit.Do(t.Context(), host.JobStop)) // a socket starts before its service
	socket := host.Systemd{Name: "server.socket", Bus: s.unit.Bus}
	if err := socket.Do(t.Context(), host.JobStart); err == nil {
		t.Error("a missing unit has started")
	}
	s.put("/etc/systemd/system/server.socket", "[Socket]\nListenStream=/run/server.sock\n[Install]\nWantedBy=sockets.target\n")
	for _, job := range []host.Job{host.JobStart, host.JobStop} {
		on := job == host.JobStart
		s.must(socket.Enable(t.Context(), on))
		s.must(socket.Do(t.Context(), job))
		if f, err := socket.File(t.Context()); err != nil || f.Running != on || (f.Enabled == "enabled") != on {
			t.Errorf("the socket after its %s: %+v, %v", job, f, err)
		}
	}
}
