package recovery

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"
	"time"

	"suffrage/deploy"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/config"
	"suffrage/internal/base/procedure"
	"suffrage/internal/base/text"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/host/container"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/unfinished"
	"suffrage/membership/host"
)

// k3sRestoreTimeout bounds K3s's restore, and its first start.
const k3sRestoreTimeout = 30 * time.Minute

// useK3sServer finds the unit of K3s's server, which need not run, and calls useK3sUnit with it.
func (m *localHost) useK3sServer(ctx context.Context) error {
	if m.s.Distro().Embedded || m.hasConfig {
		return nil
	}
	k, err := m.finder.FindServer(ctx)
	if err != nil {
		return err
	}
	return m.useK3sUnit(ctx, k.Unit)
}

// useK3sUnit takes K3s's paths and units from this unit, unless the host has a settings file.
func (m *localHost) useK3sUnit(ctx context.Context, name string) error {
	if m.hasConfig {
		return nil
	}
	u, err := m.finder.Unit(ctx, name)
	if err != nil {
		return err
	}
	k, err := localk3s.Read(u, k3sconfig.ServerRole)
	if err != nil {
		return err
	}
	m.s = k.ApplyTo(m.s)
	m.s.Host = cmp.Or(m.s.Host, k.Node)
	m.s.Complete()
	return nil
}

// checkK3sDatastore refuses if K3s's settings move its datastore. A copy would lack the newest writes, and a restored
// or rejoined member would meet the files of the old one. It passes if the settings cannot be read, which the
// caller reports once it needs them.
func (m *localHost) checkK3sDatastore(ctx context.Context) error {
	if !m.s.Distro().Embedded {
		return nil
	}
	u, err1 := m.finder.Unit(ctx, m.serverUnit())
	given, err2 := u.Settings(m.s.K3s.ConfigDir)
	if err1 != nil || err2 != nil {
		return nil
	}
	return standby.CheckK3sDatastore(u, given, m.s.K3s.DataDir)
}

// planK3s checks that this host's K3s can restore the snapshot, and start with it. storage is etcd's version in the data.
func (r *restorer) planK3s(ctx context.Context, origin backupfile.Restorable, storage string) error {
	if r.Voters != 0 || r.Address != "" {
		return config.Invalid(errors.New("K3s restores these data, with its own settings: leave out --voters and --address"))
	}
	if err := r.useK3sServer(ctx); err != nil {
		return err
	}
	if err := r.checkK3sDatastore(ctx); err != nil {
		return err
	}
	u, err := r.finder.Unit(ctx, r.serverUnit())
	if err != nil {
		return err
	}
	command, err := u.Command()
	if err != nil {
		return err
	}
	if !slices.Contains(command, k3sconfig.ServerRole) {
		return advice.Errorf("%s does not run 'k3s server' directly: correct its ExecStart=, and run: %s",
			u.Name, advice.Sudo("systemctl daemon-reload"))
	}
	given, err := u.Settings(r.s.K3s.ConfigDir)
	if err != nil {
		return err
	}
	for _, flag := range []string{"disable-etcd", "disable-apiserver"} {
		if on, _ := given.On(flag); on && !host.SteppedDown(r.s.K3s.ConfigDir) {
			return fmt.Errorf("K3s has %s in %s, and a restore needs a full server: take it out", flag, given.Last(flag).From)
		}
	}
	node, err := u.NodeName(given)
	if err != nil {
		return err
	}
	if name := cmp.Or(r.Name, r.s.Host, node); name != node {
		return config.Invalid(fmt.Errorf("K3s calls this host %s, not %s: leave --name out, or set K3s's node-name", node, name))
	}
	r.state.Host, r.state.K3sUnit = node, u.Name
	if len(origin.Bootstrap) == 0 && r.state.Bundle == nil && r.From != founding.Own {
		return errors.New("K3s runs etcd on this host, and that snapshot is not of K3s: name another file")
	}
	if r.From != founding.Own {
		if err := r.k3s.checkVersion(r.readK3sVersion(ctx, u.Name), storage, origin.Members); err != nil {
			return err
		}
		if err := r.planK3sSettings(ctx, u, origin.Records); err != nil {
			return err
		}
	}
	if r.state.AddsK3sSettings { // they replace what was carried, also a token
		if given, err = u.Settings(r.s.K3s.ConfigDir, string(additions.Carried)); err != nil {
			return err
		}
	}
	_, err = r.chooseK3sToken(ctx, u, given)
	return err
}

// k3sUnit returns the unit of the K3s server that this restore starts, or "".
func (r *restorer) k3sUnit() string { return cmp.Or(r.state.K3sUnit, r.state.K3sClient) }

// restoreK3s runs K3s's own restore, with the command line and the variables of its unit.
func (r *restorer) restoreK3s(ctx context.Context) error {
	if err := r.checkOldHostsSilent(ctx); err != nil {
		return err
	}
	if err := (k3sconfig.Home{Config: r.s.K3s.ConfigDir}).UndoStepDown(); err != nil {
		return err
	}
	u, err := r.finder.Unit(ctx, r.state.K3sUnit)
	if err != nil {
		return err
	}
	command, err1 := u.Command()
	env, err2 := u.Environ()
	given, err3 := u.Settings(r.s.K3s.ConfigDir)
	if err := errors.Join(err1, err2, err3); err != nil {
		return err
	}
	token, err := r.chooseK3sToken(ctx, u, given)
	if err != nil {
		return err
	}
	if err := r.installK3sToken(token, given); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, k3sRestoreTimeout)
	defer cancel()
	// K3s refuses a reset while it has a server to join. With etcd-s3 it would look for the file there.
	noServer := "--" + given.Spelling("server") + "="
	flags := []string{"--cluster-reset", "--cluster-reset-restore-path=" + r.snapshotFile(), noServer, "--etcd-s3=false"}
	log := filepath.Join(unfinished.RestoreDir(r.s), "k3s.log")
	if container.Inside() {
		return explainK3sExit(container.Here.RestoreK3s(ctx, flags, token, log), log)
	}
	cmd := exec.CommandContext(ctx, command[0], append(command[1:], flags...)...)
	cmd.Env = slices.Concat([]string{"PATH=" + k3sconfig.SearchPath()}, env, []string{"K3S_TOKEN=" + token})
	return runK3sWithLog(cmd, log)
}

// runK3sWithLog runs K3s with its output in a file. K3s ends with this process, so two never restore at once.
func runK3sWithLog(cmd *exec.Cmd, path string) error {
	log, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = log, log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	runtime.LockOSThread() // the signal comes when the starting thread ends
	defer runtime.UnlockOSThread()
	return explainK3sExit(cmd.Run(), path)
}

// explainK3sExit adds the last line of K3s's log to an error. It returns nil for nil.
func explainK3sExit(err error, log string) error {
	if err == nil {
		return nil
	}
	said, _ := os.ReadFile(log)
	said = bytes.TrimSpace(said)
	last := string(said[bytes.LastIndexByte(said, '\n')+1:])
	return fmt.Errorf("K3s ended with %w: %s (its log is %s)", err, text.Cut(text.Line(last), 400), log)
}

// startK3s starts the server, and waits until it has its vote. K3s may exit several times before its cluster lets it join.
func (m *localHost) startK3s(ctx context.Context) error {
	return m.startK3sUnless(ctx, func(*k3sWatch) bool { return false })
}

// startRestoredK3s gives up on a K3s that keeps exiting before its etcd runs, because that K3s needs no other host.
func (r *restorer) startRestoredK3s(ctx context.Context) error {
	return r.startK3sUnless(ctx, (*k3sWatch).keepsExiting)
}

func (m *localHost) startK3sUnless(ctx context.Context, givesUp func(*k3sWatch) bool) error {
	if err := services.Local().SetEnabled(ctx, true, m.serverUnit()); err != nil {
		return err
	}
	if err := services.Local().QueueStart(ctx, m.serverUnit()); err != nil {
		return err
	}
	return m.watchK3s(ctx, m.serverUnit()).awaitVote(ctx, m.progress, givesUp, func(ctx context.Context) bool {
		k, err := m.finder.Find(ctx)
		return err == nil && k != nil && k.RunsEtcd && k.ReadMembers(ctx) == nil
	})
}

// renewKubernetesAccess ends the tokens of the old hosts, and makes new ones.
func (r *restorer) renewKubernetesAccess(ctx context.Context) error {
	e, err := r.quietInstaller(ctx)
	if err != nil {
		return err
	}
	if e.K3s == nil { // the new tokens need the address of the running server
		return advice.Errorf("K3s does not run on this host: start it: %s", advice.Sudo("systemctl start %s", r.serverUnit()))
	}
	old, err := deploy.K3s()
	if err != nil {
		return err
	}
	old = slices.DeleteFunc(old, func(o map[string]any) bool { return o["kind"] != "ServiceAccount" })
	watch := r.watchK3s(ctx, r.serverUnit())
	var unreadable error
	var firstUnreadable time.Time // a starting API server can fail so too, but only briefly
	err = procedure.Wait(ctx, r.Progress, apiTimeout, func(ctx context.Context) string {
		admin, err := localk3s.AdminConfig(e.Settings.K3s)
		if err == nil {
			err = apiserver.ReadSecrets(ctx, admin)
		}
		if errors.Is(err, apiserver.ErrUnreadable) {
			if firstUnreadable = cmp.Or(firstUnreadable, time.Now()); time.Since(firstUnreadable) < steadyTime {
				return err.Error()
			}
			unreadable = err
			return ""
		}
		if err != nil {
			return watch.explain(ctx, "the API server does not answer yet")
		}
		if err := errors.Join(apiserver.Delete(ctx, admin, old), r.welcomeNewMachine(ctx, admin)); err != nil {
			return watch.explain(ctx, "Kubernetes refuses a change: "+text.Line(err.Error()))
		}
		return ""
	})
	if err != nil {
		return err
	}
	if unreadable != nil { // such an API server never becomes ready, so no host could join
		return fmt.Errorf("%w\n  → Give K3s the encryption settings of the old servers in %s\n  → Then run: %s",
			unreadable, r.k3sConfigFile(), advice.Sudo("systemctl restart %s", r.serverUnit()))
	}
	return authority.GrantKubernetesAccess(ctx, e.Settings, e.K3s)
}
