package systemd

import (
	"errors"
	"net"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/mesh-tests/pages"
	"suffrage/mesh-tests/part"
)

// typedOn has the hosts on which the pages' reader types a command, by its beginning. All other
// commands are typed on h1.
var typedOn = map[string][]string{
	"sudo suffrage join":                          {"h2", "h3"},
	"sudo suffrage snapshot key --add":            {"h2", "h3"},
	"sudo suffrage config set --local notify":     {"h1", "h2", "h3"},
	"sudo suffrage config set --local agent.zone": {"h3"},
	"sudo suffrage config set --local endpoint":   {"h4"},
	"sudo suffrage leave":                         {"h4", "h3", "h2", "h1"},
}

// reader follows the pages on a fleet.
type reader struct {
	*fleet
	transcript string // all that the commands have printed
	joined     int    // how many of the join lines in it are used
	ntfy       string // the address of a server that stands in for ntfy
	messages   atomic.Int64
}

// TestK3sPages does what the manual tells the owner of a K3s, from the installation to the
// removal, and compares the output that the pages show.
func TestK3sPages(t *testing.T) {
	part.In(part.HostsK3s)
	if ranBeside(t) {
		return
	}
	r := &reader{fleet: bootK3s(t, "h1", "h2", "h3", "h4")}
	listener, err := net.Listen("tcp", mesh+"1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{ReadHeaderTimeout: lasting, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		r.messages.Add(1)
		_, _ = w.Write([]byte(`{"id": "1", "event": "message"}`))
	})}
	go server.Serve(listener)
	t.Cleanup(func() { server.Close() })
	r.ntfy = listener.Addr().String()

	r.follow("docs/2-install/k3s.md")
	if r.messages.Load() == 0 {
		t.Error("no message has arrived")
	}
	if mode := says[struct{ Mode string }](r.hosts["h1"], "suffrage", "mode").Mode; mode != "active" {
		t.Errorf("the install page ends in mode %s", mode)
	}
	r.enter("h1", "sudo suffrage mode dry-run") // the other pages expect that no vote moves
	for _, page := range []string{"3-activate/status", "3-activate/marks", "3-activate/mode", "2-install/uninstall"} {
		r.follow("docs/" + page + ".md")
	}
}

func (r *reader) follow(page string) {
	for _, c := range pages.Commands(r.t, page) {
		// The hosts have the program already. Only a life has an open operation to undo, and only a real K3s has pods to move.
		if _, cannotRun := pages.Not(c); cannotRun || c.RunBy(pages.Packages) || c.RunBy("TestLife") || c.RunBy("freeLaptops") {
			continue
		}
		hosts := []string{"h1"}
		for start, on := range typedOn {
			if strings.HasPrefix(c.Text, start) {
				hosts = on
			}
		}
		shown := pages.Output(pages.Read(r.t, page), c)
		if c.Text == "sudo suffrage notify test" { // the other agents take some seconds to notice their URL
			polltest.Every(r.t, 2*time.Second, lasting, "all servers have the URL", func() error {
				if line := pages.Lacks(r.enter("h1", c.Text), shown); line != "" {
					return errors.New("it does not print: " + line)
				}
				return nil
			})
		}
		if line := pages.Lacks(r.enter(hosts[0], c.Text), shown); line != "" {
			r.t.Errorf("%s:%d: %s does not print %q", page, c.Line, c.Text, line)
		}
		for _, host := range hosts[1:] {
			r.enter(host, c.Text)
		}
		if c.Text == "sudo suffrage host invite" {
			r.enter("h4", "sudo suffrage join ADDRESS CODE")
		}
	}
}

// enter fills in what the reader would, and types the command until it works. It returns the output.
func (r *reader) enter(host, command string) (said string) {
	switch {
	case strings.HasSuffix(command, " ADDRESS CODE"):
		command = joinLines.FindAllString(r.transcript, -1)[r.joined]
		r.joined++
	case strings.HasSuffix(command, " notify -"):
		command = "echo 'ntfy://" + r.ntfy + "/topic?scheme=http' | " + command
	case strings.Contains(command, " mode active"):
		command += " --yes"
	}
	command = strings.Replace(command, "PUBLIC_KEY", regexp.MustCompile(`age1\w+`).FindString(r.transcript), 1)
	polltest.Every(r.t, 2*time.Second, lasting, command+" on "+host, func() (err error) {
		said, err = r.hosts[host].typing("/root", "exec 2>&1; "+command)
		r.t.Log(said)
		return err
	})
	r.transcript += said
	return said
}
