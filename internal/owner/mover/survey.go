package mover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"syscall"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/datafence"
	"suffrage/internal/base/durable"
	"suffrage/internal/datastore/move"
	"suffrage/internal/datastore/offline"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// survey is this host before a move. It is stored before the first change.
type survey struct {
	// Store is empty unless K3s runs here as a server. Then it has a Unit and a Program.
	Store   move.Store   `json:"store,omitempty"`
	Unit    string       `json:"unit,omitempty"`
	Program string       `json:"program,omitempty"`
	K3s     distro.Paths `json:"k3s"`
	// Datastore is the data directory of the old etcd, if this host has a vote in it.
	Datastore string `json:"datastore,omitempty"`
	// Old are the files of the old datastores, and New is the directory that the new one gets.
	Old []string `json:"old"`
	New string   `json:"new"`
	// Quota is that of the new etcd on this host.
	Quota int64 `json:"quota"`
	// Before and After are the texts of the settings file.
	Before []byte `json:"before"`
	After  []byte `json:"after"`
	// Records are the files of recordFiles that exist, by name. Active are the units that run.
	Records map[string][]byte `json:"records"`
	Active  []string          `json:"active"`

	k3s   *localk3s.Installation
	given k3sconfig.Settings // of K3s's server
	next  settings.Settings
}

// surveyHost reads this host's files and units.
func (m *mover) surveyHost(ctx context.Context) (v survey, err error) {
	d, s := m.run.Direction, m.s
	if v.k3s, err = m.finder.Find(ctx); err != nil {
		return v, err
	}
	if v.K3s = s.K3s; v.k3s != nil && !s.Distro().Embedded {
		v.K3s = v.k3s.Dirs
	}
	if v.k3s != nil && v.k3s.Role == k3sconfig.ServerRole {
		if err := m.surveyServer(ctx, &v); err != nil {
			return v, err
		}
	}
	switch {
	case d == move.Release && s.Distro().Embedded, d == move.Release && v.Store != "" && v.Store != move.Endpoint:
		return v, fmt.Errorf("K3s on %s does not use Suffrage's etcd", s.Host)
	case d == move.Adopt && v.Store == move.Endpoint:
		return v, fmt.Errorf("K3s on %s uses Suffrage's etcd already", s.Host)
	case v.k3s == nil && s.Distro().Embedded:
		return v, fmt.Errorf("K3s does not run on %s\n  → Start it, then run the same command again", s.Host)
	case v.k3s == nil && d == move.Release:
		return v, advice.Errorf("K3s does not run on %s, and every host will need it\n  → Start or install K3s, or run: %s",
			s.Host, advice.Sudo("suffrage leave"))
	case d == move.Release && v.k3s.Node != s.Host:
		return v, fmt.Errorf("K3s calls this host %s, and the fleet calls it %s\n  → Let it leave the fleet, and join with --name %[1]s", v.k3s.Node, s.Host)
	case v.Store != "" && (v.Store == move.Embedded) != s.Distro().Embedded:
		return v, fmt.Errorf("K3s on %s uses %s, which does not fit flavour: %s in %s", s.Host, v.Store, s.Flavour, s.Path)
	}
	if err := m.surveySettings(&v); err != nil {
		return v, err
	}
	if err := m.surveyDatastores(&v); err != nil {
		return v, err
	}
	if why := machine.NewStandby(s, m.roster).NodeIPWarning(ctx); why != "" { // Prepare would refuse, also in an undo
		return v, errors.New(why)
	}
	if d == move.Release {
		if v.Quota = cmp.Or(v.given.Quota(), machine.DefaultEtcdQuota); v.Store != "" && v.Quota < s.Member.Quota {
			return v, advice.Errorf("etcd's quota on %s would fall from %s to %s\n  → Add to K3s's etcd-arg: quota-backend-bytes=%d\n    The last value counts, so also look in K3s's config.yaml.d.\n  → Or accept the lower quota: %s\n  → If this host's own settings have that key, add --local",
				s.Host, config.Size(s.Member.Quota), config.Size(v.Quota), s.Member.Quota, advice.Sudo("suffrage config set member.quota %s", config.Size(v.Quota)))
		}
		return v, machine.NewStandby(v.next, m.roster).CheckTwin(ctx)
	}
	if v.Quota = cmp.Or(v.next.Member.Quota, machine.DefaultEtcdQuota); v.Store == move.Embedded && v.Quota < v.given.Quota() {
		return v, advice.Errorf("etcd's quota on %s would fall from %s to %s\n  → %s\n  → If this host's own settings have that key, add --local",
			s.Host, config.Size(v.given.Quota()), config.Size(v.Quota), advice.Sudo("suffrage config set member.quota %s", config.Size(v.given.Quota())))
	}
	if err := v.checkElectionTimeout(s.Host); err != nil {
		return v, err
	}
	if k := v.next.Kubernetes; s.Distro().Embedded && s.Maintenance.Window != "" && k.Kubeconfig == "" && !k.NoDrain {
		return v, advice.Errorf("%s would reboot in the maintenance window without a drain\n  → Give it a kubeconfig of its own: see docs/4-operate/kubernetes.md\n  → Or: %s",
			s.Host, advice.Sudo("suffrage config unset maintenance.window"))
	}
	if _, err := user.Lookup("suffrage"); err != nil {
		return v, advice.Errorf("the new etcd runs as the user suffrage, and there is none\n  → %s", standby.AddUserCommand("/var/lib/suffrage"))
	}
	if s.Distro().Embedded && !durable.Exists("/etc/polkit-1/rules.d") {
		return v, advice.Errorf("the agent needs polkit to start and stop Suffrage's etcd\n  → %s", standby.InstallPolkitCommand)
	}
	return v, nil
}

// surveyServer finds out where K3s's server has its data.
func (m *mover) surveyServer(ctx context.Context, v *survey) error {
	u, err := m.finder.Unit(ctx, v.k3s.Unit)
	if err != nil {
		return err
	}
	command, err := u.Command()
	if err != nil {
		return err
	}
	if k3sconfig.RoleOf(command) != k3sconfig.ServerRole {
		return advice.Errorf("%s does not run 'k3s server' directly\n  → Correct its ExecStart=, and run: %s",
			u.Name, advice.Sudo("systemctl daemon-reload"))
	}
	if v.given, err = u.Settings(v.K3s.ConfigDir); err != nil {
		return err
	}
	if file := v.given.Last("config").Value; file != "" && file+".d" != v.K3s.ConfigDir {
		return fmt.Errorf("K3s on %s reads %s, and would not see a drop-in in %s", m.s.Host, file, v.K3s.ConfigDir)
	}
	v.Unit, v.Program = u.Name, command[0]
	for _, flag := range []string{"disable-etcd", "disable-apiserver"} {
		if on, _ := v.given.On(flag); on && host.SteppedDown(v.K3s.ConfigDir) {
			return advice.Errorf("%s has no API server\n  → %s", m.s.Host, advice.Sudo("suffrage regrade %s full --any-mode", m.s.Host))
		} else if on {
			return fmt.Errorf("K3s on %s has %s, and only full servers can move\n  → Take it out of %s, and restart K3s", m.s.Host, flag, v.given.Last(flag).From)
		}
	}
	ours := filepath.Join(v.K3s.ConfigDir, localk3s.DatastoreDropIn)
	for _, flag := range []string{"datastore-endpoint", "datastore-cafile", "datastore-certfile", "datastore-keyfile"} {
		for _, set := range v.given[flag] {
			if set.From != ours {
				return fmt.Errorf("K3s on %s has %s from %s\n  → If that is Suffrage's endpoint, move the setting to %s", m.s.Host, flag, set.From, ours)
			}
		}
	}
	if v.k3s.RunsEtcd || m.run.Direction == move.Release {
		if err := standby.CheckK3sDatastore(u, v.given, v.K3s.DataDir); err != nil {
			return fmt.Errorf("K3s's datastore on %s cannot move: %w", m.s.Host, err)
		}
	}
	switch {
	case v.k3s.RunsEtcd: // with an etcd of its own, K3s ignores every endpoint
		v.Store = move.Embedded
	case v.given.Last("datastore-endpoint").Value != "":
		v.Store = move.Endpoint
	default:
		v.Store = move.SQLite
	}
	return nil
}

// surveySettings writes the text of the next settings, and checks them.
func (m *mover) surveySettings(v *survey) (err error) {
	if v.Before, _, err = machine.ReadNoFollow(m.s.Path); err != nil {
		return err
	}
	set := map[string]string{}
	for key, values := range map[string][2]string{
		"k3s.data_dir": {v.K3s.DataDir, m.s.K3s.DataDir}, "k3s.config_dir": {v.K3s.ConfigDir, m.s.K3s.ConfigDir}, "k3s.agent_unit": {v.K3s.AgentUnit, m.s.K3s.AgentUnit},
	} {
		if values[0] != values[1] {
			set[key] = values[0]
		}
	}
	if m.changesFlavour() {
		w, _ := settings.Parse(m.s.Path, v.Before) // Move has checked it
		for _, path := range [][2]string{{"etcd.cert", w.Etcd.Cert}, {"member.data_dir", w.Member.DataDir}, {"agent.dir", w.Agent.Dir},
			{"snapshots.dir", w.Snapshots.Dir}, {"controller.records", w.Controller.Records}} {
			if path[1] != "" {
				return fmt.Errorf("%s sets %s, and the services get another user\n  → Take it out until the move is done, and move its files to the usual place", m.s.Path, path[0])
			}
		}
		set["flavour"], set["agent.unit"], set["controller.lease_store"], set["controller.regrade_headroom"] = "", distro.Etcd.ServerUnit, "", ""
	}
	if m.run.Direction == move.Release {
		set["flavour"], set["agent.unit"], set["endpoint.listen"] = distro.K3s.Name, v.k3s.ServerUnit, ""
	} else if v.Store != "" && m.s.Endpoint.Listen == "" {
		set["endpoint.listen"] = localk3s.EndpointAddress
	}
	if v.After, err = machine.WithKeys(m.s.Path, v.Before, set); err == nil {
		v.next, err = m.parseSettings(v.After)
	}
	if err == nil && m.run.Direction == move.Adopt {
		err = errors.Join(hostcheck.Member(v.next), v.next.CheckPorts())
	}
	if err != nil {
		return fmt.Errorf("the settings of %s would be wrong after the move: %w", m.s.Host, err)
	}
	return nil
}

// changesFlavour reports whether the move changes who runs the fleet's etcd. Adopting SQLite does not.
func (m *mover) changesFlavour() bool {
	return m.run.Direction == move.Release || m.s.Distro().Embedded
}

func (m *mover) parseSettings(text []byte) (settings.Settings, error) {
	s, err := settings.Parse(m.s.Path, text)
	s.Complete()
	return s, err
}

// surveyDatastores finds the old files, and checks that they can be renamed.
func (m *mover) surveyDatastores(v *survey) error {
	votes, err := datafence.HasDatastore(m.s.Member.DataDir)
	if err != nil {
		return err
	}
	if votes {
		v.Datastore, v.Old = m.s.Member.DataDir, []string{datastoreOf(m.s)}
	}
	if v.Store == move.SQLite {
		for _, name := range offline.SQLiteFiles {
			v.Old = append(v.Old, filepath.Join(v.K3s.DataDir, "server", "db", name))
		}
	}
	v.New = datastoreOf(v.next)
	switch releases := m.run.Direction == move.Release; {
	case !m.changesFlavour() || !durable.Exists(v.New) || releases && v.Store == "":
	case releases && !durable.Exists(v.New, "member"): // K3s has left only a name
		v.Old = append(v.Old, v.New)
	default:
		return advice.Errorf("%s has an unused datastore where the new one belongs\n  → %s", m.s.Host, advice.Sudo("mv %s %s.old", v.New, v.New))
	}
	for _, path := range v.Old {
		var own, parent syscall.Stat_t
		if syscall.Lstat(path, &own) != nil || syscall.Stat(filepath.Dir(path), &parent) != nil || own.Mode&syscall.S_IFMT != syscall.S_IFDIR {
			continue
		}
		if own.Dev != parent.Dev {
			return fmt.Errorf("%s is a mount point, so it cannot be moved aside\n  → Mount that disk at the directory above", path)
		}
	}
	return nil
}

// datastoreOf returns the directory that is renamed. K3s keeps its member's name beside etcd's files.
// The data directory of Suffrage's etcd may be a mount point.
func datastoreOf(s settings.Settings) string {
	if s.Distro().Embedded {
		return s.Member.DataDir
	}
	return filepath.Join(s.Member.DataDir, "member")
}

// databaseSize is that of the databases on this host.
func (v survey) databaseSize() (total int64) {
	for _, path := range append([]string{filepath.Join(v.Datastore, "member", "snap", "db")}, v.Old...) {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && filepath.IsAbs(path) {
			total += info.Size()
		}
	}
	return total
}
