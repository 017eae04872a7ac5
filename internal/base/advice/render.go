package advice

import (
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"suffrage/internal/base/text"
)

// Docker is a reader who types commands in the folder of a Compose file. A nil *Docker is a reader with systemd.
type Docker struct {
	// K3sService is the Compose service that runs K3s.
	K3sService string

	mu     sync.Mutex
	remote []string // the commands for other hosts that were rendered
}

// reader is set for the whole process, like a locale: Error and String take no arguments.
var reader atomic.Pointer[Docker]

// SetReader sets for whom String and Error render.
func SetReader(d *Docker) { reader.Store(d) }

// inDocker has the hosts of which this process knows whether they use Docker. It counts only while fitsHosts is set.
var (
	inDocker  sync.Map
	fitsHosts atomic.Bool
)

// RecordHost notes whether a host uses Docker.
func RecordHost(host string, docker bool) { inDocker.Store(host, docker) }

// FitHosts sets whether String and Error render a command for the hosts that it names, as far as they are recorded.
func FitHosts(on bool) { fitsHosts.Store(on) }

// forNamedHosts renders the command once for each kind of host that it names. Unknown hosts count as the reader's kind.
func (c Command) forNamedHosts() string {
	own := reader.Load()
	if c.Host == "" || !fitsHosts.Load() {
		return c.For(own)
	}
	named := &Docker{K3sService: "SERVICE"} // it collects no commands for a note
	if own != nil {
		named.K3sService = own.K3sService
	}
	var kinds []*Docker
	hosts := map[*Docker][]string{}
	for host := range strings.SplitSeq(c.Host, ", ") {
		kind := own
		if docker, known := inDocker.Load(host); docker == true {
			kind = named
		} else if known {
			kind = nil
		}
		if hosts[kind] == nil {
			kinds = append(kinds, kind)
		}
		hosts[kind] = append(hosts[kind], host)
	}
	var lines []string
	for _, kind := range kinds {
		lines = append(lines, c.On(strings.Join(hosts[kind], ", ")).For(kind))
	}
	return strings.Join(lines, "; ")
}

// For renders the command for a reader.
func (c Command) For(d *Docker) string {
	line := joinQuoted(c.withSudo())
	if d != nil && c.Is("suffrage", "leave") { // it refuses in a container
		line = "the steps in docs/2-install/docker.md#leave"
	} else if args := d.translate(c); args != nil {
		line = joinQuoted(args)
		if c.Remote {
			d.rememberRemote(line)
		}
	}
	if c.Is("systemctl", "daemon-reload") && d != nil {
		line += " (this restarts K3s)"
	}
	if c.Host != "" {
		return "on " + text.Line(c.Host) + ": " + line
	}
	return line
}

// InDocker reports whether the reader uses Docker. Few sentences depend on that.
func InDocker() bool { return reader.Load() != nil }

func (c Command) withSudo() []string {
	switch c.User {
	case "":
		return c.Args
	case Root:
		return append([]string{"sudo"}, c.Args...)
	}
	return append([]string{"sudo", "-u", c.User}, c.Args...)
}

var needsNoQuotes = regexp.MustCompile(`^[\w./:=@,+…-]+$`)

func joinQuoted(args []string) string {
	words := slices.Clone(args)
	for i, word := range words {
		switch {
		case i > 0 && args[i-1] == "--by" && !strings.ContainsAny(word, "\"$`\\!"): // as the manual writes a person's name
			words[i] = `"` + text.Line(word) + `"`
		case !needsNoQuotes.MatchString(word):
			words[i] = text.ShellQuote(text.Line(word))
		}
	}
	return strings.Join(words, " ")
}

// ownService is the Compose service that runs Suffrage.
const ownService = "suffrage"

var (
	serviceVerbs = []string{"start", "stop", "restart", "enable", "disable"}
	// Suffrage's image lacks these programs. K3s's container has them, and the same volumes.
	k3sPrograms = []string{"chmod", "chown", "cp", "k3s", "kubectl", "mkdir", "mv", "rm"}
)

// translate returns the arguments that do the same with Docker, or nil if the command stays as it is.
func (d *Docker) translate(c Command) []string {
	if d == nil || len(c.Args) < 2 {
		return nil
	}
	service := d.findService(c.Args)
	switch {
	case c.Is("suffrage"):
		return execIn(ownService, c.Args)
	case c.Is("systemctl", "daemon-reload"):
		return []string{"docker", "compose", "up", "-d"}
	case service != "" && (c.Is("journalctl") || c.Is("systemctl", "status")):
		return []string{"docker", "compose", "logs", service}
	case service != "" && c.Is("systemctl") && slices.Contains(serviceVerbs, c.Args[1]):
		args := append([]string{"suffrage", "container", "service"}, c.Args[1:]...)
		return execIn(ownService, slices.DeleteFunc(args, func(arg string) bool { return arg == "--no-block" }))
	case c.Is("tee"): // it reads a pipe, so it must get no terminal
		return append([]string{"docker", "compose", "exec", "-T", d.K3sService}, c.Args...)
	case c.User == Root && slices.Contains(k3sPrograms, c.Args[0]):
		return execIn(d.K3sService, c.Args)
	}
	return nil
}

func execIn(service string, args []string) []string {
	return append([]string{"docker", "compose", "exec", service}, args...)
}

// findService returns the Compose service of the first unit among the arguments. Other units, such as
// suffrage-member, exist only on hosts with systemd.
func (d *Docker) findService(args []string) string {
	for _, arg := range args {
		switch strings.TrimSuffix(arg, ".service") {
		case "suffrage-agent", "suffrage-controller", "suffrage-authority":
			return ownService
		case "k3s", "k3s-agent", "k3s*":
			return d.K3sService
		}
	}
	return ""
}

// maxRemote limits the memory of a process that runs for months.
const maxRemote = 100

func (d *Docker) rememberRemote(line string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.remote) < maxRemote && !slices.Contains(d.remote, line) {
		d.remote = append(d.remote, line)
	}
}

// OtherHostNote returns a note if the output has a command for another host in Docker's form: that host may have
// systemd. It needs the output because not every command that was rendered is printed.
func OtherHostNote(output string) string {
	d := reader.Load()
	if d == nil {
		return ""
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !slices.ContainsFunc(d.remote, func(line string) bool { return strings.Contains(output, line) }) {
		return ""
	}
	return "note: on a host with systemd, type sudo in place of '" + joinQuoted(execIn(ownService, nil)) + "'.\n" +
		"For logs and services there, see docs/2-install/docker.md#commands."
}
