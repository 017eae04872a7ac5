package fleet

import (
	"testing"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/host/container"
	"suffrage/membership"
)

func TestAdviceKnowsWhichHostsUseDocker(t *testing.T) {
	advice.FitHosts(true)
	defer advice.FitHosts(false)
	recordHostsForAdvice(membership.View{Hosts: []membership.Host{
		{Name: "awake", Facts: fitness.Facts{System: fitness.System{OS: container.OS}}},
		{Name: "asleep", Node: &membership.Node{Kubelet: "v1.36.3+k3s1", InDocker: true}},
		{Name: "wired", Node: &membership.Node{Kubelet: "v1.36.3+k3s1"}},
	}})
	const want = "on awake, asleep: docker compose logs suffrage; on wired: journalctl -u suffrage-agent"
	if got := advice.Run("journalctl -u suffrage-agent").On("awake, asleep, wired").String(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
