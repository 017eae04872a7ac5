package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/text"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/datastore/offline"
	"suffrage/internal/host/container"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/rules/distro"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
	"suffrage/snapshots"
)

// planRestore reads the data to their end, checks everything that could refuse the restore, and describes it.
// It writes only in the working directory.
func (r *restorer) planRestore(ctx context.Context) (preview string, err error) {
	r.state = unfinished.Restore{From: r.From, Bump: r.Bump}
	if from := r.s.HostList(); durable.Exists(from.Roster) && !durable.Exists(from.List) {
		return "", fmt.Errorf("%s is in a fleet that was set up by hand: see docs/5-trouble/recovery.md#a-fleet-that-was-set-up-by-hand", r.s.Host)
	}
	if r.From == founding.Own && !r.hasConfig {
		if err := r.useK3sServer(ctx); err != nil {
			return "", fmt.Errorf("this host has no data of its own: name a bundle or a snapshot with --from (%w)", err)
		}
	}
	if err := r.checkNoQuorum(ctx); err != nil {
		return "", err
	}
	if err := r.checkK3sDatastore(ctx); err != nil { // planK3s checks a host that only the data show to be K3s's
		return "", err
	}
	facts, err := r.stageSnapshot(ctx)
	if err != nil {
		return "", err
	}
	origin, err := backupfile.Inspect(ctx, r.state.Bundle, r.snapshotFile())
	if err != nil {
		return "", err
	}
	r.state.Shared = origin.Settings
	if b := r.state.Bundle; b != nil && b.Files[bundle.SharedSettings] != nil {
		r.state.Shared = b.Files[bundle.SharedSettings] // those that its host had accepted
	}
	if r.state.Bundle != nil {
		r.doubt = origin.Doubt(r.state.Bundle)
	}
	if err := r.stageK3sOrigin(ctx); err != nil {
		return "", err
	}
	if err := r.chooseHost(ctx, origin, facts); err != nil {
		return "", err
	}
	r.findOldHosts(origin)
	r.planUnsignedReplacement(readOldHosts(ctx, origin, r.snapshotFile()))
	if err := snapshots.Room(r.s.Member.DataDir, facts.Size); err != nil {
		return "", err
	}
	if err := r.checkOldClusterGone(ctx); err != nil {
		return "", err
	}
	r.state.Revision, preview = facts.Revision, r.describePlan(ctx, facts)
	if r.From == founding.Own {
		err = snapshots.Room(unfinished.RestoreDir(r.s), 2*facts.Size) // the replay of its log needs two more copies
	} else {
		err = r.raiseRevisionForK3s(r.snapshotFile(), facts)
	}
	return preview, cmp.Or(err, r.applyState(ctx))
}

// raiseRevisionForK3s raises the revision in the snapshot that K3s will restore. Otherwise a client would see revisions
// again that it has cached with other content. Suffrage's own etcd gets that from snapshots.Restore.
func (r *restorer) raiseRevisionForK3s(snapshot string, facts snapshots.Facts) error {
	if r.state.K3sUnit == "" {
		return nil
	}
	return offline.RaiseRevision(snapshot, facts.Revision+cmp.Or(r.state.Bump, snapshots.DefaultBump))
}

// stageSnapshot puts a verified snapshot into the working directory.
func (r *restorer) stageSnapshot(ctx context.Context) (snapshots.Facts, error) {
	from := r.From
	switch from {
	case founding.Own:
		if err := host.Fenced(r.s.Data); err != nil {
			return snapshots.Facts{}, fmt.Errorf("%s has no vote, so it has no current data: run this on a voter, or name a bundle or a snapshot with --from", r.s.Host)
		}
		saved, err := r.snapshotOwnDatastore(ctx, snapshots.Copy) // etcd may still run; stageStoppedDatastore adds its log later
		if err != nil {
			return snapshots.Facts{}, err
		}
		return saved.Facts, os.Rename(saved.Path, r.snapshotFile())
	case founding.Latest:
		newest, err := snapshots.Latest(r.s.Snapshots.Dir)
		if err != nil {
			return snapshots.Facts{}, err
		}
		from = newest.Path
		r.Progress.Printf("The newest snapshot on this host is %s.", filepath.Base(from))
	}
	r.doubt = snapshots.DoubtOf(from)
	if err := os.RemoveAll(r.snapshotFile()); err != nil {
		return snapshots.Facts{}, err
	}
	b, err := backupfile.Opener{Config: r.Config, Progress: r.Progress, Dir: unfinished.RestoreDir(r.s), Key: func() (bundle.Key, error) {
		key, err := r.Key()
		r.state.Recipients = key.Recipients()
		return key, err
	}}.Open(ctx, from)
	if err != nil {
		return snapshots.Facts{}, err
	}
	defer b.Close()
	if r.state.Bundle = b.Bundle; b.Bundle != nil {
		delete(b.Bundle.Files, bundle.CAKey) // the new fleet has its own, so this one never reaches the disk
	}
	defer r.Progress.IfSlow("Verifying the snapshot")()
	facts, err := b.SaveSnapshot(ctx, r.snapshotFile())
	if errors.Is(err, snapshots.ErrBad) && !errors.Is(err, snapshots.ErrNoDatabase) {
		err = fmt.Errorf("%w; copy it again, or use an older one", err)
	}
	if err != nil {
		return facts, err
	}
	r.noChecksum = facts.NoChecksum
	return facts, snapshots.Unblock(ctx, r.snapshotFile(), facts, r.keepsAuth())
}

// keepsAuth reports whether etcd's authentication stays as it is in the data. Without a user in the settings
// it would lock out the new fleet itself.
func (r *restorer) keepsAuth() bool { return r.From == founding.Own || r.s.Etcd.User != "" }

// stageStoppedDatastore replaces the plan's snapshot with one that also has the writes in the log of the stopped etcd.
func (r *restorer) stageStoppedDatastore(ctx context.Context) error {
	saved, err := r.snapshotOwnDatastore(ctx, func(ctx context.Context, dataDir, host, dir string) (snapshots.Saved, error) {
		return offline.Rescue(ctx, dataDir, host, dir, func(warning string) { r.Progress.Printf("%s", view.Wrap(warning, "")) })
	})
	if err != nil {
		return err
	}
	if slices.Contains(r.state.Done, "copy") && saved.Revision < r.state.Revision { // another datastore has taken its place
		r.Progress.Printf("    It has older data than the earlier copy, so that copy is used.")
		return nil
	}
	if err := snapshots.Unblock(ctx, saved.Path, saved.Facts, r.keepsAuth()); err != nil { // K3s clears only the alarms of its own member
		return err
	}
	if err := r.raiseRevisionForK3s(saved.Path, saved.Facts); err != nil {
		return err
	}
	r.state.Revision = saved.Revision
	return os.Rename(saved.Path, r.snapshotFile())
}

// snapshotOwnDatastore makes a snapshot from this host's datastore. Without a quorum etcd does not change its database,
// so the plan can read that while etcd runs.
func (r *restorer) snapshotOwnDatastore(ctx context.Context, save func(ctx context.Context, dataDir, host, dir string) (snapshots.Saved, error)) (snapshots.Saved, error) {
	defer r.Progress.IfSlow("Copying and verifying this host's datastore")()
	saved, err := save(ctx, r.s.Member.DataDir, "own", filepath.Join(unfinished.RestoreDir(r.s), "copy"))
	if err != nil {
		return saved, advice.Errorf("%w\n  → If you cannot repair that, use the database without its log: %s\n  → Or use this host's newest snapshot: %s", err,
			advice.Sudo("suffrage init --from %s", filepath.Join(r.s.Member.DataDir, "member", "snap", "db")), advice.Sudo("suffrage init --from latest"))
	}
	return saved, nil
}

// chooseHost decides who runs etcd, and this host's name and address.
func (r *restorer) chooseHost(ctx context.Context, origin backupfile.Restorable, facts snapshots.Facts) error {
	k3s := origin.K3s || r.s.Distro().Embedded
	if b := r.state.Bundle; b != nil {
		k3s = b.Flavour == distro.K3s.Name
	}
	if r.hasConfig && k3s != r.s.Distro().Embedded {
		return fmt.Errorf("%s has flavour: %s, and these data are of another flavour: move that file away, then run the same command again", r.Config, r.s.Flavour)
	}
	if k3s {
		err := r.planK3s(ctx, origin, facts.StorageVersion)
		if errors.Is(err, localk3s.ErrNoUnit) {
			err = fmt.Errorf("these data are K3s's, and this host has no K3s server\n%s", r.k3s.adviseInstall())
		}
		return err
	}
	if container.Inside() {
		return errors.New("these data are of an etcd that Suffrage ran, and a container cannot run that: restore them on a host with systemd")
	}
	e, err := r.newInstaller(ctx, r.Options)
	if err != nil {
		return err
	}
	if e.K3s != nil {
		return fmt.Errorf("K3s runs on this host, and these data are of an etcd that Suffrage ran: stop %s first", e.K3s.Unit)
	}
	given := r.Address
	if _, self, ok := r.s.ListEntry(); ok && given == "" && r.hasAddress(self.Address) {
		given = self.Address.String()
	}
	at, err := machine.DetectAddress(e.Settings, given)
	if err != nil {
		return err
	}
	if !r.hasAddress(at.Address) || !text.IsHostName(e.Settings.Host) {
		return config.Invalid(fmt.Errorf("this host cannot be %.70q at %s: choose with --name and --address", e.Settings.Host, at.Address))
	}
	r.state.Host, r.state.Address, r.state.Voters = e.Settings.Host, at.Address.String(), cmp.Or(r.Voters, intendedVoters(origin.Origin))
	if err := cmp.Or(r.checkEndpoints(at.Address), machine.CheckLinks(r.s), e.CheckEtcdPorts(at.Address)); err != nil {
		return err
	}
	if len(origin.Records) == 0 || r.From == founding.Own {
		return nil
	}
	return r.planK3sClient(ctx, origin.Records)
}

// intendedVoters returns how many voters the old cluster was meant to have: 1, 3, 5 or 7. A cluster has an even
// number only during a change.
func intendedVoters(origin snapshots.Origin) int {
	n := len(slices.DeleteFunc(slices.Clone(origin.Members), func(m snapshots.Member) bool { return m.Learner }))
	if n <= 1 {
		return 1
	}
	return min(7, max(3, n-1+n%2))
}

// findOldHosts lists the old members, and all other old hosts: one of them may have got a vote after
// the snapshot.
func (r *restorer) findOldHosts(origin backupfile.Restorable) {
	hosts := origin.Hosts
	if list, err := r.s.HostList().LoadList(); err == nil {
		hosts = slices.Concat(list.Hosts, hosts)
	}
	own := r.From == founding.Own
	addIfElsewhere := func(p founding.Place) bool {
		if r.hasAddress(addressOfURL(p.Peer)) {
			return false
		}
		if !slices.Contains(r.state.Places, p) {
			r.state.Places = append(r.state.Places, p)
		}
		return true
	}
	for _, m := range origin.Members {
		p := founding.Place{Host: text.Cut(text.Line(m.Name), 80), Peer: cmp.Or(m.PeerURLs...), Client: cmp.Or(m.ClientURLs...)}
		if r.state.K3sUnit != "" {
			p.Host = membership.NodeOfMember(p.Host)
		}
		p.Host = cmp.Or(p.Host, addressOfURL(p.Peer).String())     // a member that never started has no name
		if addIfElsewhere(p) && !(own && p.Host == r.state.Host) { // this host may have had another address
			r.state.Members = append(r.state.Members, p.Host)
		}
	}
	r.state.Gone = slices.Clone(r.state.Members)
	for _, h := range hosts {
		at := func(port uint16) string { return "https://" + netip.AddrPortFrom(h.Address, port).String() }
		if addIfElsewhere(founding.Place{Host: h.Name, Peer: at(2380), Client: at(2379)}) && !own {
			r.state.Gone = append(r.state.Gone, h.Name)
		}
	}
	r.state.Gone = slices.Compact(slices.Sorted(slices.Values(r.state.Gone)))
}

// addressOfURL returns the IP address in a URL, or the zero address if it has none.
func addressOfURL(rawURL string) (a netip.Addr) {
	if u, err := url.Parse(rawURL); err == nil {
		a, _ = netip.ParseAddr(u.Hostname())
	}
	return a
}

// oldHostProbe returns the probe for the etcd ports of the old hosts. It has no certificate, so any listener counts
// as etcd.
func (r *restorer) oldHostProbe() founding.Look {
	cfg := etcd.DefaultConfig()
	cfg.Timeout = r.s.Etcd.Timeout
	return founding.Look{Etcd: cfg, Standing: func(context.Context, string) (host.Standing, error) {
		return host.Standing{}, errors.New("the new fleet has no key for the old agents")
	}}
}

// checkOldClusterGone refuses while an old member answers on another host, or has its quorum here.
func (r *restorer) checkOldClusterGone(ctx context.Context) error {
	if err := r.checkOldHostsSilent(ctx); err != nil {
		return err
	}
	return r.checkNoQuorum(ctx)
}

// checkOldHostsSilent refuses while an old member answers on another host.
func (r *restorer) checkOldHostsSilent(ctx context.Context) error {
	defer r.Progress.IfSlow("Waiting for the old hosts")()
	var alive []string
	for _, seen := range r.oldHostProbe().Ask(ctx, r.state.Places) {
		if seen.Etcd != "" {
			alive = append(alive, seen.Host)
		}
	}
	if len(alive) > 0 {
		return advice.Errorf("%s: etcd answers on %s, so there would be two clusters\n  → If most voters run, nothing is lost. Look there: %s\n  → Otherwise stop it there: %s",
			founding.ClusterAlive, strings.Join(slices.Compact(slices.Sorted(slices.Values(alive))), ", "), advice.Sudo("suffrage status").There(),
			advice.Sudo("systemctl disable --now suffrage-controller %s", r.serverUnit()).There())
	}
	return context.Cause(ctx)
}
