package systemd

import (
	"bufio"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"suffrage/internal/show/support"
	"suffrage/mesh-tests/pages"
)

// putFromPage writes the file that a page shows in a block, below a comment with its path.
func (m *machine) putFromPage(page, path string) {
	m.t.Helper()
	m.put(path, hint(m.t, pages.Read(m.t, page), "# "+regexp.QuoteMeta(path)+"\n[^`]+"))
}

// collectFromAllHosts writes bug reports through agents in their real units. h3 is the standby.
func (f *fleet) collectFromAllHosts() {
	t, h1, h2, h3, h4 := f.t, f.hosts["h1"], f.hosts["h2"], f.hosts["h3"], f.hosts["h4"]
	const line = "suffrage report --all-hosts --support /tmp/support.tar.gz"
	h3.refuses("sudo "+line, "h3 is no voter")
	h1.refuses("sudo -u suffrage "+line, "only root")
	collect := func(missingHosts []string, parts ...string) {
		t.Helper()
		h1.run("rm", "-f", "/tmp/support.tar.gz")
		archive := says[support.Archive](h1, strings.Fields(line)...)
		archive.Print(t.Output())
		if !slices.Equal(archive.MissingHosts, missingHosts) {
			t.Errorf("the archive lacks the hosts %v, want %v", archive.MissingHosts, missingHosts)
		}
		for _, part := range parts {
			h1.run("tar", "-tzf", archive.File, "suffrage-support/"+part)
		}
	}
	h3.putFromPage("docs/6-other/own-etcd.md", "/etc/systemd/system/suffrage-agent.service.d/journal.conf")
	h3.enter("systemctl daemon-reload; systemctl restart suffrage-agent")
	eventually(t, "the agent of h3 listens", func() bool { return h1.connectTo(h3, 7400) == nil })
	collect(nil, "logs/agent.log", "hosts/h2/status.json", "hosts/h3/logs/agent.log", "hosts/h4/settings-check.txt")

	h2.switchOff()
	h4.run("systemctl", "stop", memberUnit) // the quorum is lost
	collect([]string{"h2"}, "hosts/h3/logs/member.log", "hosts/h4/settings.txt")
}

// forwardToSyslog sets rsyslog up as the manual says, and waits for a line of the agent.
func (m *machine) forwardToSyslog() {
	const page, rule = "docs/3-activate/observability.md", "/etc/rsyslog.d/suffrage.conf"
	server, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.ParseIP(outsider), Port: 514})
	m.must(err)
	defer server.Close()
	m.putFromPage(page, "/etc/systemd/journald.conf.d/syslog.conf")
	m.putFromPage(page, rule)
	m.run("sed", "-i", "s/logs.example.com/"+outsider+"/", rule)
	m.enter("systemctl enable rsyslog; systemctl restart systemd-journald rsyslog; systemctl restart suffrage-agent")
	m.must(server.SetDeadline(time.Now().Add(lasting)))
	conn, err := server.Accept()
	m.must(err)
	defer conn.Close()
	m.must(conn.SetDeadline(time.Now().Add(lasting)))
	line, err := bufio.NewReader(conn).ReadString('\n')
	m.must(err)
	hint(m.t, line, m.name+` suffrage\[\d+\]: `)
}
