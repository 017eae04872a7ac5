package standby

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"

	"suffrage/internal/host/twinunit"
	"suffrage/membership"
	"suffrage/membership/host"
)

// newestKnownMinor is the newest minor version of K3s whose source Suffrage was checked against.
const newestKnownMinor = 36

var k3sVersion = regexp.MustCompile(`(?m)^k3s version v1\.([0-9]{1,3})\.(([0-9]{1,3})\S*)`)

// checkK3sVersion checks that K3s is installed, and that moving votes is safe with its version.
func (h Host) checkK3sVersion(ctx context.Context) Check {
	const name, same = "program", "install K3s of the version that the servers have"
	path, m, err := h.readK3sRelease(ctx)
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
	text, safe := path+" is "+m.String(), membership.SafeK3s(m.String())
	switch {
	case safe != "":
		return wrong(name, text+", and moving votes is safe from "+safe+" on. Its etcd is too old: "+membership.K3sFault(m.String()),
			"upgrade K3s on every host; docs/7-background/k3s.md has the versions")
	case m.minor > newestKnownMinor:
		text += fmt.Sprintf(", newer than what docs/7-background/k3s.md was written for (v1.%d)", newestKnownMinor)
	}
	return ok(name, text)
}

// isEtcdInVPN reports whether this K3s gives its etcd the address of its VPN, as it does from 1.34.8 and
// 1.35.5 on. An unknown version counts as yes.
func (h Host) isEtcdInVPN(ctx context.Context) bool {
	_, m, err := h.readK3sRelease(ctx)
	return err != nil || !m.isOlderThan(35, 5) || m.minor == 34 && m.patch >= 8
}

var (
	// errNoUnit means that the unit of the server is not there, or starts nothing.
	errNoUnit = errors.New("no unit says where K3s is")
	errUnsafe = errors.New("install K3s again")
	errNoK3s  = errors.New("no K3s 1.x")
)

// release is a version of K3s: v1.MINOR.REST, and REST begins with the patch.
type release struct {
	minor, patch int
	rest         string
}

// isOlderThan reports whether the release precedes v1.minor.patch.
func (r release) isOlderThan(minor, patch int) bool {
	return r.minor < minor || r.minor == minor && r.patch < patch
}

func (r release) String() string { return fmt.Sprintf("v1.%d.%s", r.minor, r.rest) }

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
func (h Host) readK3sRelease(ctx context.Context) (path string, r release, err error) {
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
			return r.String(), nil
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
		seen, version = file, r.String()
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
func (h Host) askRelease(ctx context.Context, path string) (r release, err error) {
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
func parseRelease(path string, said []byte) (r release, err error) {
	m := k3sVersion.FindSubmatch(said)
	if m == nil {
		return r, fmt.Errorf("%s is %w: %.60q", path, errNoK3s, said)
	}
	r.minor, _ = strconv.Atoi(string(m[1])) // digits, by the pattern
	r.patch, _ = strconv.Atoi(string(m[3]))
	r.rest = string(m[2])
	return r, nil
}
