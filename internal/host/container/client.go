package container

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/httpclient"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
	"suffrage/probes"
)

const (
	// variable is set in Suffrage's image, and for the commands that the entry point runs.
	variable = "SUFFRAGE_CONTAINER"
	// maxAnswer limits an answer of a manager, in bytes.
	maxAnswer = 1 << 20
	// readTimeout limits a question, and changeTimeout a start or a stop.
	readTimeout, changeTimeout = 10 * time.Second, 2*hookTimeout + stopTimeout
)

// Data is the data directory in both containers.
const Data = "/var/lib/suffrage"

// OS is the operating system that an agent in Suffrage's image reports.
const OS = "container"

// Inside reports whether this process runs in one of the two containers.
func Inside() bool { return os.Getenv(variable) != "" }

// Here reaches the managers of this host.
var Here = Client{Data}

// Client reaches the managers that share a data directory. It is behind the services.Manager of a container.
type Client struct{ data string }

func stateFile(data, name string) string { return filepath.Join(data, "container", name) }

func enabledFile(data, unit string) string { return stateFile(data, unit+".enabled") }

var k3sUnits = []string{distro.K3s.ServerUnit, distro.K3s.Paths.AgentUnit}

// socketOf returns the socket of a unit's manager, or "" if a container has no such unit.
func socketOf(unit string) string {
	switch {
	case slices.Contains(k3sUnits, unit):
		return k3sSocket
	case ownUnits[unit] != "":
		return servicesSocket
	}
	return ""
}

// fencedError is a refusal that came from the entry point.
type fencedError string

func (e fencedError) Error() string { return string(e) }
func (e fencedError) Unwrap() error { return host.ErrFenced }

// call sends one request, and decodes the answer.
func (c Client) call(ctx context.Context, socket, method, path string, answer any) error {
	timeout := readTimeout
	if method == http.MethodPost {
		timeout = changeTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return c.callWithoutTimeout(ctx, socket, method, path, answer)
}

func (c Client) callWithoutTimeout(ctx context.Context, socket, method, path string, answer any) error {
	who := "the entry point of K3s's container"
	if socket == servicesSocket {
		who = "Suffrage's container"
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://localhost"+path, nil)
	if err != nil {
		return err
	}
	transport := httpclient.NewTransport(httpclient.Options{Dial: httpclient.DialSocket(stateFile(c.data, socket)), SingleUse: true})
	resp, err := transport.RoundTrip(req)
	if err != nil { // not wrapped: a missing socket must not look like a missing file of the caller's
		return advice.Errorf("%s does not answer (%v): see '%s' and docs/2-install/docker.md", who, err, advice.Run("docker compose logs"))
	}
	defer resp.Body.Close()
	body := json.NewDecoder(io.LimitReader(resp.Body, maxAnswer))
	if resp.StatusCode == http.StatusOK {
		return body.Decode(answer)
	}
	var f failure
	switch {
	case body.Decode(&f) != nil:
		return advice.Errorf("%s answers %s: to upgrade it, which restarts K3s, run: %s",
			who, resp.Status, advice.Run("docker compose up -d --force-recreate"))
	case f.Fenced:
		return fencedError(f.Error)
	}
	return errors.New(f.Error)
}

// askK3s asks the entry point.
func askK3s[T any](ctx context.Context, c Client, path string) (answer T, err error) {
	err = c.call(ctx, k3sSocket, http.MethodGet, path, &answer)
	return answer, err
}

func (c Client) fileID(ctx context.Context, path string) (string, error) {
	return askK3s[string](ctx, c, "/file?path="+url.QueryEscape(path))
}

// Memory returns the memory of K3s's container, within its limit.
func (c Client) Memory(ctx context.Context) (probes.Memory, error) {
	return askK3s[probes.Memory](ctx, c, "/memory")
}

// Link describes a network device of K3s's container. The sysfs of Suffrage's container may lack it.
func (c Client) Link(ctx context.Context, device string) (fitness.Link, error) {
	return askK3s[fitness.Link](ctx, c, "/link?device="+url.QueryEscape(device))
}

// K3sVersion returns what K3s prints for --version.
func (c Client) K3sVersion(ctx context.Context) (string, error) {
	return askK3s[string](ctx, c, "/version")
}

// K3sHasFlag reports whether K3s's server has a flag.
func (c Client) K3sHasFlag(ctx context.Context, flag string) (bool, error) {
	return askK3s[bool](ctx, c, "/flag?name="+url.QueryEscape(flag))
}

func (c Client) callUnit(ctx context.Context, method, unit, path string, answer any) error {
	if socketOf(unit) == "" {
		return fmt.Errorf("%s cannot run in a container: use a host with systemd", unit)
	}
	if err := c.call(ctx, socketOf(unit), method, "/units/"+unit+path, answer); err != nil {
		return fmt.Errorf("%s: %w", unit, err)
	}
	return nil
}

func (c Client) status(ctx context.Context, unit string) (s unitStatus, err error) {
	err = c.callUnit(ctx, http.MethodGet, unit, "", &s)
	return s, err
}

// Do runs a job for a service. A stopped service does not restart by itself.
func (c Client) Do(ctx context.Context, job host.Job, unit string) error {
	switch job {
	case host.JobQueueStart: // the supervisor waits only for the process anyway
		job = host.JobStart
	case host.JobQueueRestart:
		job = host.JobRestart
	case host.JobTryRestart:
		if s, err := c.status(ctx, unit); err != nil || s.PID == 0 {
			return err
		}
		job = host.JobRestart
	}
	if unit == distro.K3s.ServerUnit && job != host.JobStop { // a server that runs must also start with its container
		if err := c.Enable(ctx, unit, true); err != nil {
			return err
		}
	}
	return c.callUnit(ctx, http.MethodPost, unit, "/"+string(job), new(any))
}

// ActiveServices names K3s's units. File tells which one runs.
func (c Client) ActiveServices(context.Context) ([]string, error) { return slices.Clone(k3sUnits), nil }

// Reload does nothing, because a container has no unit files.
func (c Client) Reload(context.Context) error { return nil }

// Enable makes a service start with its container, or not. For K3s's agent only the fence decides that.
func (c Client) Enable(_ context.Context, unit string, on bool) error {
	switch {
	case ownUnits[unit] != "":
		return setFlagFile(enabledFile(c.data, unit), on)
	case unit == distro.K3s.ServerUnit:
		return setFlagFile(disabledFile(c.data), !on)
	case unit == distro.K3s.Paths.AgentUnit:
		return nil
	}
	return fmt.Errorf("%s cannot run in a container: use a host with systemd", unit)
}

// File describes a service as systemd would. Its PID is that in the service's own container.
func (c Client) File(ctx context.Context, u host.Systemd) (host.UnitFile, error) {
	if socketOf(u.Name) == "" {
		return host.UnitFile{Loaded: "not-found"}, nil
	}
	s, err := c.status(ctx, u.Name)
	if err != nil {
		return host.UnitFile{}, err
	}
	if socketOf(u.Name) == k3sSocket { // without a node-name K3s takes the hostname of its own container
		name, err := askK3s[string](ctx, c, "/hostname")
		if err != nil {
			return host.UnitFile{}, err
		}
		s.Environment = slices.Insert(s.Environment, 0, "K3S_NODE_NAME="+name)
	}
	f := unitFile(s.Command, s.Environment, s.EnvironmentFiles...)
	f.Running, f.PID, f.Started = s.PID != 0, uint32(s.PID), s.Started
	if ownUnits[u.Name] != "" && !durable.Exists(enabledFile(c.data, u.Name)) || u.Name == distro.K3s.ServerUnit &&
		durable.Exists(disabledFile(c.data)) {
		f.Enabled = "disabled"
	}
	if u.K3s {
		f.Unsafe = errors.Join(u.Takes(s.Command), c.checkShared(ctx, u))
	}
	return f, nil
}

// checkShared refuses a set-up in which K3s would not see what the agent writes.
func (c Client) checkShared(ctx context.Context, u host.Systemd) error {
	if u.Data != "" && filepath.Clean(u.Data) != c.data {
		return fmt.Errorf("the entry point reads the fence in %s, but the setting data is %s: remove that setting", c.data, u.Data)
	}
	for _, dir := range []string{u.DataDir, u.Config} {
		if dir == "" {
			continue
		}
		id, err := c.fileID(ctx, dir)
		if err != nil {
			return err
		}
		if id != fileID(dir) {
			return fmt.Errorf("the two containers do not share %s: put it on a volume of both (docs/2-install/docker.md)", dir)
		}
	}
	return nil
}

// unitFile escapes the command line, because its readers expand variables as systemd does.
func unitFile(command, env []string, envFiles ...string) host.UnitFile {
	f := host.UnitFile{Loaded: "loaded", Enabled: "enabled", Environment: env, EnvironmentFiles: append([]string{}, envFiles...)}
	for _, word := range command {
		f.Program = append(f.Program, strings.ReplaceAll(word, "$", "$$"))
	}
	return f
}

// serviceVariable names the Compose service that runs K3s.
const serviceVariable = "SUFFRAGE_K3S_SERVICE"

// Reader returns for whom this process renders advice. It is nil outside a container.
func Reader() *advice.Docker {
	if !Inside() {
		return nil
	}
	return &advice.Docker{K3sService: cmp.Or(os.Getenv(serviceVariable), "k3s")}
}
