package recovery

import (
	"context"
	"errors"

	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/host/services"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
)

// These functions are for a K3s that kept its data in Suffrage's etcd. It may run on other hosts, so the restore of that
// etcd never depends on it.

// planK3sClient decides what becomes of K3s on this host. The restore starts one that has never run.
func (r *restorer) planK3sClient(ctx context.Context, records bootstrap.Records) error {
	r.state.AddsK3sSettings = r.k3s.Shared != nil
	k, err := r.finder.FindServer(ctx)
	if errors.Is(err, localk3s.ErrNoUnit) {
		r.noteNoK3s("To run it on this host, cancel now.\n" + r.k3s.adviseInstall())
		return nil
	}
	if err != nil {
		r.noteNoK3s("It cannot read the K3s on this host: " + err.Error())
		return nil
	}

	hasOtherFiles := k.Dirs.ConfigDir != r.s.K3s.ConfigDir
	r.s.K3s.DataDir = k.Dirs.DataDir
	if machine.Exists(r.finder.Root, localk3s.DatastoreDropInFile(r.s)) && r.isSurvivor(records) {
		return r.planK3sSettings(ctx, k.Unit, records)
	}
	u, err1 := r.finder.Unit(ctx, k.Unit)
	given, err2 := u.Settings(r.s.K3s.ConfigDir)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	hasData := u.Running || given.Last("datastore-endpoint").Value != "" || machine.Exists(r.finder.Root, k.Dirs.DataDir, "server", "db")
	if hasData || hasOtherFiles {
		r.noteNoK3s("The K3s on this host has a datastore or a config file of its own, and stays as it is.")
		return nil
	}
	if _, err := r.chooseK3sToken(ctx, u, given); err != nil {
		r.noteNoK3s("To run it on this host, cancel now: " + err.Error())
		return nil
	}

	r.state.K3sClient = k.Unit
	r.k3sNotes = append(r.k3sNotes, "K3s starts on this host, and keeps its data in the restored etcd.")
	return r.planK3sSettings(ctx, k.Unit, records)
}

// noteNoK3s tells the owner why the restore starts no K3s. Only the first line of why is wrapped.
func (r *restorer) noteNoK3s(why string) {
	r.k3sNotes = append(r.k3sNotes, wrapFirstLine("These data are K3s's, but this restores only etcd. "+why))
}

// prepareK3sClient gives K3s its token. It also disables K3s, because a boot would start it with an empty datastore.
func (r *restorer) prepareK3sClient(ctx context.Context) error {
	if err := services.Installed(r.finder.Systemd).SetEnabled(ctx, false, r.state.K3sClient); err != nil {
		return err
	}
	u, err1 := r.finder.Unit(ctx, r.state.K3sClient)
	given, err2 := u.Settings(r.s.K3s.ConfigDir)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	token, err := r.chooseK3sToken(ctx, u, given)
	if err != nil {
		return err
	}
	return r.installK3sToken(token, given)
}

// startK3sClient starts K3s once this host serves the datastore endpoint.
func (r *restorer) startK3sClient(ctx context.Context) error {
	units := services.Units{Manager: r.finder.Systemd}
	if err := units.SetEnabled(ctx, true, r.state.K3sClient); err != nil {
		return err
	}
	return units.QueueStart(ctx, r.state.K3sClient)
}
