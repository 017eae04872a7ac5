package install

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/container"
	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/show/view"
)

// Options are the operator's choices for Init and Join.
type Options struct {
	// Config is the path of the settings file. Command is the running command line, for hints.
	Config  string
	Command advice.Command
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

	// Restoring is true if a restore runs these steps, and not the operator.
	Restoring bool
}

// Installer sets up this host for Init, Join or a restore. Each step keeps what is already there, so a second run
// continues an interrupted one.
type Installer struct {
	Options
	summary   strings.Builder // the text for stdout
	HasConfig bool            // the settings file exists
	Settings  settings.Settings
	UID, GID  int // of the user that the services run as
	Finder    localk3s.Finder
	K3s       *localk3s.Installation // nil: K3s runs no etcd here, and no agent
	// AwaitReady runs before the first invitation, and reports whether the host is ready. It may be nil.
	AwaitReady func(context.Context) (bool, error)

	// The steps leave these for the later ones.
	key     *identity.Key
	list    *identity.List
	invited *view.InitResult
}

// New reads this host's settings and finds its K3s. It refuses a host that cannot be set up, and changes nothing.
func New(ctx context.Context, o Options) (*Installer, error) {
	e := &Installer{Options: o, Finder: localk3s.NewFinder()}
	if os.Geteuid() != 0 && !e.DryRun {
		return nil, config.Invalid(advice.Errorf("only root can set up a host: %s", o.Command.As(advice.Root)))
	}
	if e.ForK3s && container.Inside() {
		return nil, config.Invalid(errContainerForK3s)
	}
	var err error
	if e.Settings, err = settings.Read(e.Config); errors.Is(err, fs.ErrNotExist) {
		e.Settings, err = settings.Default(), nil
		e.Settings.Path = e.Config
	} else {
		e.HasConfig = true
	}
	if err != nil {
		return nil, config.Invalid(err)
	}
	if !e.Settings.Distro().MovesVotes {
		return nil, config.Invalid(fmt.Errorf("%s has flavour: %s, and this command is for a fleet whose etcd Suffrage or K3s runs: see docs/6-other/your-etcd.md", e.Config, e.Settings.Flavour))
	}
	if !e.Restoring {
		if err := cmp.Or(unfinished.CheckNoRestore(e.Settings), unfinished.CheckNoMove(e.Settings)); err != nil {
			return nil, err
		}
	}
	if !e.HasConfig || e.Settings.Distro().Embedded {
		if e.K3s, err = e.findK3s(ctx); err != nil {
			return nil, err
		}
	}
	if e.K3s != nil && e.K3s.Fault != nil {
		return nil, fmt.Errorf("nothing was changed: %s: %w; then run the same command again", e.K3s.Unit, e.K3s.Fault)
	}
	if err := e.chooseName(); err != nil {
		return nil, config.Invalid(err)
	}
	if e.ForK3s {
		if err := e.checkNewK3s(ctx); err != nil {
			return nil, err
		}
	}
	if err := cmp.Or(e.checkInstallable(ctx), e.tryK3sStart(ctx)); err != nil {
		return nil, err
	}
	e.Settings.Complete()
	if e.Settings.Distro().Embedded {
		return e, nil // its services run as root
	}
	u, err := user.Lookup("suffrage")
	if err != nil && !e.DryRun && e.K3s == nil {
		return nil, advice.Errorf("the services run as the user suffrage, and there is none: %s", standby.AddUserCommand("/var/lib/suffrage"))
	}
	if err == nil {
		uid, err1 := strconv.Atoi(u.Uid)
		gid, err2 := strconv.Atoi(u.Gid)
		if err := errors.Join(err1, err2); err != nil {
			return nil, err
		}
		e.UID, e.GID = uid, gid
	}
	return e, nil
}

// checkInstallable refuses a new host with a read-only filesystem where Suffrage has to write, and a
// K3s agent that cannot become a server.
func (e *Installer) checkInstallable(ctx context.Context) error {
	s := e.Settings
	if durable.Exists(s.HostList().List) {
		return nil // it is in a fleet, and may need no change
	}
	if e.K3s != nil && !e.HasConfig {
		s = e.K3s.ApplyTo(s)
	}
	h := machine.NewStandby(s, nil)
	h.Root, h.Systemd = e.Finder.Root, e.Finder.Systemd
	files := []string{"/etc/systemd/system"} // the links of enabled units
	if !durable.Exists(s.HostList().Roster) {
		files = append(files, s.KeyFile(), e.Config)
	}
	if err := h.CheckWritable(files...); err != nil {
		return err
	}
	if e.K3s != nil && e.K3s.Role == k3sconfig.AgentRole {
		if err := h.CheckTwin(ctx); err != nil {
			return fmt.Errorf("nothing was changed on %s: %w; then run the same command again", s.Host, err)
		}
	}
	return nil
}

// chooseName chooses the host's name: that of its Node where K3s runs.
func (e *Installer) chooseName() error {
	given := e.Name
	switch {
	case e.Settings.Host != "" && given != "" && given != e.Settings.Host:
		return fmt.Errorf("%s has the name %s for this host, and --name says %s: leave --name out, or correct the file", e.Config, e.Settings.Host, given)
	case e.Settings.Host != "":
	case e.K3s != nil && e.K3s.RunsEtcd && given != "" && given != e.K3s.Node:
		return fmt.Errorf("K3s calls this host %s, and --name says %s: leave --name out", e.K3s.Node, given)
	case given != "":
		e.Settings.Host = given
	case e.K3s != nil:
		e.Settings.Host = e.K3s.Node
	default:
		full, err := os.Hostname()
		if err != nil {
			return err
		}
		e.Settings.Host, _, _ = strings.Cut(strings.ToLower(full), ".")
	}
	return nil
}

// useK3s makes this a host of a fleet whose etcd K3s runs. Its services run as root, and so its files are root's.
func (e *Installer) useK3s() error {
	if e.K3s == nil {
		return errors.New("K3s runs this fleet's etcd, and K3s does not run on this host: start it, then run the same command again")
	}
	if !e.HasConfig {
		e.Settings = e.K3s.ApplyTo(e.Settings)
	}
	e.Settings.Complete()
	e.UID, e.GID = 0, 0
	return nil
}

// describeClusterInit returns a line for an owner who may wonder about K3s's cluster-init, or "".
func (e *Installer) describeClusterInit() string {
	if e.K3s == nil || !e.K3s.ClusterInit {
		return ""
	}
	return "K3s has cluster-init here. It can stay: Suffrage keeps this host from starting a second cluster.\n"
}

// rosterEntry is this host as it will be on the list.
func (e *Installer) rosterEntry(key *identity.Key, address netip.Addr) identity.RosterHost {
	return identity.RosterHost{Name: e.Settings.Host, Address: address, Port: identity.DefaultPort, Fingerprint: key.Fingerprint()}
}

// checkRosterEntry refuses a name or an address that no list may have.
func (e *Installer) checkRosterEntry(address netip.Addr) error {
	key, err := identity.GenerateKey() // the host gets its own only in the first step
	if err != nil {
		return err
	}
	if err := e.rosterEntry(key, address).Validate(); err != nil {
		return config.Invalid(fmt.Errorf("this host cannot be on the list of hosts: %w: choose with --name and --address", err))
	}
	return nil
}

// chownKey gives this host's key to the user that the services run as.
func (e *Installer) chownKey() error { return os.Chown(e.Settings.KeyFile(), e.UID, e.GID) }

// ensureKey loads this host's key, or creates it.
func (e *Installer) ensureKey() (*identity.Key, error) {
	key, err := identity.LoadKey(e.Settings.KeyFile())
	if err == nil { // an earlier run may have been killed before the key had its owner
		return key, e.chownKey()
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return key, err
	}
	if key, err = identity.GenerateKey(); err != nil {
		return nil, err
	}
	if err := durable.MkdirPublic(e.Settings.Dir); err != nil {
		return nil, err
	}
	if err := key.Save(e.Settings.KeyFile()); err != nil {
		return nil, err
	}
	return key, e.chownKey()
}

// saveIdentity writes what the fleet gave this host: its list, its certificates, and the settings if there are none.
func (e *Installer) saveIdentity(list *identity.List, authority, certificate []byte) error {
	for name, data := range map[string][]byte{"ca.crt": authority, "host.crt": certificate} {
		if err := e.writeFile(filepath.Join(e.Settings.Dir, name), data); err != nil {
			return err
		}
	}
	if !e.HasConfig {
		e.allowOrders()
		if e.ForK3s {
			e.Settings.Endpoint.Listen = localk3s.EndpointAddress
		}
		if err := e.writeFile(e.Config, []byte(renderSettings(e.Command, e.Settings))); err != nil {
			return err
		}
	}
	return e.saveList(list)
}

// FirstSettings returns the text of the settings file for a host that has none. command is named in its first line.
func FirstSettings(command advice.Command, s settings.Settings, progress fleet.Progress) string {
	e := Installer{Options: Options{Progress: progress}, Settings: s}
	e.allowOrders()
	return renderSettings(command, e.Settings)
}

// renderSettings returns the text of a new settings file.
func renderSettings(command advice.Command, s settings.Settings) string {
	if command.Is("suffrage", "join") {
		command.Args = command.Args[:2] // its code stays out of the file
	}
	text := fmt.Sprintf("# Written by '%s'. '%s' prints every setting.\nhost: %s\n", command.Plain(),
		advice.Run("suffrage config example").Plain(), s.Host)
	switch {
	case s.Distro().Embedded:
		text += renderK3sSettings(s.Agent.Unit, s.K3s)
	case s.Agent.Unit != "":
		text += "agent:\n  unit: " + s.Agent.Unit + "\n"
	}
	if s.Endpoint.Listen == localk3s.EndpointAddress {
		text += "endpoint:\n  listen: " + localk3s.EndpointAddress + "\n"
	}
	return text
}

// allowOrders lets this host's agent start and stop its etcd when a controller orders it. In dry-run no controller does.
// The agent needs polkit for that, and would not start without it.
func (e *Installer) allowOrders() {
	if !e.Settings.Distro().OwnMember {
		return
	}
	if _, err := os.Stat("/etc/polkit-1/rules.d"); err != nil {
		e.Progress.Printf("polkit is not installed, so Suffrage cannot move votes to or from this host. For what is missing, run: %s",
			advice.Sudo("suffrage standby check"))
		return
	}
	e.Settings.Agent.Unit = e.Settings.Distro().ServerUnit
}

func (e *Installer) saveList(list *identity.List) error {
	from := e.Settings.HostList()
	if err := from.Write(list); err != nil {
		return err
	}
	return durable.InDir(from.List, func(dir *os.Root, name string) error { // the agent replaces the list
		return errors.Join(dir.Lchown(".", e.UID, e.GID), dir.Lchown(name, e.UID, e.GID))
	})
}

func (e *Installer) writeFile(path string, data []byte) error {
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, data) {
		return nil
	}
	return durable.WriteFile(path, data, 0o644)
}

// reportK3sProblems says what K3s still lacks on this host before it can be given a vote, and what only the owner can decide.
func (e *Installer) reportK3sProblems(ctx context.Context) {
	if e.K3s == nil || !e.Settings.Distro().Embedded {
		return
	}
	h, err := hostcheck.LoadStandby(e.Config)
	if err != nil {
		return
	}
	h.Report = nil // its agent has just begun to measure
	for _, k := range slices.Concat(h.Check(ctx), h.CheckK3sRemarks(ctx), hostcheck.UnitConditions{Host: h}.Checks(ctx)) {
		if k.State != standby.OK && (k.Name == "k3s" || k.Name == "program") {
			remark := view.Wrap("For you to decide: "+k.Found, "")
			if k.Help != "" {
				remark += "\n" + view.Wrap("→ "+k.Help, "  ")
			}
			e.Progress.Printf("%s", remark)
		}
	}
}
