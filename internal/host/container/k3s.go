package container

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/datafence"
	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
	"suffrage/probes"
)

// hookTimeout limits a command that runs before K3s starts or stops. After its guards, a start may have to read the whole
// database to choose a token.
const hookTimeout = time.Minute

// Options are what a manager needs.
type Options struct {
	// Data is the host's data directory, which has the fence.
	Data string
	// Program is the path of Suffrage's own program.
	Program string
	// Output gets all that the services print.
	Output *os.File
	Log    *slog.Logger
}

// RunK3s runs K3s's server with this command line, or K3s's agent while the host is fenced. It returns
// when the context has ended and K3s has stopped.
func RunK3s(ctx context.Context, o Options, command []string) error {
	if len(command) < 2 || command[1] != k3sconfig.ServerRole {
		return config.Invalid(errors.New(`the container's command must begin with "server", also on a host without a vote: correct it in the Compose file`))
	}
	if os.Getpid() == 1 {
		return config.Invalid(errors.New("K3s's container needs an init process, which collects exited processes: set init: true in the Compose file"))
	}
	if err := nestCgroups("/"); err != nil {
		o.Log.Warn("the kubelet may not start: the container's cgroup cannot have children", "err", err)
	}
	stopNetwork, err := serveNetwork(o)
	if err != nil {
		return err
	}
	defer stopNetwork()
	stopHolds, err := serveHolds(ctx, o)
	if err != nil {
		return err
	}
	defer stopHolds()
	log, err := newErrorLog(o.Output)
	if err != nil {
		return err
	}
	defer log.close()
	agentLog, err := newErrorLog(o.Output)
	if err != nil {
		return err
	}
	defer agentLog.close()
	command, env := adaptCommand(command)
	e := entryPoint{o, command}
	agentEnv := append(slices.Clone(env), "K3S_CONFIG_FILE="+filepath.Join(o.Data, k3sconfig.AgentFile))
	agent := newService(distro.K3s.Paths.AgentUnit, []string{command[0], k3sconfig.AgentRole}, agentEnv, agentLog.input, o.Log)
	agent.Allowed, agent.BeforeStart = e.checkFenced, e.writeAgentSettings
	server := newService(distro.K3s.ServerUnit, command, env, log.input, o.Log)
	configDir, _ := unitFile(command, env).K3sUnit("", "").ConfigDir(distro.K3s.Paths.ConfigDir) // it reads no file
	server.envFiles = []string{filepath.Join(configDir, additions.EnvironmentFile), filepath.Join(configDir, additions.CarriedVariables)}
	if !durable.Exists(o.Data, "fleet") && !e.hasDatastore() && !durable.Exists(configDir, string(additions.DropIn)) {
		_ = os.Remove(server.envFiles[0]) // the owner has deleted the volumes to begin anew, and K3s's settings are a bind mount
	}
	server.Allowed = func() error { return host.Fenced(o.Data) }
	server.BeforeStop = e.handOverLeader
	server.BeforeStart = func(ctx context.Context) error { // the container may have restarted since the order stopped the agent
		return cmp.Or(agent.Do(ctx, host.JobStop), e.checkJoins(ctx))
	}
	first := server
	if err := host.Fenced(o.Data); err != nil {
		o.Log.Info("this host has no vote, so K3s runs as an agent", "err", err)
		first = agent
	} else if durable.Exists(disabledFile(o.Data)) {
		o.Log.Warn("K3s does not start, because a restore has disabled it: run that command again",
			"to_cancel", advice.Sudo("systemctl start k3s").For(&advice.Docker{}))
		first = nil
	}
	m := &manager{socket: stateFile(o.Data, k3sSocket), log: o.Log, services: []*service{server, agent}, startsNow: func(s *service) bool { return s == first }}
	serveRestore(m, server, agent)
	var version atomic.Pointer[string] // it changes only with the image
	m.route("GET /version", func(r *http.Request) (any, error) {
		if version.Load() == nil {
			out, err := exec.CommandContext(r.Context(), command[0], "--version").Output()
			if err != nil {
				return nil, fmt.Errorf("%s --version: %w", command[0], err)
			}
			version.Store(new(string(out)))
		}
		return version.Load(), nil
	})
	m.route("GET /flag", func(r *http.Request) (any, error) {
		return k3sconfig.HasFlag(r.Context(), command[0], r.FormValue("name"))
	})
	m.route("GET /memory", func(*http.Request) (any, error) { return probes.ReadMemory("/") })
	m.route("GET /link", func(r *http.Request) (any, error) { return probes.ReadLink("/", r.FormValue("device")) })
	m.route("GET /hostname", func(*http.Request) (any, error) { return os.Hostname() })
	m.route("GET /file", func(r *http.Request) (any, error) { return fileID(r.FormValue("path")), nil })
	m.route("GET /errors", func(r *http.Request) (any, error) {
		since, err := strconv.ParseInt(r.FormValue("since"), 10, 64)
		if r.FormValue("unit") == agent.Name() {
			return agentLog.since(time.Unix(since, 0)), err
		}
		return log.since(time.Unix(since, 0)), err
	})
	return m.run(ctx)
}

// entryPoint does what the drop-ins in deploy/systemd/k3s do, with the same commands.
type entryPoint struct {
	Options
	command []string
}

func (e entryPoint) checkFenced() error {
	if host.Fenced(e.Data) == nil {
		return errors.New("this host is not fenced, so K3s runs as a server")
	}
	return nil
}

// inFleet is false until init or join has run. Until then K3s starts as its owner says.
func inFleet(data string) bool { return durable.Exists(data, "fleet", "hosts.signed") }

// checkJoins keeps a server from undoing its removal, and from starting a second cluster: a new one, or one that a restore
// has replaced.
func (e entryPoint) checkJoins(ctx context.Context) error {
	if !inFleet(e.Data) {
		return nil
	}
	if !e.hasDatastore() {
		if err := e.hook(ctx, "standby", "before-start"); err != nil { // it may find the datastore elsewhere
			return err
		}
	}
	err := e.hook(ctx, "standby", "not-replaced")
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 1 { // no other failure stops a voter
		return err
	}
	return nil
}

// hasDatastore does not read Suffrage's settings, because a mistake there must not stop a voter.
func (e entryPoint) hasDatastore() bool {
	u, paths := unitFile(e.command, os.Environ()).K3sUnit("", ""), distro.K3s.Paths
	s, _ := u.Settings(paths.ConfigDir) // the hook reports the error
	paths.DataDir = cmp.Or(s.Last("data-dir").Value, paths.DataDir)
	return datafence.IsUsableByK3s(paths.Datastore())
}

func (e entryPoint) handOverLeader(ctx context.Context) {
	if !inFleet(e.Data) {
		return
	}
	if err := e.hook(ctx, "lead", "--away"); err != nil {
		e.Log.Warn("K3s stops without moving etcd's leader first", "err", err)
	}
}

func (e entryPoint) writeAgentSettings(ctx context.Context) error {
	if err := e.hook(ctx, "standby", "agent-settings"); err != nil {
		e.Log.Warn("the K3s agent starts with its previous settings", "err", err)
	}
	return nil
}

// hook runs a command of Suffrage.
func (e entryPoint) hook(ctx context.Context, args ...string) error {
	ctx, cancel := context.WithTimeout(ctx, hookTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, e.Program, args...)
	cmd.Env = append(os.Environ(), variable+"=1")
	out, err := cmd.CombinedOutput()
	if err != nil {
		return fmt.Errorf("suffrage %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	_, _ = e.Output.Write(out) // its warnings must not stop K3s
	return nil
}

// nodeNameVariable has the hostname of the container in which the Node began. A later container has another one.
const nodeNameVariable = "SUFFRAGE_NODE_NAME"

// adaptCommand returns the command line and the environment with which the owner's K3s runs.
func adaptCommand(given []string) (command, env []string) {
	command, server := cutServerFlag(given)
	env = os.Environ()
	set := func(name, value string) {
		env = slices.DeleteFunc(env, func(v string) bool { return strings.HasPrefix(v, name+"=") })
		env = append(env, name+"="+value)
	}
	// A swap names another server in a settings file. That overrides a variable, but not a flag.
	if server != "" {
		set("K3S_URL", server)
	}
	if name := os.Getenv(nodeNameVariable); name != "" && os.Getenv("K3S_NODE_NAME") == "" {
		set("K3S_NODE_NAME", name)
	}
	return command, env
}

// cutServerFlag takes K3s's --server out of a command line, and returns its last value.
func cutServerFlag(command []string) (rest []string, server string) {
	for i := 0; i < len(command); i++ {
		flag, value, hasValue := strings.Cut(command[i], "=")
		switch isServer := slices.Contains([]string{"--server", "-server", "-s", "--s"}, flag); {
		case isServer && hasValue:
			server = value
		case isServer && i+1 < len(command) && strings.Contains(command[i+1], "://"):
			i++
			server = command[i]
		default:
			rest = append(rest, command[i])
		}
	}
	return rest, server
}

// nestCgroups lets the kubelet make cgroups below the container's own. In version 2 a cgroup can pass its
// controllers on only while it has no processes, so they move to the child "init". K3s does the same, but
// only as process 1 (EvacuateCgroup2 in pkg/cli/cmds).
func nestCgroups(root string) error {
	top := filepath.Join(root, "sys/fs/cgroup")
	if !durable.Exists(top, "cgroup.type") {
		return nil // version 1, or the machine's own root cgroup
	}
	if err := os.Mkdir(filepath.Join(top, "init"), 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	processes, err := os.ReadFile(filepath.Join(top, "cgroup.procs"))
	if err != nil {
		return err
	}
	for pid := range strings.FieldsSeq(string(processes)) {
		if err := os.WriteFile(filepath.Join(top, "init/cgroup.procs"), []byte(pid), 0o644); err != nil && !errors.Is(err, syscall.ESRCH) {
			return err
		}
	}
	controllers, err := os.ReadFile(filepath.Join(top, "cgroup.controllers"))
	for name := range strings.FieldsSeq(string(controllers)) {
		err = errors.Join(err, os.WriteFile(filepath.Join(top, "cgroup.subtree_control"), []byte("+"+name), 0o644))
	}
	return err
}
