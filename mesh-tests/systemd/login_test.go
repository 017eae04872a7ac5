package systemd

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"

	"suffrage/mesh-tests/part"
)

// tunnelAddress is where ssh -L listens, on the host's own loopback.
const tunnelAddress = "127.0.0.1:17403"

// addAnna makes a user who may use sudo, lets root log in as her, and starts sshd.
const addAnna = `useradd --create-home anna
echo 'anna ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/anna
mkdir -p /root/.ssh
ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
install -D -m 0644 /root/.ssh/id_ed25519.pub /home/anna/.ssh/authorized_keys
ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
echo "localhost $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/root/.ssh/known_hosts
systemctl start ssh`

// TestNamesThroughSSH has anna log in through a real sshd, and make changes in ben's name.
func TestNamesThroughSSH(t *testing.T) {
	part.In(part.HostsUnits)
	if ranBeside(t) {
		return
	}
	h1 := bootWithFirewalls(t, "h1").hosts["h1"]
	h1.enter("sudo suffrage init --voters 1")
	h1.enter("sudo suffrage config set --local controller.page.writes true")
	h1.waitHealthy(1)
	h1.enter(addAnna)

	h1.run("ssh", "anna@localhost", "sudo suffrage pause --by ben")
	hint(t, h1.enter("sudo suffrage history"), `ben +anna@h1 +pause`)
	hint(t, h1.run("suffrage", "history", "-o", "json"), `"user": "anna@h1",\s+"proof": "login"`)

	h1.run("systemd-run", "ssh", "-N", "-L", tunnelAddress+":127.0.0.1:7403", "anna@localhost")
	h1.confirmThroughTunnel("resume", "ben")
	hint(t, h1.enter("sudo suffrage history"), `ben, through the page on h1 from 127.0.0.1:\d+ +unproven +resume`)

	if _, err := os.Stat("/proc/self/loginuid"); err != nil {
		t.Log("this kernel keeps no login IDs, so only sudo's variables name the user")
		return
	}
	h1.run("ssh", "anna@localhost", "sudo su - -c 'suffrage host pin h1 --by ben'")
	hint(t, h1.enter("sudo suffrage history"), `ben +anna@h1 +host pin h1`)
	h1.run("ssh", "anna@localhost", "sudo SUDO_USER=ben suffrage pause")
	hint(t, h1.enter("sudo suffrage history"), `ben@h1 +anna@h1 +pause`)
}

// confirmThroughTunnel opens the web UI's form for an action, and confirms it with a name.
func (m *machine) confirmThroughTunnel(verb, by string) {
	m.t.Helper()
	const sealField = `name="seal" value="`
	var page string
	eventually(m.t, "the web UI shows its form", func() bool {
		var err error
		page, err = m.callThroughTunnel(http.MethodGet, "/owner?verb="+verb, nil)
		return err == nil && strings.Contains(page, sealField)
	})
	seal := strings.TrimPrefix(hint(m.t, page, sealField+`[^"]+`), sealField)
	page, err := m.callThroughTunnel(http.MethodPost, "/owner", url.Values{"verb": {verb}, "by": {by}, "seal": {seal}})
	m.must(err)
	hint(m.t, page, "Done")
}

// callThroughTunnel sends a request as a browser does, and returns the body of the answer.
func (m *machine) callThroughTunnel(method, path string, form url.Values) (string, error) {
	const origin = "http://" + tunnelAddress
	request, err := http.NewRequestWithContext(m.t.Context(), method, origin+path, strings.NewReader(form.Encode()))
	if err != nil {
		return "", err
	}
	request.Header.Set("Origin", origin)
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return m.dial(ctx, address) }
	client := http.Client{Timeout: lasting, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	answer, err := client.Do(request)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	return string(body), err
}
