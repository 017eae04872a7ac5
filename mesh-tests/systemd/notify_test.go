package systemd

import (
	"strings"
	"testing"
)

// TestNotifyFromTheSandbox has the agent's unit read root's secrets, look up a name and deliver. The agent's own
// health check stands in for a webhook.
func TestNotifyFromTheSandbox(t *testing.T) {
	h1 := unset(t, "h1").hosts["h1"]
	h1.run("suffrage", "init")
	h1.run("suffrage", "config", "set", "--local", "agent.period", "200ms", "controller.round", "1s")
	h1.run("sh", "-c", "echo 'generic+http://localhost:7401/livez?method=GET' | suffrage config set --local notify -")
	t.Log(h1.run("suffrage", "notify", "test"))
	if mode := strings.TrimSpace(h1.run("stat", "-c", "%U:%G %a", "/etc/suffrage/secrets.yaml")); mode != "root:suffrage 640" {
		t.Errorf("secrets.yaml is %s", mode)
	}
	for _, step := range [][2]string{{"stop", "etcd has no quorum"}, {"start", "resolved: etcd has no quorum"}} {
		h1.run("systemctl", step[0], "suffrage-member")
		eventually(t, "the agent sends: "+step[1], func() bool {
			return strings.Contains(h1.run("journalctl", "-u", "suffrage-agent"), `msg="notification sent" host=h1 notify=1 title="Suffrage: `+step[1])
		})
	}
}
