package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/procedure"
	"suffrage/internal/base/text"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/owner/install"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/show/view"
	"suffrage/snapshots"
)

// RestoreOptions are the operator's choices for Restore.
type RestoreOptions struct {
	install.Options
	// From is a bundle or another backup, here or elsewhere (backupfile.IsRemote), or founding.Own or founding.Latest.
	From string
	// Bump raises the revision. 0 is the default.
	Bump int64
	// Key is asked for the private key if From is a bundle.
	Key func() (bundle.Key, error)
}

// restorer makes a new fleet from the data of a lost one.
type restorer struct {
	RestoreOptions
	localHost
	state unfinished.Restore
	// resumes is true if the state is that of an interrupted run. report is what the operator reads first.
	resumes bool
	report  string
	// result is set by the last step.
	result Restored
	// noChecksum is true if the plan found a backup without a checksum.
	noChecksum bool
	// doubt is why the plan found the backup suspect.
	doubt snapshots.Doubt
	// k3s is what the plan found of K3s in the backup, and k3sNotes is what the preview says of that.
	k3s      k3sOrigin
	k3sNotes []string
	// k3sTrouble is why K3s is not ready at the end.
	k3sTrouble string
	// warnsOfProof is true if old voters would ask this host for its unsigned proof, so that the preview has to say so.
	warnsOfProof bool
	// names says whether new machines can take the names of the lost hosts.
	names lostNames
	// newInstaller reads this host as init does.
	newInstaller func(context.Context, install.Options) (*install.Installer, error)
}

// snapshotFile returns the path of the verified snapshot that the steps restore.
func (r *restorer) snapshotFile() string {
	return filepath.Join(unfinished.RestoreDir(r.s), "snapshot.db")
}

// Restore makes this host the first of a new fleet, with the data of a lost one. The host may be fresh, or the
// survivor of that fleet. It continues an interrupted run. It needs no client and no state. Close it.
type Restore struct {
	RestoreOptions

	// staged keeps the verified copy of the backup until Close, because fetching that can take minutes.
	staged *restorer
	unlock func()
}

// Restored is the result of a Restore, with a summary for people.
type Restored = install.Outcome[view.RestoreResult]

// Prepare verifies the backup, and refuses while the old cluster answers. It writes only in the working directory.
func (a *Restore) Prepare(ctx context.Context, _ *fleet.Client, _ action.StateFunc) (p action.Preview, _ action.Commit[Restored], err error) {
	if a.staged == nil {
		if err := a.stageBackup(ctx); err != nil {
			return p, nil, err
		}
	}
	r := a.staged
	p.Report = r.report + "\n"
	if !r.resumes {
		p.Phrase = r.confirmationPhrase()
	}
	p.Steps, err = action.ListSteps(ctx, r.state.Host, r.newProcedure())
	p.Digest = action.Digest(r.From, p.Phrase, p.Steps)
	return p, func() (Restored, error) {
		defer a.Close()
		err := r.checkAndRun(ctx, r.newProcedure())
		return r.result, err
	}, err
}

// Close removes the copy of the backup, unless the restore has begun and not ended.
func (a *Restore) Close() {
	if a.staged != nil {
		a.unlock()
		a.staged = nil
	}
}

// stageBackup reads this host, and loads the interrupted restore or plans a new one.
func (a *Restore) stageBackup(ctx context.Context) error {
	m, err := openLocalHost(a.Options)
	if err == nil {
		err = cmp.Or(unfinished.CheckNoMove(m.s), checkEntryPointRestores(ctx))
	}
	if err != nil {
		return err
	}
	r := &restorer{RestoreOptions: a.RestoreOptions, localHost: m, newInstaller: install.New}
	r.Restoring = true
	unlock, err := r.lockWorkDir()
	if err != nil {
		return err
	}
	if err := r.resumeOrPlan(ctx); err != nil {
		unlock()
		return err
	}
	a.staged, a.unlock = r, unlock
	return nil
}

// lockWorkDir keeps a second restore out, also a dry run. unlock removes the working directory, unless
// a restore is open.
func (r *restorer) lockWorkDir() (unlock func(), err error) {
	dir := unfinished.RestoreDir(r.s)
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) { // a new directory must not revive a cancelled restore
		if err := unfinished.Journal(r.s).Remove(unfinished.RestoreName); err != nil {
			return nil, err
		}
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	release, err := machine.LockDirectory(dir)
	if err != nil {
		return nil, err
	}
	return func() {
		if !unfinished.IsRestoreOpen(r.s) {
			_ = os.RemoveAll(dir) // the next restore tries again
		}
		release()
	}, nil
}

// resumeOrPlan loads an interrupted restore, or plans a new one.
func (r *restorer) resumeOrPlan(ctx context.Context) (err error) {
	if r.From != founding.Own && r.From != founding.Latest && !backupfile.IsRemote(r.From) {
		if r.From, err = filepath.Abs(r.From); err != nil {
			return err
		}
	}
	open, err := unfinished.LoadRestore(r.s)
	switch {
	case err != nil:
		return err
	case open != nil && !r.asksFor(open):
		return open.Refusal(r.s)
	case open != nil:
		r.state, r.resumes = *open, true
		r.report = fmt.Sprintf("This continues the interrupted restore from %s.", text.Line(r.From))
		if err := r.applyState(ctx); err != nil {
			return err
		}
		return r.checkCanResume(ctx)
	}
	if r.report, err = r.planRestore(ctx); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	return nil
}

// checkCanResume refuses if the old cluster has come back before the new one has started.
func (r *restorer) checkCanResume(ctx context.Context) (err error) {
	switch {
	case slices.Contains(r.state.Done, "start"):
	case slices.Contains(r.state.Done, "aside"): // then what runs here is the new cluster
		err = r.checkOldHostsSilent(ctx)
	default:
		err = r.checkOldClusterGone(ctx)
	}
	if err != nil {
		return fmt.Errorf("%w\n  → To cancel the restore, see docs/5-trouble/recovery.md#cancel-a-restore", err)
	}
	return nil
}

// checkAndRun runs the steps. A new restore first looks for the old cluster again, because the confirmation may have
// taken long.
func (r *restorer) checkAndRun(ctx context.Context, p procedure.Procedure) error {
	if !r.resumes {
		if err := cmp.Or(r.checkOldClusterGone(ctx), durable.Sync(filepath.Dir(unfinished.RestoreDir(r.s)))); err != nil {
			return fmt.Errorf("nothing was changed: %w", err)
		}
	}
	if r.state.Former == nil && !slices.Contains(r.state.Done, "aside") { // older versions begin without this proof
		r.state.Former = signReplacement(r.s)
	}
	err := p.Run(ctx)
	if err != nil && unfinished.IsRestoreOpen(r.s) {
		return fmt.Errorf("the restore on %s is not complete: %w", r.s.Host, err)
	}
	return err
}

// confirmationPhrase returns what the operator must type. It names each risk that Suffrage cannot rule out.
func (r *restorer) confirmationPhrase() string {
	phrase := "restore on " + r.state.Host
	if len(r.state.Gone) > 0 {
		phrase += "; etcd is dead on " + strings.Join(r.state.Gone, ",")
	}
	if r.noChecksum {
		phrase += "; " + founding.NoChecksum
	}
	return phrase
}

// asksFor reports whether the options ask for this open restore. An option that is left out matches any value.
func (o RestoreOptions) asksFor(s *unfinished.Restore) bool {
	return o.From == s.From && (o.Name == "" || o.Name == s.Host) && (o.Address == "" || o.Address == s.Address) &&
		(o.Voters == 0 || o.Voters == s.Voters) && (o.Bump == 0 || o.Bump == s.Bump)
}

// CanRestore reports whether Restore is the way to reset this host: the caller is root, and init made the
// fleet or a restore is open.
func CanRestore(path string) bool {
	s, err := settings.Read(path)
	return err == nil && os.Geteuid() == 0 && (durable.Exists(s.HostList().List) || unfinished.IsRestoreOpen(s))
}

// applyState copies the planned name, address, voters and K3s unit into the options and settings. So a second run
// uses the same values as the first.
func (r *restorer) applyState(ctx context.Context) error {
	r.s.Host = r.state.Host
	r.Name, r.Address, r.Voters = r.state.Host, r.state.Address, r.state.Voters
	if r.state.K3sUnit != "" {
		return r.useK3sUnit(ctx, r.state.K3sUnit)
	}
	if r.state.K3sClient == "" {
		return nil
	}
	k, err := r.finder.FindServer(ctx)
	if err == nil {
		r.s.K3s.DataDir = k.Dirs.DataDir
	}
	return err
}

// startFleet starts the fleet as init does, and notes the result.
func (r *restorer) startFleet(ctx context.Context) error {
	o := r.Options
	o.ForK3s = r.state.K3sClient != ""
	e, err := r.newInstaller(ctx, o)
	if err != nil {
		return err
	}
	if r.k3sUnit() != "" {
		e.AwaitReady = r.awaitK3sReady
	}
	if err := r.publishReplacement(); err != nil {
		return err
	}
	restored := r.describeResult(e.K3s)
	result, summary, err := e.Init(ctx)
	if err == nil {
		err = r.restartVirtualIP(ctx)
	}
	if err != nil {
		return err
	}
	r.result = Restored{Result: &view.RestoreResult{InitResult: *result, Gone: r.state.Gone, NotReady: r.k3sTrouble}}
	r.result.Summary = restored + summary + r.describeKeptNames() + r.describeTrouble()
	return nil
}

// describeTrouble ends the result of a restore whose K3s is not ready.
func (r *restorer) describeTrouble() string {
	if r.k3sTrouble == "" {
		return ""
	}
	trouble := view.Wrap(fmt.Sprintf("The data are restored, but K3s on %s is NOT READY: %s.", r.state.Host, r.k3sTrouble), "")
	return fmt.Sprintf("\n%s\n%s\n  → Then run: %s\n", trouble,
		view.Wrap("→ If it lacks a setting of the old servers, add that to "+r.k3sConfigFile()+". The other hosts can join meanwhile.", "  "),
		advice.Sudo("systemctl restart %s", r.k3sUnit()))
}

// describeResult returns what the operator has to know beside the join lines. k3s is nil if Suffrage runs etcd.
func (r *restorer) describeResult(k3s *localk3s.Installation) string {
	gone := strings.Join(r.state.Gone, ", ")
	lines := []string{"The data are restored. Restart etcd's clients: the fleet has a new CA. To bring back a host of the old fleet, add --aside to its join line."}
	if k3s != nil {
		lines = []string{
			"The data are restored. Restart operators and other clients of the API server: their caches are wrong.",
			fmt.Sprintf("A new server first installs K3s with --server %s and the token in %s. On a host of the old fleet, add --aside to the join line.", k3s.URL(), localk3s.TokenFile(r.s)),
		}
		if gone != "" {
			lines = append(lines, "KEEP OFF: "+gone+". Each that was a server still has K3s's certificates and data, and they would form the old cluster again. Reinstall them, or disable K3s there before they are on the network, and join them with --aside.")
		}
	}
	if r.state.K3sClient != "" {
		lines = append(lines, "A new K3s server first joins with its line. Then install K3s there with the token in "+localk3s.TokenFile(r.s)+".")
	}
	var w strings.Builder
	for _, line := range lines {
		fmt.Fprintf(&w, "%s\n\n", view.Wrap(line, ""))
	}
	r.describeK3sSettings(&w)
	r.describeMissing(&w)
	return w.String()
}

// describeMissing says what the restore did not bring back, and how the owner sets it again.
func (r *restorer) describeMissing(w io.Writer) {
	say := func(what, command string) { fmt.Fprintf(w, "%s\n  %s\n\n", view.Wrap(what, ""), command) }
	if urls, _ := machine.InheritFiles(r.s).URLs(); len(urls) == 0 { // unreadable URLs reach nobody either
		say("No notification is sent: this host has no URL, and backups contain none. Set them on each voter:",
			advice.Sudo("suffrage config set --local notify -").String())
	}
	if b := r.state.Bundle; b != nil {
		say("A bundle sets no virtual IP, reboots, bucket, ports or paths. Set those that you had with 'config set --local'. The old settings are in:", r.bundleSettingsFile())
		if b.Files[bundle.K3sToken] != nil && r.k3sUnit() == "" {
			say("To read these data, K3s needs the token in:", r.bundleTokenFile())
		}
	}
	if hosts := r.state.Maintained; len(hosts) > 0 {
		say("The maintenance of "+strings.Join(hosts, ", ")+" has ended. If Kubernetes uses this etcd, run when its API server answers:",
			advice.Run("kubectl uncordon %s", hosts).String())
	}
}
