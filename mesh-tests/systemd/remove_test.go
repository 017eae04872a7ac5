package systemd

import (
	"crypto/tls"
	"net/http"
	"strings"
	"testing"

	"suffrage/mesh-tests/part"
)

// interruptAt types a line, and presses Ctrl-C when its command prints a text. It returns all that the command printed.
func (m *machine) interruptAt(line, text string) (string, error) {
	script := `exec 3< <(exec ` + strings.TrimPrefix(line, "sudo ") + ` 2>&1); pid=$!
		while read -r said <&3; do echo "$said"; case $said in *"$0"*) kill -INT $pid; cat <&3; break;; esac; done; wait $pid`
	out, err := m.try("bash", "-c", script, text)
	m.t.Log(out)
	return out, err
}

// asksWithStolenKey returns a function that sends a request to a host's etcd, with the key and certificate that m has
// now. A handshake would not do, because etcd checks its revocation list after that.
func (m *machine) asksWithStolenKey() func(at *machine) error {
	m.t.Helper()
	pair, err := tls.X509KeyPair([]byte(m.run("cat", ownCert)), []byte(m.run("cat", "/etc/suffrage/host.key")))
	m.must(err)
	config := &tls.Config{Certificates: []tls.Certificate{pair}, InsecureSkipVerify: true}
	client := http.Client{Timeout: lasting, Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	return func(at *machine) error {
		resp, err := client.Get("https://" + at.address + ":2379/version")
		if err != nil {
			return err
		}
		return resp.Body.Close()
	}
}

// members are the process IDs of etcd on all hosts.
func (f *fleet) members() (ids string) {
	f.t.Helper()
	for _, name := range f.names {
		ids += " " + f.hosts[name].show(memberUnit, "MainPID")
	}
	return ids
}

// TestRemovalWithANewCA removes a host that has a copy of the CA and is in maintenance, with a Ctrl-C on the way.
// Before that a standby is off, and the owner declines the restarts. Then a standby comes back from an image that is older than the new CA.
func TestRemovalWithANewCA(t *testing.T) {
	part.In(part.HostsOperate)
	if ranBeside(t) {
		return
	}
	f := quickFleet(t, "h1", "h2", "h3", "h4", "h5")
	h1, h2, h4 := f.hosts["h1"], f.hosts["h2"], f.hosts["h4"]
	invite := func() string { return hint(t, h1.enter("sudo suffrage host invite"), joinLine) }
	h4.enter(invite())
	f.hosts["h5"].enter(invite())
	h1.enter("sudo suffrage authority copies h2 h5")
	h4.run("cp", "-a", "/var/lib/suffrage/fleet", "/root/image")
	h1.enter("sudo suffrage host down h5")
	f.hosts["h5"].switchOff()

	processes := func() string { return h1.show(memberUnit, "MainPID") + " " + h2.show(memberUnit, "MainPID") }
	before, retire := processes(), "sudo suffrage host remove h4 --keep-ca"
	h4.run("systemctl", "stop", agentUnit)
	hint(t, h2.enter("sudo suffrage host replace h5 --dry-run"), `(?s)answer from h4\..*`+retire+`.*h5 is not shut out`)
	hint(t, h2.enter("sudo suffrage authority replace --without h5 --dry-run"), `(?s)answer from h4\..*`+retire)
	hint(t, h2.enter("sudo suffrage host remove h5"), `(?s)The maintenance of h5 has ended.*`+retire+`.*To finish`)
	h4.run("systemctl", "start", agentUnit)
	eventually(t, "the owner is asked at a terminal", func() bool {
		out, _ := h2.feed("no\n", "script", "-qc", "suffrage host remove h5", "/dev/null")
		t.Log(out)
		return strings.Contains(out, "will restart twice") || processes() != before
	})
	if now := processes(); now != before {
		t.Fatalf("etcd has restarted without a yes: the processes were %s, and are %s", before, now)
	}

	printed, err := h2.interruptAt("sudo suffrage host remove h5", "Restarting etcd")
	if err == nil || !strings.Contains(err.Error(), "exit status 1") {
		t.Errorf("an interrupted removal ends with: %v", err)
	}
	hint(t, h2.enter(hint(t, printed, `sudo suffrage host remove h\d`)), "The old h5 is shut out. The CA is new")
	if status := h2.statusText(); strings.Contains(status, "restarted") {
		t.Errorf("the ordered restarts count against the voters: %s", status)
	}
	// Its controller may have led, and each new leader of etcd has renewed that session.
	eventually(t, "status no longer names h5", func() bool {
		status := h2.statusText()
		return strings.HasPrefix(status, "healthy") && !strings.Contains(status, "h5")
	})

	restoreImage := func() {
		h4.run("systemctl", "stop", agentUnit)
		h4.run("cp", "-a", "/root/image/.", "/var/lib/suffrage/fleet")
		if _, err := h4.try("suffrage", "mode"); err == nil {
			t.Fatal("the old image reaches etcd, so this test proves nothing")
		}
	}
	reachesEtcd := func() bool { _, err := h4.try("suffrage", "mode"); return err == nil }
	restoreImage()
	h4.run("systemctl", "start", agentUnit)
	eventually(t, "h4 follows the handover, and renews its certificate", reachesEtcd)

	restoreImage() // its agent stays off, so only the join can help
	hint(t, h4.enter(invite()), "still lists h4")
	eventually(t, "h4 has new certificates from its join", reachesEtcd)

	h1.enter("sudo suffrage host down h4")
	hint(t, h4.enter("sudo suffrage leave"), "The maintenance of h4 has ended")
}
