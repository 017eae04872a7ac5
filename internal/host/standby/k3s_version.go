package standby

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"suffrage/internal/host/twinunit"
	"suffrage/internal/k3s/k3srelease"
	"suffrage/membership"
	"suffrage/membership/host"
)

var k3sVersion = regexp.MustCompile(`(?m)^k3s version (v1\.[0-9]{1,3}\.[0-9]{1,3}\S*)`)

// checkK3sVersion checks that K3s is installed, and that moving votes is safe with its version.
func (h Host) checkK3sVersion(ctx context.Context) Check {
	const name, same = "program", "install K3s of the version that the servers have"
	path, version, err := h.readK3sRelease(ctx)
	switch {
	case errors.Is(err, errNoUnit):
		return missing(name, errNoUnit.Error(), fmt.Sprintf("install K3s, then run: %s", prepareCommand))
	case errors.Is(err, fs.ErrNotExist):
		return missing(name, "there is no "+path, same)
	case errors.Is(err, errUnsafe), errors.Is(err, errNoK3s):
		return wrong(name, err.Error(), same)
	case err != nil:
		return unknown(name, err)
	}
	text := path + " is " + version
	if safe := membership.SafeK3s(version); safe != "" {
		return wrong(name, text+", and moving votes is safe from "+safe+" on. Its etcd is too old: "+membership.K3sFault(version),
			"upgrade K3s on every host; docs/2-install/requirements.md#k3s has the versions")
	}
	if _, isKnown := k3srelease.Find(version); !isKnown {
		text += ", a release that this Suffrage does not know"
	}
	return ok(name, text)
}

// isEtcdInVPN reports whether this K3s gives its etcd the address of its VPN.
func (h Host) isEtcdInVPN(ctx context.Context) (is, isKnown bool) {
	_, version, err := h.readK3sRelease(ctx)
	r, isKnown := k3srelease.Find(version)
	return r.Has(k3srelease.EtcdInVPN), isKnown && err == nil
}

var (
	// errNoUnit means that the unit of the server is not there, or starts nothing.
	errNoUnit = errors.New("no unit says where K3s is")
	errUnsafe = errors.New("install K3s again")
	errNoK3s  = errors.New("no K3s 1.x")
)

// findK3sProgram returns the K3s that the server's unit starts. It fails if root cannot run that safely.
func (h Host) findK3sProgram(ctx context.Context) (path string, info fs.FileInfo, err error) {
	f, err := h.Systemd.File(ctx, h.ServerUnit())
	if err == nil && len(f.Program) == 0 {
		err = errNoUnit
	}
	if err != nil {
		return "", nil, err
	}
	path = h.resolveProgram(twinunit.ProgramOf(f.Program))
	if info, err = os.Stat(h.underRoot(path)); err != nil {
		return path, nil, err
	}
	if why := explainUnsafeProgram(info); why != "" {
		return path, nil, fmt.Errorf("%s %s: %w", path, why, errUnsafe)
	}
	return path, info, nil
}

// resolveProgram searches the usual PATH of a service for a program that is named without a directory.
func (h Host) resolveProgram(name string) string {
	if strings.Contains(name, "/") {
		return name
	}
	for _, dir := range []string{"/usr/local/sbin/", "/usr/local/bin/", "/usr/sbin/", "/usr/bin/", "/sbin/", "/bin/"} {
		if _, err := os.Stat(h.underRoot(dir + name)); err == nil {
			return dir + name
		}
	}
	return name
}

// readK3sRelease returns the path and the version of the server's K3s. It runs the program for that, as the unit
// would do as root.
func (h Host) readK3sRelease(ctx context.Context) (path, r string, err error) {
	if c, is := h.Systemd.(Container); is {
		r, err = askContainerRelease(ctx, c)
		return containerK3s, r, err
	}
	if path, _, err = h.findK3sProgram(ctx); err != nil {
		return path, r, err
	}
	r, err = h.askRelease(ctx, path)
	return path, r, err
}

// K3sVersion returns a function that reads the installed K3s's version, such as v1.34.2+k3s1. After an upgrade
// that may differ from the running one. The controller compares it with the voters', because K3s includes etcd.
// The function runs K3s again only when its file has changed, and is for one goroutine.
func (h Host) K3sVersion() func(context.Context) (string, error) {
	if c, is := h.Systemd.(Container); is {
		return func(ctx context.Context) (string, error) {
			r, err := askContainerRelease(ctx, c)
			if err != nil {
				return "", fmt.Errorf("standby: version of K3s: %w", err)
			}
			return r, nil
		}
	}
	seen, version := "", ""
	return func(ctx context.Context) (string, error) {
		path, info, err := h.findK3sProgram(ctx)
		if err != nil {
			return "", fmt.Errorf("standby: version of K3s: %w", err)
		}
		file := fmt.Sprintf("%s %d %s", path, info.Size(), info.ModTime())
		if file == seen {
			return version, nil
		}
		r, err := h.askRelease(ctx, path)
		if err != nil {
			return "", fmt.Errorf("standby: version of K3s: %w", err)
		}
		seen, version = file, r
		return version, nil
	}
}

// K3sStarted is when the K3s started that runs here, as a server or as an agent. It is zero if none
// runs.
func (h Host) K3sStarted(ctx context.Context) (time.Time, error) {
	units := []host.Systemd{h.ServerUnit()}
	if h.K3s.AgentUnit != "" {
		units = append(units, host.Systemd{Name: h.K3s.AgentUnit, Behind: true})
	}
	for _, u := range units {
		if f, err := h.Systemd.File(ctx, u); err != nil || !f.Started.IsZero() {
			return f.Started, err
		}
	}
	return time.Time{}, nil
}

// askRelease runs a K3s program with --version, and parses the answer.
func (h Host) askRelease(ctx context.Context, path string) (r string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, h.underRoot(path), "--version")
	cmd.WaitDelay = time.Second
	said, err := cmd.Output()
	if err != nil {
		return r, fmt.Errorf("%s --version: %w", path, err)
	}
	return parseRelease(path, said)
}

// parseRelease parses the output of k3s --version. path is for the error.
func parseRelease(path string, said []byte) (r string, err error) {
	m := k3sVersion.FindSubmatch(said)
	if m == nil {
		return r, fmt.Errorf("%s is %w: %.60q", path, errNoK3s, said)
	}
	return string(m[1]), nil
}
