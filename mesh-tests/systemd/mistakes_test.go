package systemd

import (
	"regexp"
	"strings"
	"testing"

	"suffrage/mesh-tests/part"
)

// refused runs a command line that has to fail, and returns what it printed.
func (m *machine) refused(line string) string {
	m.t.Helper()
	out, err := m.typing("/", line)
	if err == nil {
		m.t.Fatalf("%s on %s did not fail: %s", line, m.name, out)
	}
	return out + err.Error()
}

// hint is the last match of a pattern in what a command printed.
func hint(t *testing.T, printed, pattern string) string {
	t.Helper()
	found := regexp.MustCompile(pattern).FindAllString(printed, -1)
	if found == nil {
		t.Fatalf("no hint like %s in: %s", pattern, printed)
	}
	return found[len(found)-1]
}

// confirmed adds the confirmation that a command asks for.
func (m *machine) confirmed(line string) string {
	m.t.Helper()
	return line + " " + hint(m.t, m.refused(line), `--confirm "[^"]+"`)
}

const joinLine = `sudo suffrage join \S+ \S+`

// TestHintsLeadOut makes ordinary mistakes, and then types only what Suffrage prints.
func TestHintsLeadOut(t *testing.T) {
	part.In(part.HostsInstall)
	if ranBeside(t) {
		return
	}
	f := unset(t, "h1", "h2", "h3")
	h1, h2, h3 := f.hosts["h1"], f.hosts["h2"], f.hosts["h3"]
	typed := func(m *machine, line string) string {
		t.Helper()
		out, err := m.typing("/", line)
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return out
	}

	// init on the wrong host, which waits for two more.
	typed(h2, "sudo suffrage init --voters 3")
	typed(h2, h2.confirmed("sudo suffrage leave"))

	// init without --voters, and then without sudo.
	typed(h1, "sudo suffrage init")
	again := hint(t, h1.refused("runuser -u nobody -- suffrage init --voters 3"), `sudo suffrage init.*`)
	leave, again, _ := strings.Cut(hint(t, h1.refused(again), `sudo suffrage leave && .*`), " && ")
	h1.refused(leave + " --confirm yes")
	h1.run("suffrage", "status")
	typed(h1, h1.confirmed(leave))
	h1.run("sh", "-c", "test -s /var/lib/suffrage.removed-*/etcd/member/snap/db")
	if state := h1.show(memberUnit, "ActiveState"); state == "active" {
		t.Errorf("h1 has left, and its etcd is %s", state)
	}
	lines := regexp.MustCompile(joinLine).FindAllString(typed(h1, again), -1)
	if len(lines) != 2 {
		t.Fatalf("lines for two more voters: %q", lines)
	}

	// A line is pasted on the first host.
	typed(h1, lines[0])
	typed(h2, lines[0])
	typed(h3, lines[1])
	h1.refused("sudo suffrage leave --confirm 'end the fleet of h1'")
	h1.waitHealthy(3)
}
