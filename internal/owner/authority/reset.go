package authority

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/procedure"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/services"
	"suffrage/internal/host/standby"
	"suffrage/internal/host/stop"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/service/admission"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/host"
)

// Reset gives a fleet that has lost its CA a new one. Root runs it on each host. The data stay.
type Reset struct {
	// At and Key name the new CA. They are empty on the host that makes it.
	At, Key string
}

// resetName names a Reset in the journal.
const resetName = "authority-reset"

// Prepare refuses while the old CA or a copy of it can be used.
func (a *Reset) Prepare(ctx context.Context, f *fleet.Client, _ action.StateFunc) (action.Preview, action.Commit[view.AuthorityReset], error) {
	r := &resetter{At: a.At, Key: a.Key}
	p, err := r.planCA(ctx, f)
	if err != nil {
		return p, nil, err
	}
	p = r.planRestart(ctx, f, p)
	steps := r.procedure(ctx, f)
	p.Steps, err = action.ListSteps(ctx, f.Settings.Host, steps)
	p.Digest = action.Digest(p.Report, p.Phrase, p.Steps)
	return p, func() (view.AuthorityReset, error) {
		if err := steps.Run(ctx); err != nil {
			return view.AuthorityReset{}, err
		}
		return r.describeResult(f.Settings.Host), nil
	}, err
}

// resetter is one run of Reset.
type resetter struct {
	At, Key string

	line    string // for the other hosts
	caFile  string
	oldList *identity.List
	newList *identity.List // signed by the new CA, if that exists already
	// othersOff: the operator has confirmed that the other voters are off.
	othersOff bool
}

// planRestart adds a confirmation to the preview if this host has to restart an etcd whose quorum it cannot see.
func (a *resetter) planRestart(ctx context.Context, f *fleet.Client, p action.Preview) action.Preview {
	if !runsOwnEtcd(ctx, f.Settings, a.oldList) {
		return p
	}
	if a.othersOff = isQuorumUnknown(awaitQuorum(ctx, f)); a.othersOff {
		p.Report += f.Settings.Host + " cannot tell whether etcd works, and has to restart it. If this host is only\ncut off, repair its network first.\n"
		p.Phrase = strings.TrimPrefix(p.Phrase+"; the other voters are off", "; ")
	}
	return p
}

// awaitQuorum returns the first view in which etcd serves, or the last one. An interrupted run may just have
// restarted this host's member, so one failed read decides nothing.
func awaitQuorum(ctx context.Context, f *fleet.Client) membership.View {
	defer f.Progress.IfSlow("Waiting for a quorum")()
	for end := time.Now().Add(4 * f.CallTimeout()); ; {
		v := f.ViewEtcd(ctx)
		if v.QuorumState() == membership.QuorumServing || time.Now().After(end) || !poll.Sleep(ctx, time.Second) {
			return v
		}
	}
}

// isQuorumUnknown reports whether other voters may serve without this host seeing it.
func isQuorumUnknown(v membership.View) bool {
	return v.QuorumState() == membership.QuorumUnknown && len(v.Voters()) != 1
}

// runsOwnEtcd reports whether Suffrage's etcd runs on this host.
func runsOwnEtcd(ctx context.Context, s settings.Settings, l *identity.List) bool {
	return s.Distro().OwnMember && !l.Founding() && services.Local().IsActive(ctx, s.Distro().ServerUnit)
}

// planCA fetches the list of the new CA if the operator has named one. Otherwise it checks that the old CA is lost,
// and asks to confirm that.
func (a *resetter) planCA(ctx context.Context, f *fleet.Client) (p action.Preview, err error) {
	s, l, err := machine.LoadListAsRoot(f.Settings.Path, advice.Sudo("suffrage authority reset"))
	if err != nil {
		return p, err
	}
	if a.caFile, err = ownCAFile(s); err != nil {
		return p, err
	}
	if a.oldList = l; a.At != "" {
		return p, a.fetchNewList(ctx, f)
	}
	if _, _, begun := admission.Resetting(s.AuthorityDir()); begun {
		return p, nil
	}
	if s.Distro().Embedded && !localk3s.IsServer(s) {
		return p, fmt.Errorf("nothing was changed: %s is no K3s server, and the new CA needs one's permissions: begin on a server", s.Host)
	}
	defer f.Progress.IfSlow("Looking for the old CA and its copies")()
	state := f.Authority(ctx, membership.View{})
	switch usable := slices.DeleteFunc(l.Holders(), func(h string) bool { return state.Missing[h] != "" }); {
	case state.Answers, RunsHere(s, l):
		err := advice.Errorf("nothing was changed: the CA on %s is not lost\n  → To replace it anyway: %s",
			state.Host, advice.Sudo("suffrage authority replace"))
		return p, procedure.Obsolete(resetName, err)
	case len(usable) > 0 && !l.Founding():
		return p, advice.Errorf("nothing was changed: %s has a copy of the CA\n  → Run there: %s",
			usable[0], advice.Sudo("suffrage authority take").There())
	}
	p.Report = fmt.Sprintf("This makes a new certificate authority (CA) on %s. The one on %s does not answer,\nand cannot be used again. No data are lost.\n", s.Host, state.Host)
	if s.Distro().OwnMember {
		p.Report += "etcd restarts on each voter. If a voter is missing, writes pause meanwhile.\n"
	}
	p.Phrase = "the CA on " + state.Host + " is lost"
	return p, nil
}

// fetchNewList gets the new CA's list. The key that root typed is the only reason to trust it.
func (a *resetter) fetchNewList(ctx context.Context, f *fleet.Client) error {
	at, err := ParseAddress(a.At)
	if err != nil {
		return config.Invalid(err)
	}
	key, err := identity.ParseFingerprint(a.Key)
	if err != nil {
		return config.Invalid(err)
	}
	self, _ := a.oldList.Roster().ByName(f.Settings.Host)
	defer f.Progress.IfSlow("Waiting for the new CA at " + at.String())()
	answer, err := admission.Newcomer{Key: f.Key, Host: self, Authority: at}.Fetch(ctx, key)
	if err != nil {
		return advice.Errorf("nothing was changed: %s: %w: compare the line with what '%s' printed",
			at, err, advice.Sudo("suffrage authority reset"))
	}
	a.newList, err = identity.ParseListBy([]byte(answer.List), []byte(answer.Authority))
	if err == nil && a.newList.CA == "" {
		err = advice.Errorf("nothing was changed: the CA at %s is not from '%s'", at, advice.Sudo("suffrage authority reset"))
	}
	return err
}

// procedure has this host trust the new CA beside the old one. The CA does the rest once all hosts do. All steps run
// in every run, because the journal's entry may be about another CA.
func (a *resetter) procedure(ctx context.Context, f *fleet.Client) procedure.Procedure {
	p := procedure.Procedure{
		Name: resetName, Resume: advice.Sudo("suffrage authority reset"),
		Journal: unfinished.Journal(f.Settings), Progress: f.Progress,
	}
	add := func(name, title string, do func(context.Context, *fleet.Client) error) {
		p.Steps = append(p.Steps, procedure.Step{Name: name, Title: title, Always: true, Do: func(ctx context.Context) error { return do(ctx, f) }})
	}
	add("root-key", "", func(context.Context, *fleet.Client) error {
		_, err := EnsureRootKey(f.Settings)
		return err
	})
	if a.At == "" {
		add("create", "make and start the new CA", func(ctx context.Context, f *fleet.Client) (err error) {
			a.line, err = a.createCA(ctx, f)
			return err
		})
	} else {
		p.Resume = advice.Sudo("suffrage authority reset %s %s", a.At, a.Key)
	}
	add("trust", "trust the new CA", a.trustNewCA)
	restart := "" // the step looks again, because etcd may start meanwhile
	if runsOwnEtcd(ctx, f.Settings, a.oldList) {
		restart = "restart this host's etcd"
	}
	add("restart", restart, a.restartOwnEtcd)
	return p
}

func (a *resetter) trustNewCA(_ context.Context, f *fleet.Client) error {
	if err := durable.WriteFile(a.caFile, []byte(a.newList.CA), 0o644); err != nil { // the old list stays valid
		return err
	}
	return f.Settings.HostList().Write(a.newList)
}

func (a *resetter) describeResult(self string) view.AuthorityReset {
	r := view.AuthorityReset{Host: self, Authority: a.newList.Signer().Name, Line: a.line}
	for _, h := range a.newList.Hosts {
		if h.Name != self && a.At == "" {
			r.Others = append(r.Others, h.Name)
		}
	}
	return r
}

// createCA makes the CA and starts it. It returns the line for the other hosts.
func (a *resetter) createCA(ctx context.Context, f *fleet.Client) (line string, err error) {
	s := f.Settings
	trusted, err := identity.LoadAuthorities(s.HostList().Authority)
	if err != nil {
		return "", err
	}
	if err := Stop(ctx); err != nil {
		return "", err
	}
	list, own, err := admission.Reset(s.AuthorityDir(), s.Host, a.oldList, trusted)
	if err != nil {
		return "", err
	}
	if err := RenewPermissions(ctx, s, s.AuthorityDir()); err != nil {
		return "", err
	}
	if err := Start(ctx); err != nil {
		return "", err
	}
	a.newList = list
	return advice.Sudo("suffrage authority reset %s %s", view.AuthorityAddress(list.Authority), own.Key().Fingerprint()).There().String(), WaitReady(ctx, s, f.Progress)
}

// ownCAFile is where root may write ca.crt. It follows only Suffrage's own link, because the services' user
// could point another one at any file.
func ownCAFile(s settings.Settings) (string, error) {
	file, kept := s.HostList().Authority, filepath.Join(standby.Kept(s.Data), "ca.crt")
	switch to, err := os.Readlink(file); {
	case err != nil:
		return file, nil
	case to == kept:
		return kept, nil
	}
	return "", fmt.Errorf("nothing was changed: %s on %s is a link that Suffrage did not make\n  → Replace it with the certificate itself, then run the same command again", file, s.Host)
}

// restartOwnEtcd has this host's member read ca.crt again. It takes the maintenance lock if the fleet can spare
// a voter. Otherwise there is no way without a pause, because no new voter could connect.
func (a *resetter) restartOwnEtcd(ctx context.Context, f *fleet.Client) error {
	s := f.Settings
	if !runsOwnEtcd(ctx, s, a.newList) {
		return nil
	}
	actor := action.Actor{By: "authority reset", Reason: "requested by " + action.CurrentUser()}
	v := awaitQuorum(ctx, f)
	if v.QuorumState() == membership.QuorumServing {
		if err := action.FinishMaintenance(ctx, f, actor); err != nil { // the same command may run on another voter
			return err
		}
		v = awaitQuorum(ctx, f)
	}
	if isQuorumUnknown(v) && !a.othersOff {
		return fmt.Errorf("etcd on %s was not restarted: this host cannot tell whether the other voters serve", s.Host)
	}
	if canSpareVoter(v) {
		if err := action.RestartVoters(ctx, f, actor, s.Host); !errors.As(err, new(action.AgentError)) {
			return err
		}
		return restartInMaintenance(ctx, f, actor)
	}
	f.Progress.Printf("Restarting etcd on %s", s.Host)
	if err := services.Local().Run(ctx, host.JobRestart, services.Server(s.Distro().ServerUnit, stop.Confirmed())); err != nil {
		return err
	}
	return awaitLeader(ctx, f)
}

// restartInMaintenance restarts this host's etcd without its agent. It asks the guards again: the failed order may
// have taken minutes, and its maintenance has ended, so another voter may have gone down.
func restartInMaintenance(ctx context.Context, f *fleet.Client, actor action.Actor) error {
	down := action.Maintenance{
		Actor: actor, Host: f.Settings.Host, For: action.RestartDowntime, Wait: 2 * time.Minute,
		Drain: fleet.DrainOptions{Disabled: true},
	}
	d, err := down.Begin(ctx, f)
	if err != nil {
		return err
	}
	f.Progress.Printf("Restarting etcd on %s", f.Settings.Host)
	if err := action.StopInMaintenance(ctx, f.Settings, d.Member, 0, host.JobRestart, f.Settings.Distro().ServerUnit); err != nil {
		return err // etcd may have stopped, so the maintenance must last
	}
	if err := awaitLeader(ctx, f); err != nil {
		return err
	}
	return action.FinishMaintenance(ctx, f, actor)
}

// awaitLeader waits until etcd has a leader after a restart.
func awaitLeader(ctx context.Context, f *fleet.Client) error {
	return procedure.Wait(ctx, f.Progress, 2*time.Minute, func(ctx context.Context) string {
		if v := f.ViewEtcd(ctx); v.Error != "" || v.Leader() == "" {
			return "etcd has no leader yet"
		}
		return ""
	})
}

// canSpareVoter reports whether there are at least three voters, and all answer.
func canSpareVoter(v membership.View) bool {
	return len(v.Voters()) >= 3 && !slices.ContainsFunc(v.Voters(), func(m membership.Member) bool { return !m.Responding })
}
