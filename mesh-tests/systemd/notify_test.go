package systemd

import (
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"suffrage/internal/base/poll/polltest"
	"suffrage/membership/etcd"
	"suffrage/mesh-tests/part"
)

// TestNotifyFromTheSandbox has the agent's unit read root's secrets, look up a name and deliver. The agent's own
// health check stands in for a webhook.
func TestNotifyFromTheSandbox(t *testing.T) {
	part.In(part.HostsUnits)
	if ranBeside(t) {
		return
	}
	h1 := unset(t, "h1").hosts["h1"]
	h1.run("suffrage", "init")
	h1.run("suffrage", "config", "set", "--local", "agent.period", "200ms", "controller.round", "1s")
	h1.run("sh", "-c", "echo 'generic+http://localhost:7401/livez?method=GET' | suffrage config set --local notify -")
	t.Log(h1.run("suffrage", "notify", "test"))
	if mode := strings.TrimSpace(h1.run("stat", "-c", "%U:%G %a", "/etc/suffrage/secrets.yaml")); mode != "root:suffrage 640" {
		t.Errorf("secrets.yaml is %s", mode)
	}
	sent := func(title string, patience time.Duration) {
		t.Helper()
		polltest.Every(t, time.Second, patience, "the agent sends: "+title, func() error {
			_, err := h1.try("journalctl", "-q", "-u", "suffrage-agent", "-g", `msg="notification sent" host=h1 notify=1 title="Suffrage: `+title)
			return err
		})
	}
	h1.run("systemctl", "stop", "suffrage-member")
	sent("etcd has no quorum", lasting)
	h1.run("systemctl", "start", "suffrage-member")
	sent("resolved: etcd has no quorum", lasting)

	// A host that is gone sent the last backup.
	client := h1.etcdClient(ownTLS...)
	old := time.Now().Add(-3 * 24 * time.Hour)
	h1.must(etcd.NoteBundleSaved(t.Context(), client, etcd.Bundle{At: old, Host: "h9", Sent: old}))
	list, err := client.MemberList(t.Context())
	h1.must(err)
	_, err = pb.NewMaintenanceClient(client.ActiveConnection()).Alarm(t.Context(), &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_NOSPACE, MemberID: list.Members[0].ID})
	h1.must(err)
	sent("etcd refuses writes", lasting)
	h1.run("suffrage", "db", "repair", "--yes")
	sent("resolved: etcd refuses writes", lasting)
	sent("backups have stopped", 4*lasting) // this problem must last two minutes
	hint(t, h1.run("suffrage", "status"), "backups are not sent")
}
