package mover

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"suffrage/internal/base/durable"
	"suffrage/internal/datastore/move"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/leaving"
	"suffrage/internal/host/secret"
	"suffrage/internal/host/services"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/membership/host"
)

// switchedFile is in the work directory from the first change of a datastore on.
const switchedFile = "switched"

// keptName is what a file of the old datastore is called afterwards.
func (m *mover) keptName(path string) string {
	return path + ".before-" + string(m.plan().Direction) + "-" + m.plan().ID
}

func (m *mover) keptFiles() (kept []string) {
	var v survey
	_ = machine.ReadJSON(m.workFile(surveyFile), &v) // the move is complete without it
	for _, path := range v.Old {
		if durable.Exists(m.keptName(path)) {
			kept = append(kept, m.keptName(path))
		}
	}
	return kept
}

// moveOldAside renames the old datastore. If K3s found its etcd, it would ignore the endpoint and serve
// old data. A standby that stays one keeps its fence.
func (m *mover) moveOldAside(_ context.Context, v survey) error {
	if err := errors.Join(machine.CheckLinks(m.s), durable.WriteFile(m.workFile(switchedFile), nil, 0o600)); err != nil {
		return err
	}
	for _, path := range v.Old {
		if err := durable.MoveAside(path, m.keptName(path)); err != nil {
			return err
		}
	}
	obsolete := recordFiles
	if v.Datastore == "" && m.plan().Peers[m.s.Host] == "" {
		obsolete = []string{"term.json"}
	}
	for _, name := range obsolete {
		if err := removeFile(filepath.Join(m.s.Data, name)); err != nil {
			return err
		}
	}
	return nil
}

// switchHost gives this host the settings and units for the new datastore.
func (m *mover) switchHost(ctx context.Context, v survey) error {
	if m.plan().KeepElectionTimeout { // the agent may have stopped before it copied them
		if err := m.s.AddShared(k3sElectionSettings()); err != nil {
			return err
		}
	}
	return m.applySettings(ctx, v, v.Before, v.After, m.plan().Direction == move.Adopt && v.Store != "", nil)
}

// switchBack undoes moveOldAside and all later steps, however far they came.
func (m *mover) switchBack(ctx context.Context, v survey) error {
	if !durable.Exists(m.workFile(switchedFile)) {
		return nil
	}
	if err := errors.Join(m.fenceUnits(ctx, v), m.stopSuffrage(ctx)); err != nil {
		return err
	}
	if err := m.restoreOldDatastore(v); err != nil {
		return err
	}
	return m.applySettings(ctx, v, v.After, v.Before, v.Store == move.Endpoint, func() error {
		for _, name := range recordFiles {
			path := filepath.Join(m.s.Data, name)
			if err := removeFile(path); err != nil {
				return err
			}
			if data, was := v.Records[name]; was {
				if err := durable.WriteFile(path, data, 0o644); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// restoreOldDatastore gives the old datastore its name again. The new one is kept too.
func (m *mover) restoreOldDatastore(v survey) error {
	// After SQLite both etcds use the same directory. It has the new one only if the old one is aside.
	isNew := m.plan().Peers[m.s.Host] != "" && (!slices.Contains(v.Old, v.New) || durable.Exists(m.keptName(v.New)))
	if isNew {
		if err := durable.MoveAside(v.New, v.New+".undone-"+m.plan().ID); err != nil {
			return err
		}
	}
	for _, path := range v.Old {
		if err := durable.MoveAside(m.keptName(path), path); err != nil {
			return err
		}
	}
	return nil
}

// applySettings gives this host other settings, with their units and file owners. With forK3s, K3s's server uses the
// endpoint. restore may write the record files: it runs at the moment when they do not decide K3s's role.
func (m *mover) applySettings(ctx context.Context, v survey, fromText, toText []byte, forK3s bool, restore func() error) error {
	from, err1 := m.parseSettings(fromText)
	to, err2 := m.parseSettings(toText)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	if from.Distro().Embedded {
		if err := (leaving.Host{Host: machine.NewStandby(from, m.roster)}).ForgetK3s(ctx, v.Store != ""); err != nil {
			return err
		}
	}
	if restore != nil {
		if err := restore(); err != nil {
			return err
		}
	}
	if to.Endpoint.Listen == "" {
		if _, err := localk3s.StopServingDatastore(ctx, to); err != nil {
			return err
		}
	}
	if !forK3s {
		if err := removeFile(filepath.Join(v.K3s.ConfigDir, localk3s.DatastoreDropIn)); err != nil {
			return err
		}
	}
	if err := errors.Join(machine.WriteSettings(to.Path, toText), chownToServices(to)); err != nil {
		return err
	}
	h, err := hostcheck.LoadStandby(to.Path)
	if err == nil && to.Distro().Embedded {
		h.K3s.Voters, err = m.listOtherServers(), leaving.Host{Host: h}.DisableMember(ctx)
	}
	if err != nil {
		return err
	}
	if _, err := h.Prepare(ctx, false); err != nil || !forK3s {
		return err
	}
	return localk3s.ServeDatastore(ctx, to.Path)
}

// listOtherServers returns the addresses at which K3s can join if its member is ever removed.
func (m *mover) listOtherServers() (addresses []string) {
	for _, name := range m.plan().Servers {
		if other, _ := m.roster.ByName(name); name != m.s.Host {
			addresses = append(addresses, other.Address.String())
		}
	}
	return addresses
}

// chownToServices gives the host's files to the user of its services, who is root beside K3s. That root has
// no capabilities, so it reads only what it owns.
func chownToServices(s settings.Settings) (err error) {
	uid, gid := 0, 0
	if !s.Distro().Embedded {
		u, err := user.Lookup("suffrage")
		if err != nil {
			return err
		}
		uid, _ = strconv.Atoi(u.Uid) // on Linux they are numbers
		gid, _ = strconv.Atoi(u.Gid)
		if durable.Exists(s.Member.DataDir) {
			if err := machine.ChownTree(s.Member.DataDir, uid, gid); err != nil {
				return err
			}
		}
	}
	readOnly := []string{s.Dir, s.Path, secret.File(s.Dir)}
	if filepath.Dir(s.Kubernetes.Kubeconfig) == s.Dir { // other programs may use one elsewhere
		readOnly = append(readOnly, s.Kubernetes.Kubeconfig)
	}
	for _, path := range readOnly {
		err = errors.Join(err, shareWithGroup(path, gid))
	}
	return errors.Join(err, machine.ChownTree(s.Data, uid, gid), os.Lchown(s.KeyFile(), uid, gid))
}

// shareWithGroup gives a file or a directory to root, and lets a group read it. It skips a link, and what is missing.
func shareWithGroup(path string, gid int) error {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NOFOLLOW|syscall.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ELOOP) {
		return nil
	} else if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	mode := info.Mode().Perm() | 0o040
	if info.IsDir() {
		mode |= 0o010
	}
	return errors.Join(f.Chown(0, gid), f.Chmod(mode))
}

// restartOldServices starts what ran before the move.
func (m *mover) restartOldServices(ctx context.Context, v survey) error {
	if err := m.removeFences(ctx, v); err != nil {
		return err
	}
	return m.startUnits(ctx, v.Active...)
}

// startUnits starts units without waiting for them, because K3s is ready only when the other servers run.
func (m *mover) startUnits(ctx context.Context, units ...string) error {
	if slices.Contains(units, machine.AgentUnit) { // a socket starts before its service
		if err := m.controlSocket(ctx, host.JobQueueStart); err != nil {
			return err
		}
	}
	return services.Installed(m.finder.Systemd).QueueStart(ctx, units...)
}
