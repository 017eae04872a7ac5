package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/deploy"
	"suffrage/internal/admission"
	"suffrage/internal/apiserver"
	"suffrage/internal/config"
	"suffrage/internal/fleet"
	"suffrage/internal/identity"
	"suffrage/internal/settings"
	"suffrage/internal/standby"
	"suffrage/membership/kube"
)

func newLeaveCmd() *cobra.Command {
	var dry bool
	c := &cobra.Command{
		Use:   "leave",
		Short: "Take this host out of its fleet, and restore what was there before",
		Long: `Undoes 'suffrage init' or 'suffrage join' on this host. It takes the host off the fleet's
list, stops Suffrage's services, and restores the files and boot settings from before.
The data directory is renamed to DATA.removed-TIME. Files that you changed later are
kept, and the command lists them.

It refuses while the host has a vote in an etcd that Suffrage runs. K3s keeps running,
with its vote. If Suffrage has moved a vote of K3s to or from this host, swap it back
first.

The host with the fleet's authority leaves last.

Exit codes: 0 done, or nothing to do; 1 refused, or something could not be done, with
what to do; 2 wrong options or settings, or not root.`,
		Example: "  sudo suffrage leave --dry-run\n  sudo suffrage leave",
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return leaveFleet(c, dry) },
	}
	c.Flags().BoolVar(&dry, "dry-run", false, "only show what would be done")
	return c
}

// leaving is a host that leaves its fleet.
type leaving struct {
	c    *cobra.Command
	s    settings.Settings
	h    standby.Host
	list *identity.List // nil: the fleet has a roster that a person writes
}

func leaveFleet(c *cobra.Command, dry bool) error {
	if os.Geteuid() != 0 {
		return config.Invalid(errors.New("only root can take a host out: sudo suffrage leave"))
	}
	h, err := standbyOf(c)
	if err != nil {
		return err
	}
	s, err := settings.Load(configPath(c))
	if err != nil {
		return err
	}
	l := leaving{c: c, s: s, h: h}
	if l.list, err = s.HostList().LoadList(); err != nil {
		l.list = nil
	}
	if err := l.mayLeave(); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	defer noteSlow(c, "Checking whether this host has a vote, and restoring what was there")()
	did, err := l.h.Remove(c.Context(), true, func(ctx context.Context) (string, error) { return fleet.MemberRole(ctx, s) })
	if errors.Is(err, standby.ErrMember) && l.hasAuthority() {
		return fmt.Errorf("nothing was changed: %s is the fleet's last host, and its etcd would end. To stop Suffrage and keep etcd, run: sudo systemctl disable --now suffrage-controller suffrage-agent suffrage-authority", s.Host)
	}
	if err != nil {
		return err
	}
	if dry {
		return printDone(c, StandbyDone{Host: s.Host, DryRun: true, Did: slices.Concat(l.wouldForget(), did)}, nil)
	}
	out := StandbyDone{Host: s.Host}
	for _, do := range []func() ([]string, error){
		l.offTheList, l.endAuthority,
		func() ([]string, error) {
			return l.h.Remove(c.Context(), false, func(ctx context.Context) (string, error) { return fleet.MemberRole(ctx, s) })
		},
		l.endAccess, l.forget,
	} {
		did, err := do()
		out.Did = append(out.Did, did...)
		if err != nil {
			return printDone(c, out, err)
		}
	}
	return printDone(c, out, nil)
}

// hasAuthority reports whether the fleet's authority is on this host.
func (l *leaving) hasAuthority() bool { return l.list != nil && authorityHost(l.list) == l.s.Host }

// mayLeave refuses a host without which others could not go on.
func (l *leaving) mayLeave() error {
	if l.hasAuthority() && len(l.list.Hosts) > 1 {
		var others []string
		for _, h := range l.list.Hosts {
			if h.Name != l.s.Host {
				others = append(others, h.Name)
			}
		}
		return fmt.Errorf("%s has the fleet's authority, which lets hosts in and renews certificates, so it leaves last: first run 'sudo suffrage leave' on %s", l.s.Host, strings.Join(others, ", "))
	}
	if l.h.K3s == nil {
		return nil
	}
	var err error
	l.h.K3s.Stays, err = l.h.Untouched(l.c.Context())
	return err
}

// offTheList asks the authority to take this host off the list, and says what to type there if that fails.
func (l *leaving) offTheList() ([]string, error) {
	if l.list == nil || l.hasAuthority() {
		return nil, nil
	}
	self, listed := l.list.Roster().ByName(l.s.Host)
	if !listed {
		return nil, nil
	}
	key, err := identity.LoadKey(l.s.KeyFile())
	if err == nil {
		ctx, cancel := context.WithTimeout(l.c.Context(), 30*time.Second)
		defer cancel()
		here, serr := l.s.Standing()
		founded := serr != nil || l.list.Voters == 0 || here.Record != nil
		err = admission.Newcomer{Key: key, Host: self, Authority: l.list.Authority}.Leave(ctx, l.s.HostList(), founded)
	}
	if err != nil {
		return []string{fmt.Sprintf("still on the fleet's list (%v): run on %s: sudo suffrage host remove %s", err, authorityHost(l.list), l.s.Host)}, nil
	}
	return []string{"take " + l.s.Host + " off the fleet's list"}, nil
}

// written are the files in dir that suffrage init and join write. In a fleet that was set up by hand they are
// the owner's.
func (l *leaving) written() (out []string) {
	if _, err := os.Stat(l.s.HostList().Roster); err == nil || l.list == nil {
		return nil
	}
	for _, name := range []string{"host.key", "host.crt", "ca.crt"} {
		out = append(out, filepath.Join(l.s.Dir, name))
	}
	path := l.s.Path
	text, err := os.ReadFile(path)
	_, rest, _ := strings.Cut(string(text), "\n")
	if _, want, _ := strings.Cut(writtenSettings("", l.s), "\n"); err == nil && rest == want {
		out = append(out, path)
	}
	return out
}

func (l *leaving) wouldForget() (out []string) {
	if l.list != nil && !l.hasAuthority() {
		out = append(out, "take "+l.s.Host+" off the fleet's list")
	}
	if l.hasAuthority() {
		out = append(out, "stop the fleet's authority, and move "+l.s.AuthorityDir()+" aside")
		if l.h.K3s != nil {
			out = append(out, "delete Suffrage's rules and its Lease in Kubernetes")
		}
	}
	for _, file := range l.written() {
		out = append(out, "remove "+file)
	}
	return out
}

// forget removes what is left once the services are gone: this host's key, its certificates and settings.
func (l *leaving) forget() (did []string, err error) {
	for _, file := range l.written() {
		if err := os.Remove(file); err == nil {
			did = append(did, "remove "+file)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return did, err
		}
	}
	if l.list != nil {
		_ = os.Remove(l.s.Data) // if nothing is in it
	}
	return did, nil
}

// endAuthority stops the authority of a fleet that has no other host.
func (l *leaving) endAuthority() ([]string, error) {
	dir := l.s.AuthorityDir()
	real, err := filepath.EvalSymlinks(dir) // systemd keeps it where only root can enter
	if !l.hasAuthority() || errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if out, err := exec.CommandContext(l.c.Context(), "systemctl", "disable", "--quiet", "--now", authorityUnit).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("stop the fleet's authority: %w: %s", err, out)
	}
	aside := dir + ".removed-" + time.Now().UTC().Format("20060102T150405Z")
	if err := os.Rename(real, aside); err != nil {
		return nil, err
	}
	if real != dir {
		if err := os.Remove(dir); err != nil {
			return nil, err
		}
	}
	if l.h.Brought() { // then init has brought this one
		if err := os.Remove(filepath.Join(unitDir, authorityUnit)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return []string{"stop the fleet's authority, and move " + dir + " to " + aside}, nil
}

// endAccess takes Suffrage's rules, its Lease and what it wrote on the last Node out of Kubernetes, once the last
// host of a fleet with K3s leaves. Your own marks on Nodes stay.
func (l *leaving) endAccess() ([]string, error) {
	if l.h.K3s == nil || !l.hasAuthority() {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(l.c.Context(), 30*time.Second)
	defer cancel()
	err := func() error {
		admin, err := adminConfig(l.s.K3s)
		if err != nil {
			return err
		}
		nodes, err := kube.New(admin)
		if err != nil {
			return err
		}
		defer nodes.Close()
		rules, err := deploy.K3s()
		if err != nil {
			return err
		}
		return errors.Join(nodes.Forget(ctx, l.s.Host), apiserver.Delete(ctx, admin, rules))
	}()
	if err != nil { // nobody uses them any more
		return []string{fmt.Sprintf("Suffrage's permissions are still in Kubernetes (%v): run: sudo kubectl delete namespace suffrage", err)}, nil
	}
	return []string{"delete Suffrage's rules and its Lease in Kubernetes"}, nil
}
