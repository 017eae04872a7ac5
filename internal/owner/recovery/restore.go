package recovery

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/text"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/owner/install"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/show/view"
)

// RestoreOptions are the operator's choices for Restore.
type RestoreOptions struct {
	install.Options
	// From is a bundle or another backup, here or elsewhere (backupfile.IsRemote), or founding.Own or founding.Latest.
	From string
	// Bump raises the revision of Suffrage's own etcd. 0 is the default.
	Bump int64
	// Key is asked for the private key if From is a bundle.
	Key func() (bundle.Key, error)
	// Confirm makes the operator type the phrase.
	Confirm func(phrase string) error
}

// restorer makes a new fleet from the data of a lost one.
type restorer struct {
	RestoreOptions
	localHost
	state unfinished.Restore
	// noChecksum is true if the plan found a backup without a checksum.
	noChecksum bool
	// newInstaller reads this host as init does.
	newInstaller func(context.Context, install.Options) (*install.Installer, error)
}

// snapshotFile returns the path of the verified snapshot that the steps restore.
func (r *restorer) snapshotFile() string {
	return filepath.Join(unfinished.RestoreDir(r.s), "snapshot.db")
}

// Restore makes this host the first of a new fleet, with the data of a lost one. The host may be fresh, or the
// survivor of that fleet. Nothing changes before the confirmation. It continues an interrupted run. It returns the
// result, which is nil in a dry run, and a summary for people.
func Restore(ctx context.Context, o RestoreOptions) (*view.RestoreResult, string, error) {
	m, err := openLocalHost(o.Options)
	if err == nil {
		err = cmp.Or(unfinished.CheckNoMove(m.s), checkEntryPointRestores(ctx))
	}
	if err != nil {
		return nil, "", err
	}
	o.Restoring = true
	r := &restorer{RestoreOptions: o, localHost: m, newInstaller: install.New}
	unlock, err := r.lockWorkDir()
	if err != nil {
		return nil, "", err
	}
	defer unlock()
	if err := r.resumeOrConfirm(ctx); err != nil || r.DryRun {
		return nil, "", err
	}
	if err := r.runSteps(ctx, r.steps()); err != nil {
		return nil, "", err
	}
	return r.startFleet(ctx)
}

// lockWorkDir keeps a second restore out. unlock removes the working directory, unless a restore is open.
func (r *restorer) lockWorkDir() (unlock func(), err error) {
	dir := unfinished.RestoreDir(r.s)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		f.Close()
		return nil, fmt.Errorf("another restore runs on this host: wait until it has ended (%w)", err)
	}
	return func() {
		if !machine.Exists(unfinished.RestoreFile(r.s)) {
			_ = os.RemoveAll(dir) // the next restore tries again
		}
		f.Close()
	}, nil
}

// resumeOrConfirm loads an interrupted restore, or plans a new one and has it confirmed.
func (r *restorer) resumeOrConfirm(ctx context.Context) (err error) {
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
		r.state = *open
		r.Progress.Printf("This continues the interrupted restore from %s.", text.Line(r.From))
		if err := r.applyState(ctx); err != nil || slices.Contains(open.Done, "start") {
			return err
		}
		if err := r.checkOldClusterGone(ctx); err != nil {
			return fmt.Errorf("%w\n  → To cancel the restore, see docs/5-trouble/recovery.md#cancel-a-restore", err)
		}
		return nil
	}
	preview, err := r.planRestore(ctx)
	if err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	r.Progress.Printf("%s", preview)
	if r.DryRun {
		return nil
	}
	if err := r.Confirm(r.confirmationPhrase()); err != nil {
		return err
	}
	if err := r.checkOldClusterGone(ctx); err != nil { // the confirmation may have taken long
		return fmt.Errorf("nothing was changed: %w", err)
	}
	r.state.Former = signReplacement(r.s)
	if err := r.saveState(); err != nil {
		return err
	}
	return durable.Sync(filepath.Dir(unfinished.RestoreDir(r.s)))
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
	return err == nil && os.Geteuid() == 0 && (machine.Exists(s.HostList().List) || machine.Exists(unfinished.RestoreFile(s)))
}

// saveState writes the state to the disk, so that a second run can continue.
func (r *restorer) saveState() error {
	data, err := json.Marshal(r.state)
	if err != nil {
		return err
	}
	return durable.WriteFile(unfinished.RestoreFile(r.s), data, 0o600)
}

// applyState copies the planned name, address, voters and K3s unit into the options and settings. So a second run
// uses the same values as the first.
func (r *restorer) applyState(ctx context.Context) error {
	r.s.Host = r.state.Host
	r.Name, r.Address, r.Voters = r.state.Host, r.state.Address, r.state.Voters
	if r.state.K3sUnit != "" {
		return r.useK3sUnit(ctx, r.state.K3sUnit)
	}
	return nil
}

// restoreStep can be repeated until it is recorded as done. Later it must not run again, because clients
// may have written to the new cluster.
type restoreStep struct {
	name, title string
	do          func(context.Context) error
}

// runSteps runs the steps that are not done yet, and records each one when it ends.
func (r *restorer) runSteps(ctx context.Context, steps []restoreStep) error {
	for i, step := range steps {
		if slices.Contains(r.state.Done, step.name) {
			continue
		}
		r.Progress.Printf("%d/%d %s", i+1, len(steps), step.title)
		err := step.do(ctx)
		if err == nil {
			r.state.Done = append(r.state.Done, step.name)
			err = r.saveState()
		}
		if err != nil {
			return fmt.Errorf("the restore on %s is not complete: %w\n  → To continue: sudo suffrage init --from %s", r.s.Host, err, text.ShellQuote(text.Line(r.From)))
		}
	}
	return nil
}

// startFleet starts the fleet as init does, and ends the restore.
func (r *restorer) startFleet(ctx context.Context) (*view.RestoreResult, string, error) {
	e, err := r.newInstaller(ctx, r.Options)
	if err != nil {
		return nil, "", err
	}
	if err := r.publishReplacement(); err != nil {
		return nil, "", err
	}
	restored := r.describeResult(e.K3s)
	result, summary, err := e.Init(ctx)
	if err == nil {
		err = r.restartVirtualIP(ctx)
	}
	if err != nil {
		return nil, "", err
	}
	err = errors.Join(os.Remove(unfinished.RestoreFile(r.s)), durable.Sync(unfinished.RestoreDir(r.s)))
	return &view.RestoreResult{InitResult: *result, Gone: r.state.Gone}, restored + summary, err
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
	var w strings.Builder
	for _, line := range lines {
		fmt.Fprintf(&w, "%s\n\n", view.Wrap(line, ""))
	}
	r.describeMissing(&w)
	return w.String()
}

// describeMissing says what the restore did not bring back, and how the owner sets it again.
func (r *restorer) describeMissing(w io.Writer) {
	say := func(what, command string) { fmt.Fprintf(w, "%s\n  %s\n\n", view.Wrap(what, ""), command) }
	if urls, _ := machine.InheritFiles(r.s).URLs(); len(urls) == 0 { // unreadable URLs reach nobody either
		say("No notification is sent: this host has no URL, and backups contain none. Set them on each voter:", "sudo suffrage config set --local notify -")
	}
	if b := r.state.Bundle; b != nil {
		say("A bundle sets no virtual IP, reboots, bucket, ports or paths. Set those that you had with 'config set --local'. The old settings are in:", r.bundleSettingsFile())
		if b.Files[bundle.K3sToken] != nil && r.state.K3sUnit == "" {
			say("To read these data, K3s needs the token in:", r.bundleTokenFile())
		}
	}
	if hosts := r.state.Maintained; len(hosts) > 0 {
		say("The maintenance of "+strings.Join(hosts, ", ")+" has ended. If Kubernetes uses this etcd, run when its API server answers:", "kubectl uncordon "+strings.Join(hosts, " "))
	}
}
