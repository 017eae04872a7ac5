package recovery

import (
	"context"
	"errors"

	"suffrage/internal/base/durable"
	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/host/services"
	"suffrage/internal/host/stop"
	"suffrage/internal/owner/localk3s"
)

// These functions are for a K3s that kept its data in Suffrage's etcd. It may run on other hosts, so the restore of that
// etcd never depends on it.

// planK3sClient decides what becomes of K3s on this host. The restore starts one that has never run, and restarts a
// surviving server of that cluster.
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
	u, err1 := r.finder.Unit(ctx, k.Unit)
	given, err2 := u.Settings(r.s.K3s.ConfigDir)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	hasData := u.Running || given.Last("datastore-endpoint").Value != "" || durable.Exists(r.finder.Root, k.Dirs.DataDir, "server", "db")
	if durable.Exists(r.finder.Root, localk3s.DatastoreDropInFile(r.s)) { // a cancelled restore leaves it too
		hasRun := durable.Exists(r.finder.Root, k.Dirs.DataDir, "server", "tls", "server-ca.crt")
		hasData = hasRun && !r.isSurvivor(r.readRecord(u, records))
	}
	if hasData || hasOtherFiles {
		r.noteNoK3s("The K3s on this host has data or a config file of its own, and stays as it is. " +
			"To get a running K3s, cancel now, and use a host where K3s has never started.")
		return nil
	}
	if _, err := r.chooseK3sToken(ctx, u, given); err != nil {
		r.noteNoK3s("To run it on this host, cancel now: " + err.Error())
		return nil
	}

	r.state.K3sClient = k.Unit
	r.k3sNotes = append(r.k3sNotes, "K3s starts on this host, and keeps its data in the restored etcd.")
	return r.planK3sSettings(ctx, u, records)
}

// noteNoK3s tells the owner why the restore starts no K3s. Only the first line of why is wrapped.
func (r *restorer) noteNoK3s(why string) {
	r.k3sNotes = append(r.k3sNotes, wrapFirstLine("These data are K3s's, but this restores only etcd. "+why))
}

// stopK3sClient also writes K3s's drop-in. If somebody starts K3s too early, it then founds no cluster of its own.
func (r *restorer) stopK3sClient(ctx context.Context) error {
	if err := localk3s.WriteDatastoreDropIn(r.s); err != nil {
		return err
	}
	return services.Installed(r.finder.Systemd).DisableAndStop(ctx, services.Server(r.state.K3sClient, stop.Confirmed()))
}

// prepareK3sClient gives K3s the token and the keys of the restored data.
func (r *restorer) prepareK3sClient(ctx context.Context) error {
	u, err1 := r.finder.Unit(ctx, r.state.K3sClient)
	given, err2 := u.Settings(r.s.K3s.ConfigDir)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	token, err := r.chooseK3sToken(ctx, u, given)
	if err != nil {
		return err
	}
	if err := r.installK3sToken(token, given); err != nil {
		return err
	}

	// A survivor may have rotated a key since the backup. K3s would exit, but it takes a missing file from the data.
	records, err := bootstrap.Read(ctx, r.snapshotFile())
	if err != nil {
		return err
	}
	return renameAside(localk3s.FindNewerFiles(r.s.K3s.DataDir, records.Files(token))...)
}

// startK3sClient starts K3s once this host serves the datastore endpoint.
func (r *restorer) startK3sClient(ctx context.Context) error {
	units := services.Units{Manager: r.finder.Systemd}
	if err := units.SetEnabled(ctx, true, r.state.K3sClient); err != nil {
		return err
	}
	return units.QueueStart(ctx, r.state.K3sClient)
}
