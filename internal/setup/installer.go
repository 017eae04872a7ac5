// Package setup changes what a host is in its fleet: init, join, leave, a new address, a new CA and a new
// cluster. It also checks the files of a host. It never prompts or prints.
package setup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"suffrage/deploy"
	"suffrage/internal/config"
	"suffrage/internal/container"
	"suffrage/internal/distro"
	"suffrage/internal/durable"
	"suffrage/internal/fleet"
	"suffrage/internal/identity"
	"suffrage/internal/poll"
	"suffrage/internal/settings"
	"suffrage/internal/standby"
	"suffrage/internal/view"
	"suffrage/membership/host"
)

// Options are the operator's choices for Init and Join.
type Options struct {
	// Config is the path of the settings file. Command is the running command line, for hints.
	Config, Command string
	// Name and Address are detected if they are empty.
	Name, Address string
	DryRun        bool
	Progress      fleet.Progress
	// Voters is the number of first voters for Init. 0 means that the operator did not choose.
	Voters int
	// ForK3s sets up the datastore endpoint and K3s's drop-in, for a K3s server that is not installed yet.
	ForK3s bool
	// AuthorityDir has the CA of a fleet that Init adopts.
	AuthorityDir string
	// ConfirmFleet approves the fleet's key when Join has no code.
	ConfirmFleet func(at netip.Addr, key identity.Fingerprint) error

	// restoring is true if a restore runs these steps, and not the operator.
	restoring bool
}

// installer sets up this host for Init or Join. Each step keeps what is already there, so a second run
// continues an interrupted one.
type installer struct {
	Options
	summary   strings.Builder // the text for stdout
	hasConfig bool            // it exists
	s         settings.Settings
	uid, gid  int // of the user that the services run as
	finder    k3sFinder
	k3s       *localK3s // nil: K3s runs no etcd here, and no agent
}

// unitDir gets the units that no package has installed.
const unitDir = "/usr/local/lib/systemd/system"

func newInstaller(ctx context.Context, o Options) (*installer, error) {
	e := &installer{Options: o, finder: newFinder()}
	if os.Geteuid() != 0 && !e.DryRun {
		return nil, config.Invalid(fmt.Errorf("only root can set up a host: sudo %s", o.Command))
	}
	if e.ForK3s && container.Inside() {
		return nil, config.Invalid(errContainerForK3s)
	}
	var err error
	if e.s, err = settings.Read(e.Config); errors.Is(err, fs.ErrNotExist) {
		e.s, err = settings.Default(), nil
		e.s.Path = e.Config
	} else {
		e.hasConfig = true
	}
	if err != nil {
		return nil, config.Invalid(err)
	}
	if !e.s.Distro().MovesVotes {
		return nil, config.Invalid(fmt.Errorf("%s has flavour: %s, and this command is for a fleet whose etcd Suffrage or K3s runs: see docs/6-other/your-etcd.md", e.Config, e.s.Flavour))
	}
	if !e.restoring {
		if err := cmp.Or(checkNoRestore(e.s), checkNoMove(e.s)); err != nil {
			return nil, err
		}
	}
	if !e.hasConfig || e.s.Distro().Embedded {
		if e.k3s, err = e.findK3s(ctx); err != nil {
			return nil, err
		}
	}
	if e.k3s != nil && e.k3s.refused != nil {
		return nil, fmt.Errorf("nothing was changed: %s: %w; then run the same command again", e.k3s.unit, e.k3s.refused)
	}
	if err := e.chooseName(); err != nil {
		return nil, config.Invalid(err)
	}
	if e.ForK3s {
		if err := e.checkNewK3s(ctx); err != nil {
			return nil, err
		}
	}
	if err := e.checkInstallable(); err != nil {
		return nil, err
	}
	if e.k3s != nil && e.k3s.clusterInit {
		e.Progress.Printf("K3s has cluster-init here. It can stay: Suffrage keeps this host from starting a second cluster.")
	}
	e.s.Complete()
	if e.s.Distro().Embedded {
		return e, nil // its services run as root
	}
	u, err := user.Lookup("suffrage")
	if err != nil && !e.DryRun && e.k3s == nil {
		return nil, errors.New("the services run as the user suffrage, and there is none: sudo useradd --system --home /var/lib/suffrage --shell /usr/sbin/nologin suffrage")
	}
	if err == nil {
		uid, err1 := strconv.Atoi(u.Uid)
		gid, err2 := strconv.Atoi(u.Gid)
		if err := errors.Join(err1, err2); err != nil {
			return nil, err
		}
		e.uid, e.gid = uid, gid
	}
	return e, nil
}

// checkInstallable refuses a new host with a read-only filesystem where Suffrage has to write, and a
// K3s agent that cannot become a server.
func (e *installer) checkInstallable() error {
	s := e.s
	if pathExists(s.HostList().List) {
		return nil // it is in a fleet, and may need no change
	}
	if e.k3s != nil && !e.hasConfig {
		s = e.k3s.applyTo(s)
	}
	h := NewStandby(s, nil)
	h.Root = e.finder.root
	files := []string{"/etc/systemd/system"} // the links of enabled units
	if !pathExists(s.HostList().Roster) {
		files = append(files, s.KeyFile(), e.Config)
	}
	if err := h.CheckWritable(files...); err != nil {
		return err
	}
	if e.k3s != nil && e.k3s.role == host.K3sAgent {
		if err := h.CheckTwin(); err != nil {
			return fmt.Errorf("nothing was changed on %s: %w; then run the same command again", s.Host, err)
		}
	}
	return nil
}

func startAuthority(ctx context.Context) error { return enableUnit(ctx, authorityUnit) }

// enableUnit starts one of Suffrage's units, now and at every boot. It writes the unit if no package has.
func enableUnit(ctx context.Context, unit string) error {
	if systemctl(ctx, "cat", unit) != nil {
		text, err := deploy.Systemd.ReadFile("systemd/" + unit)
		if err != nil {
			return err
		}
		if err := errors.Join(os.MkdirAll(unitDir, 0o755), durable.WriteFile(filepath.Join(unitDir, unit), text, 0o644), systemctl(ctx, "daemon-reload")); err != nil {
			return err
		}
	}
	return systemctl(ctx, "enable", "--quiet", "--now", unit)
}

// stopAuthority stops the authority, if its unit exists.
func stopAuthority(ctx context.Context) error {
	if !hasAuthorityUnit(ctx) {
		return nil
	}
	return systemctl(ctx, "stop", authorityUnit)
}

func hasAuthorityUnit(ctx context.Context) bool { return systemctl(ctx, "cat", authorityUnit) == nil }

func systemctl(ctx context.Context, args ...string) error {
	if container.Inside() {
		return container.Here.Systemctl(ctx, args...)
	}
	out, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("systemctl %s: %w: %s; correct that, then run the same command again", strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}

// waitReady polls until ready returns "". After two seconds it reports each new reason.
func waitReady(parent context.Context, progress fleet.Progress, most time.Duration, ready func(context.Context) (why string)) error {
	ctx, cancel := context.WithTimeout(parent, most)
	defer cancel()
	began, last := time.Now(), ""
	for {
		why := ready(ctx)
		if why == "" {
			return nil
		}
		if why != last && time.Since(began) > fleet.SlowAfter {
			progress.Printf("Waiting: %s", why)
			last = why
		}
		if !poll.Sleep(ctx, 300*time.Millisecond) {
			if parent.Err() != nil {
				return fmt.Errorf("stopped while waiting: %s; to continue, run the same command again", why)
			}
			return fmt.Errorf("still not ready after %s: %s; to continue, run the same command again", most, why)
		}
	}
}

// chooseName chooses the host's name: that of its Node where K3s runs.
func (e *installer) chooseName() error {
	given := e.Name
	switch {
	case e.s.Host != "" && given != "" && given != e.s.Host:
		return fmt.Errorf("%s has the name %s for this host, and --name says %s: leave --name out, or correct the file", e.Config, e.s.Host, given)
	case e.s.Host != "":
	case e.k3s != nil && e.k3s.server && given != "" && given != e.k3s.node:
		return fmt.Errorf("K3s calls this host %s, and --name says %s: leave --name out", e.k3s.node, given)
	case given != "":
		e.s.Host = given
	case e.k3s != nil:
		e.s.Host = e.k3s.node
	default:
		full, err := os.Hostname()
		if err != nil {
			return err
		}
		e.s.Host, _, _ = strings.Cut(strings.ToLower(full), ".")
	}
	return nil
}

// useK3s makes this a host of a fleet whose etcd K3s runs. Its services run as root, and so its files are root's.
func (e *installer) useK3s() error {
	if e.k3s == nil {
		return errors.New("K3s runs this fleet's etcd, and K3s does not run on this host: start it, then run the same command again")
	}
	if !e.hasConfig {
		e.s = e.k3s.applyTo(e.s)
	}
	e.s.Complete()
	e.uid, e.gid = 0, 0
	if _, err := os.Stat(e.s.KeyFile()); err != nil || e.DryRun {
		return nil
	}
	return os.Chown(e.s.KeyFile(), 0, 0)
}

// rosterEntry is this host as it will be on the list.
func (e *installer) rosterEntry(key *identity.Key, address netip.Addr) (identity.RosterHost, error) {
	h := identity.RosterHost{Name: e.s.Host, Address: address, Port: identity.DefaultPort, Fingerprint: key.Fingerprint()}
	if err := h.Validate(); err != nil {
		return h, config.Invalid(fmt.Errorf("this host cannot be on the list of hosts: %w: choose with --name and --address", err))
	}
	return h, nil
}

// ensureKey loads this host's key, or creates it.
func (e *installer) ensureKey() (*identity.Key, error) {
	key, err := identity.LoadKey(e.s.KeyFile())
	if err == nil && !e.DryRun { // an earlier run may have been killed before the key had its owner
		return key, os.Chown(e.s.KeyFile(), e.uid, e.gid)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return key, err
	}
	if key, err = identity.GenerateKey(); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(e.s.Dir, 0o755); err != nil {
		return nil, err
	}
	if err := key.Save(e.s.KeyFile()); err != nil {
		return nil, err
	}
	return key, os.Chown(e.s.KeyFile(), e.uid, e.gid)
}

// saveIdentity writes what the fleet gave this host: its list, its certificates, and the settings if there are none.
func (e *installer) saveIdentity(list *identity.List, authority, certificate []byte) error {
	for name, data := range map[string][]byte{"ca.crt": authority, "host.crt": certificate} {
		if err := e.writeFile(filepath.Join(e.s.Dir, name), data); err != nil {
			return err
		}
	}
	if !e.hasConfig {
		e.allowOrders()
		if e.ForK3s {
			e.s.Endpoint.Listen = endpointAddress
		}
		if err := e.writeFile(e.Config, []byte(renderSettings(e.Command, e.s))); err != nil {
			return err
		}
	}
	return e.saveList(list)
}

// firstSettings returns the text of the settings file for a host that has none. command is named in its first line.
func firstSettings(command string, s settings.Settings, progress fleet.Progress) string {
	e := installer{Options: Options{Progress: progress}, s: s}
	e.allowOrders()
	return renderSettings(command, e.s)
}

// renderSettings are the settings that a command writes where there are none.
func renderSettings(command string, s settings.Settings) string {
	if strings.HasPrefix(command, "suffrage join ") {
		command = "suffrage join" // its code stays out of the file
	}
	text := fmt.Sprintf("# Written by '%s'. 'suffrage config example' prints every setting.\nhost: %s\n", command, s.Host)
	switch {
	case s.Distro().Embedded:
		text += renderK3sSettings(s.Agent.Unit, s.K3s)
	case s.Agent.Unit != "":
		text += "agent:\n  unit: " + s.Agent.Unit + "\n"
	}
	if s.Endpoint.Listen == endpointAddress {
		text += "endpoint:\n  listen: " + endpointAddress + "\n"
	}
	return text
}

// allowOrders lets this host's agent start and stop its etcd when a controller orders it. In dry-run no controller does.
// The agent needs polkit for that, and would not start without it.
func (e *installer) allowOrders() {
	if !e.s.Distro().OwnMember {
		return
	}
	if _, err := os.Stat("/etc/polkit-1/rules.d"); err != nil {
		e.Progress.Printf("polkit is not installed, so Suffrage cannot move votes to or from this host. For what is missing, run: sudo suffrage standby check")
		return
	}
	e.s.Agent.Unit = e.s.Distro().ServerUnit
}

func (e *installer) saveList(list *identity.List) error {
	from := e.s.HostList()
	if err := from.Write(list); err != nil {
		return err
	}
	return durable.InDir(from.List, func(dir *os.Root, name string) error { // the agent replaces the list
		return errors.Join(dir.Lchown(".", e.uid, e.gid), dir.Lchown(name, e.uid, e.gid))
	})
}

func (e *installer) writeFile(path string, data []byte) error {
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, data) {
		return nil
	}
	return durable.WriteFile(path, data, 0o644)
}

// startServices installs the units, and starts them now and at every boot. Only a first voter starts etcd.
// Other hosts are fenced.
func (e *installer) startServices(ctx context.Context) error {
	h, err := LoadStandby(e.Config)
	if err != nil {
		return err
	}
	if h.K3s != nil && e.k3s != nil {
		e.k3s.applyJoin(h.K3s)
	}
	if _, err := h.Prepare(ctx, false); err != nil {
		return err
	}
	if e.ForK3s {
		if err := serveDatastore(ctx, e.Config); err != nil {
			return err
		}
	}
	all := []string{agentUnit, controllerUnit}
	if h.Founder && host.Fenced(e.s.Data) == nil { // its vote may have moved away since
		all = append(all, distro.Etcd.ServerUnit)
	}
	// Prepare enables the controller only once on a host, and a restore or join --aside has disabled it.
	return systemctl(ctx, append([]string{"enable", "--quiet", "--now"}, all...)...)
}

// reportK3sProblems says what K3s still lacks on this host before it can be given a vote, and what only the owner can decide.
func (e *installer) reportK3sProblems(ctx context.Context) {
	if e.k3s == nil || !e.s.Distro().Embedded {
		return
	}
	h, err := LoadStandby(e.Config)
	if err != nil {
		return
	}
	h.Report = nil // its agent has just begun to measure
	for _, k := range append(h.Check(ctx), h.CheckK3sRemarks(ctx)...) {
		if k.State != standby.OK && (k.Name == "k3s" || k.Name == "program") {
			e.Progress.Printf("%s\n%s", view.Wrap("For you to decide: "+k.Found, ""), view.Wrap("→ "+k.Help, "  "))
		}
	}
}
