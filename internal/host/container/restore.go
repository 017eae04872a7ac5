package container

import (
	"context"
	"errors"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"

	"suffrage/internal/base/durable"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// A restore stops K3s's server, has K3s read a snapshot, and starts the server again. If the container restarts in
// between, a server without its data must not start. So the restore disables the server first.

// restorePath is the entry point's route for a restore.
const restorePath = "/restore"

// disabledFile keeps K3s's server from starting with its container. The next explicit start removes it.
func disabledFile(data string) string { return stateFile(data, distro.K3s.ServerUnit+".disabled") }

// setFlagFile creates or removes an empty file, durably.
func setFlagFile(path string, present bool) error {
	if present {
		return durable.WriteFile(path, nil, 0o600)
	}
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) { // the volume may be read-only
		return nil
	}
	if err := os.Remove(path); err != nil {
		return err
	}
	return durable.Sync(filepath.Dir(path))
}

// CheckCanRestore fails if the entry point is down, or is of a version that knows no restore.
func (c Client) CheckCanRestore(ctx context.Context) error {
	_, err := askK3s[bool](ctx, c, restorePath)
	return err
}

// RestoreK3s runs K3s's server with more flags and this token, until it exits. Its output goes to a file that both
// containers see. The server must be stopped. K3s ends with the context, and with this process.
func (c Client) RestoreK3s(ctx context.Context, flags []string, token, log string) error {
	query := url.Values{"flag": flags, "token": {token}, "log": {log}}
	return c.callWithoutTimeout(ctx, k3sSocket, http.MethodPost, restorePath+"?"+query.Encode(), new(any))
}

// serveRestore adds the entry point's side of CheckCanRestore and RestoreK3s.
func serveRestore(m *manager, server, agent *service) {
	m.route("GET "+restorePath, func(*http.Request) (any, error) { return true, nil })
	m.route("POST "+restorePath, func(r *http.Request) (any, error) {
		return nil, server.WhileStopped(r.Context(), func(ctx context.Context) error {
			if err := agent.Do(ctx, host.JobStop); err != nil { // it starts with the container of a host without a vote
				return err
			}
			log, err := os.OpenFile(r.FormValue("log"), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
			if err != nil {
				return err
			}
			defer log.Close()
			cmd := exec.CommandContext(ctx, server.command[0], slices.Concat(server.command[1:], r.Form["flag"])...)
			cmd.Env = append(server.environ(), "K3S_TOKEN="+r.FormValue("token"))
			cmd.Stdout, cmd.Stderr = log, log
			return cmd.Run()
		})
	})
}
