package systemd

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/mesh-tests/part"
	"suffrage/snapshots"
)

// TestFirstHostSwappedOut swaps out the only host with the CA, a backup key and a notification URL, and switches it
// off. The new voter has all three then, although its agent is not root. A host that has asked the first one to join
// follows the CA.
func TestFirstHostSwappedOut(t *testing.T) {
	part.In(part.HostsOperate)
	if ranBeside(t) {
		return
	}
	f := quickFleet(t, "h1", "h2", "h3", "h4", "h5", "h6")
	h1, h2, h4, h5 := f.hosts["h1"], f.hosts["h2"], f.hosts["h4"], f.hosts["h5"]
	// With a schedule h4 could send its first backup to h1, and fail to prove it when h1 is off.
	h4.enter("echo 'snapshots: {at: []}' >> /etc/suffrage/suffrage.yaml")
	h1.enter(hint(t, h4.enter(hint(t, h1.enter("sudo suffrage host invite"), joinLine)), `sudo suffrage host eligible h4`))
	h1.enter("sudo suffrage snapshot key --new > /root/backup.key")
	h4.receive(h1.inside("/root/backup.key"), "backup.key")
	// The agent's own health check stands in for a webhook.
	h1.run("sh", "-c", "echo 'generic+http://localhost:7401/livez?method=GET' | suffrage config set --local notify -")
	h4.refuses("sudo suffrage notify test", "has no URL")

	joinKey, joined := askToJoin(f.hosts["h6"], h1)

	h2.run("suffrage", "host", "eligible", "h1")
	h2.run("suffrage", "mode", "active", "--yes")
	polltest.Every(t, 2*time.Second, 3*lasting, "h4 has the vote of h1", func() error {
		if out, err := h2.try("suffrage", "swap", "h1", "h4", "--yes"); err != nil {
			return fmt.Errorf("%w%s", err, out)
		}
		return nil
	})
	h2.statusHint("CA on h4, with a copy on h2, h3; former holders: h1")
	h4.run("systemctl", "is-enabled", "suffrage-authority")
	h2.run("suffrage", "host", "admit", "h6", "--fingerprint", joinKey)
	h2.must(<-joined)
	h2.run("suffrage", "host", "remove", "h6") // the backup below is for h5
	h1.switchOff()

	h5.enter(hint(t, h4.enter("sudo suffrage host invite"), joinLine))
	h4.enter("sudo suffrage notify test")
	hint(t, h4.enter("sudo suffrage snapshot key"), "age1")
	h4.enter("sudo suffrage snapshot backup")
	var files []snapshots.File
	listed, _ := h4.try("suffrage", "snapshot", "list", "-o", "json") // it cannot list the copies on h1
	h4.must(json.Unmarshal([]byte(listed), &files))
	sent := slices.IndexFunc(files, func(f snapshots.File) bool { return f.Place == "h5" })
	if sent < 0 {
		t.Fatalf("h5 has no copy: %s", listed)
	}
	h4.enter("sudo suffrage snapshot verify --key /root/backup.key " + files[sent].Path)
	if log := h4.run("journalctl", "-u", agentUnit); strings.Contains(log, "livez") {
		t.Errorf("the log has the URL:\n%s", log)
	}
	h4.enter("sudo suffrage config unset --local notify")
	h4.refuses("sudo suffrage notify test", "has no URL")
}
