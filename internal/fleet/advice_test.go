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

func TestAdvisedRequestsWorkInEveryMode(t *testing.T) {
	for mode, want := range map[string]string{
		membership.DryRun:   "suffrage remove-dead h3 --any-mode; then: suffrage target 3 --any-mode; or: suffrage lead h1",
		membership.LeadOnly: "suffrage remove-dead h3 --any-mode; then: suffrage target 3 --any-mode; or: suffrage lead h1",
		membership.Active:   "suffrage remove-dead h3; then: suffrage target 3; or: suffrage lead h1",
	} {
		var l State
		l.Inputs.Policy.Mode, l.Decision.Refusals = mode, make([]membership.Refusal, 1)
		l.Decision.Refusals[0].SetNext(advice.Textf("%s; then: %s; or: %s",
			advice.Run("suffrage remove-dead h3"), advice.Run("suffrage target 3"), advice.Run("suffrage lead h1")))

		l.permitRequests()
		l.permitRequests() // a notification completes the same commands again

		if got := l.Decision.Refusals[0].Next; got != want {
			t.Errorf("in mode %s: got %q, want %q", mode, got, want)
		}
	}
}
