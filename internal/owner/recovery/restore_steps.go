package recovery

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/procedure"
	"suffrage/internal/base/text"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/services"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/install"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/rules/distro"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

func (r *restorer) newProcedure() procedure.Procedure {
	return procedure.Procedure{
		Name: unfinished.RestoreName, Resume: unfinished.WithConfig(advice.Sudo("suffrage init --from %s", r.From), r.Config),
		Journal: unfinished.Journal(r.s), Data: &r.state, Finished: r.state.Done,
		Steps: r.listSteps(), Progress: r.Progress,
	}
}

// listSteps returns the steps of this restore. The step "stop" disables all units, so a reboot in between starts nothing.
// Once the old datastore is aside, a recorded step must not run again, because clients may have written to the new cluster.
func (r *restorer) listSteps() []procedure.Step {
	steps := []procedure.Step{{Name: "old-file", Do: r.removeOldFile, Always: true}}
	add := func(name, title, dryRun string, do func(context.Context) error) {
		steps = append(steps, procedure.Step{Name: name, Title: title, Details: []string{dryRun}, Do: do})
	}
	addIdentity := func() {
		add("identity", "Creating the new CA and this host's key", "create the new CA and this host's key", r.outlastK3sRestarts(r.makeIdentity))
	}
	moveAside := func(context.Context) error { return r.moveFleetAside(false) }

	// Until the old datastore is aside, the owner may start its cluster again between two runs.
	mayHaveRun := !slices.Contains(r.state.Done, "aside") && durable.Exists(r.s.Member.DataDir, "member")
	if r.state.K3sClient != "" {
		add("k3s-stop", "Stopping K3s", "stop K3s", r.stopK3sClient)
	}
	add("stop", "Stopping the services", "stop the services", r.stopOldServices)
	steps[len(steps)-1].Always = mayHaveRun
	if r.From == founding.Own {
		add("copy", "Copying the stopped datastore", "copy the stopped datastore", r.stageStoppedDatastore)
		steps[len(steps)-1].Always = mayHaveRun
	}
	add("aside", "Moving the files of the old fleet aside", "move the files of the old fleet aside", moveAside)
	add("settings", "Writing the settings", "write the settings", r.restoreSettings)
	if r.state.K3sClient != "" {
		add("k3s-token", "Giving K3s its token", "give K3s its token", r.prepareK3sClient)
	}
	if r.state.AddsK3sSettings {
		add("k3s-settings", "Writing K3s's settings", "write K3s's settings", r.addK3sSettings)
	}
	if r.state.K3sUnit != "" {
		add("datastore", "K3s restores the datastore", "have K3s restore the datastore", r.restoreK3s)
		add("start", "Starting K3s", "start K3s", r.startRestoredK3s)
		addIdentity()
	} else {
		addIdentity()
		add("datastore", "Restoring the datastore", "restore the datastore", r.restoreDatastore)
		add("start", "Starting etcd", "start etcd", r.startMember)
	}
	add("accept", "Cancelling the work of the old fleet", "cancel the work of the old fleet", r.outlastK3sRestarts(r.acceptCluster))
	return append(steps, procedure.Step{
		Name: "fleet", Details: []string{"start Suffrage's services"}, Do: r.outlastK3sRestarts(r.startFleet), Always: true,
	})
}

// removeOldFile removes an older version's record of this restore. The journal has its content by then.
func (r *restorer) removeOldFile(context.Context) error {
	return errors.Join(os.RemoveAll(unfinished.OldRestoreFile(r.s)), durable.Sync(unfinished.RestoreDir(r.s)))
}

func (r *restorer) stopOldServices(ctx context.Context) error {
	return r.stopServices(ctx, services.K3sAgent(r.k3sAgentUnit()))
}

// portableKeys are the settings that a restore takes from a bundle. The others describe the old machine, or
// give power over it. Only this host's root decides those.
var portableKeys = map[string][]string{
	"agent":  {"period", "ping_timeout"},
	"member": {"heartbeat", "election_timeout", "quota"},
	"etcd":   {"timeout"},
	"controller": {"mode", "round", "host_timeout", "session_ttl", "target", "maximum", "stall_time", "soak", "regrade_headroom", "lease",
		"limits", "separate_machines"},
	"kubernetes": {"no_drain", "delete_emptydir_data", "drain_wait_for", "drain_timeout"},
	"snapshots":  {"at", "jitter", "keep"},
}

// bundleSettingsFile has the bundle's settings, for the owner to compare.
func (r *restorer) bundleSettingsFile() string { return r.Config + ".from-bundle" }

// bundleTokenFile has the token of a K3s that was only a client of etcd.
func (r *restorer) bundleTokenFile() string { return filepath.Join(r.s.Dir, "k3s-token.from-bundle") }

// restoreSettings gives a host without settings those of the bundle, and the owner's public key.
func (r *restorer) restoreSettings(context.Context) error {
	if err := durable.MkdirPublic(r.s.Dir); err != nil {
		return err
	}
	if path := r.s.SharedFile(); r.state.Shared != nil && !durable.Exists(path) { // reading it checks each value
		if err := errors.Join(durable.MkdirPublic(filepath.Dir(path)), durable.WriteFile(path, r.state.Shared, 0o644)); err != nil {
			return err
		}
	}
	var old []byte
	if b := r.state.Bundle; b != nil {
		old = b.Files[bundle.Settings]
		if err := durable.WriteFile(r.bundleSettingsFile(), old, 0o600); err != nil {
			return err
		}
		if token := b.Files[bundle.K3sToken]; token != nil && r.k3sUnit() == "" {
			if err := durable.WriteFile(r.bundleTokenFile(), token, 0o600); err != nil {
				return err
			}
		}
		if _, err := backupfile.ChangeRecipients(r.s, r.state.Recipients, nil); err != nil {
			return err
		}
	}
	if durable.Exists(r.Config) {
		return nil
	}
	fresh := install.FirstSettings(advice.Command{Args: []string{"suffrage", "init", "--from"}}, r.s, r.Progress)
	merged, err := mergeSettings(fresh, old)
	if err == nil {
		s := settings.DefaultFor(r.s.Distro())
		err = config.Decode(bundle.Settings, merged, &s)
	}
	if err != nil { // the data matter more than limits and timing
		r.Progress.Printf("%s", view.Wrap("note: this host gets the defaults, because the bundle's settings are wrong: "+
			text.Line(err.Error()), ""))
		merged = []byte(fresh)
	}
	return durable.WriteFile(r.Config, merged, 0o644)
}

// mergeSettings adds the portable keys of an old settings file to a new one.
func mergeSettings(fresh string, old []byte) ([]byte, error) {
	var from, to map[string]any
	if err := yaml.Unmarshal(old, &from); err != nil {
		return nil, err
	}
	if err := yaml.Unmarshal([]byte(fresh), &to); err != nil {
		return nil, err
	}
	changed := false
	for name, keys := range portableKeys {
		section, _ := from[name].(map[string]any)
		for _, key := range keys {
			if section[key] == nil {
				continue
			}
			if to[name] == nil {
				to[name] = map[string]any{}
			}
			to[name].(map[string]any)[key], changed = section[key], true
		}
	}
	if !changed {
		return []byte(fresh), nil
	}
	comment, _, _ := strings.Cut(fresh, "\n")
	body, err := yaml.Marshal(to)
	return append([]byte(comment+"\n"), body...), err
}

// quietInstaller returns an installer that reports no progress. Several steps need one, and each would repeat the
// same notes.
func (r *restorer) quietInstaller(ctx context.Context) (*install.Installer, error) {
	o := r.Options
	o.Progress = nil
	return r.newInstaller(ctx, o)
}

// makeIdentity makes the files of a new fleet, as init does.
func (r *restorer) makeIdentity(ctx context.Context) error {
	if durable.Exists(r.s.HostList().List) {
		return nil
	}
	e, err := r.quietInstaller(ctx)
	if err != nil {
		return err
	}
	if r.state.K3sUnit != "" {
		if err := e.CheckK3sServer(); err != nil {
			return err
		}
	}
	_, err = e.CreateFleet(ctx, 1) // the other hosts join as standbys
	return err
}

// restoreDatastore makes the new cluster as "cluster reset" does, and gives it to the services' user.
func (r *restorer) restoreDatastore(ctx context.Context) error {
	e, err := r.quietInstaller(ctx)
	if err != nil {
		return err
	}
	m, err := e.Settings.MemberConfig()
	if err != nil {
		return err
	}
	here, err := e.Settings.Standing()
	if err != nil {
		return err
	}
	if here.Record == nil || !here.Record.Made {
		if err := r.checkOldHostsSilent(ctx); err != nil {
			return err
		}
		f := founding.Founder{Host: e.Settings.Host, Data: e.Settings.Data, Datastore: m.DataDir, Places: r.state.Places, Look: r.oldHostProbe()}
		f.Look.Self = m.AdvertisePeer
		o := founding.ResetOptions{From: r.snapshotFile(), Bump: r.state.Bump}
		p, err := f.PlanReset(ctx, o)
		if err == nil && len(p.Refusals) > 0 {
			err = fmt.Errorf("%s; %s", p.Refusals[0], p.Refusals[0].NextStep())
		}
		if err == nil {
			_, err = f.Reset(ctx, p, o, func(string) {})
		}
		if err != nil {
			return err
		}
	}
	for _, dir := range []string{e.Settings.Data, m.DataDir} {
		if err := machine.ChownTree(dir, e.UID, e.GID); err != nil {
			return err
		}
	}
	return nil
}

// startMember installs the units, and starts Suffrage's etcd on the restored datastore.
func (r *restorer) startMember(ctx context.Context) error {
	h, err := hostcheck.LoadStandby(r.Config)
	if err != nil {
		return err
	}
	if _, err := h.Prepare(ctx, false); err != nil {
		return err
	}
	return services.Local().Start(ctx, distro.Etcd.ServerUnit)
}

// acceptCluster removes what the snapshot says about the old hosts, and accepts the new cluster.
func (r *restorer) acceptCluster(ctx context.Context) error {
	if err := services.Installed(r.finder.Systemd).Run(ctx, host.JobStop, services.Controller); err != nil { // a reboot may have started it
		return err
	}
	if r.state.K3sUnit != "" {
		if err := r.renewKubernetesAccess(ctx); err != nil {
			return err
		}
	}
	f, err := fleet.Open(r.Config, r.Progress)
	if err != nil {
		return err
	}
	defer f.Close()
	return procedure.Wait(ctx, r.Progress, 5*time.Minute, func(ctx context.Context) string {
		v := f.ViewEtcd(ctx)
		if v.Error != "" {
			return fmt.Sprintf("etcd does not answer yet (%s says more)", advice.Run("journalctl -u %s", r.serverUnit()))
		}
		err := f.Call(ctx, func(ctx context.Context) error { return r.forgetOldFleet(ctx, f) })
		if err == nil {
			err = r.demoteLostServers(ctx, f, v.Members)
		}
		if err == nil {
			_, err = action.AcceptCluster(ctx, f, v.ClusterID)
		}
		if err == nil {
			err = r.startRegrow(ctx, f)
		}
		if err != nil {
			return err.Error()
		}
		return ""
	})
}

// forgetOldFleet cancels the work that was open in the snapshot: cordons, locks and announced removals. It also
// stores the old hosts' addresses, and that the bundle could be decrypted.
func (r *restorer) forgetOldFleet(ctx context.Context, f *fleet.Client) error {
	if err := r.uncordonNodes(ctx, f); err != nil {
		return err
	}
	if err := etcd.ForgetOldFleet(ctx, f.KV, f.Lease); err != nil {
		return err
	}
	if err := r.watchOldHosts(ctx, f); err != nil {
		return err
	}
	if b := r.state.Bundle; b != nil {
		if err := etcd.NoteBundleSaved(ctx, f.KV, etcd.Bundle{At: b.Time, Host: b.Host, Keys: b.Keys}); err != nil {
			return err
		}
		if err := etcd.NoteBundleDecrypted(ctx, f.KV, b.Keys); err != nil {
			return err
		}
	}
	if f.Nodes == nil {
		return nil
	}
	removals, err := f.Nodes.Removals(ctx)
	for _, removal := range removals {
		if err := action.WithdrawRemoval(ctx, f, removal.Host); err != nil {
			return err
		}
	}
	return err
}

// demoteLostServers takes the roles of a server from the Nodes of the old voters. K3s writes them again for a server
// that returns.
func (r *restorer) demoteLostServers(ctx context.Context, f *fleet.Client, known []membership.Member) error {
	if f.Nodes == nil || !f.Settings.Distro().Embedded {
		return nil
	}
	listMembers := func(ctx context.Context) ([]membership.Member, error) {
		list, err := f.KV.MemberList(ctx)
		if err != nil {
			return nil, err
		}
		members := slices.Clone(known)
		for _, m := range list.Members {
			members = append(members, membership.Member{Name: m.Name, Host: membership.NodeOfMember(m.Name)})
		}
		return members, nil
	}
	return f.Call(ctx, func(ctx context.Context) error {
		done, err := f.Nodes.DemoteLost(ctx, listMembers)
		for _, d := range done {
			host := text.Line(d.Host)
			if len(d.Denied) == 0 {
				r.Progress.Printf("    Removed the server roles from the Node %s.", host)
				continue
			}
			r.Progress.Printf("    Kubernetes refused to remove the server roles from the Node %s. Run:", host)
			for _, label := range d.Denied {
				r.Progress.Printf("      %s", advice.Run("kubectl label node %s %s", host, label+"-"))
			}
		}
		return err
	})
}

// uncordonNodes uncordons the Nodes that the old fleet had cordoned. Without an API server it notes the hosts in
// maintenance for the owner, before etcd forgets them.
func (r *restorer) uncordonNodes(ctx context.Context, f *fleet.Client) error {
	if f.Nodes != nil {
		hosts, err := f.Nodes.UncordonRestored(ctx)
		for _, host := range hosts {
			r.Progress.Printf("    Uncordoned the Node %s.", text.Line(host))
		}
		return err
	}
	lock, standbys, err := etcd.LoadDowntimes(ctx, f.KV)
	if err != nil {
		return ctx.Err() // an unreadable entry must not stop the restore, which deletes it
	}
	for _, d := range (membership.Inputs{Downtime: lock, StandbysDown: standbys}).Downtimes() {
		if text.IsHostName(d.Host) && !slices.Contains(r.state.Maintained, d.Host) {
			r.state.Maintained = append(r.state.Maintained, d.Host)
		}
	}
	return procedure.SaveData(ctx)
}
