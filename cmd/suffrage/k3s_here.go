package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"suffrage/internal/apiserver"
	"suffrage/internal/config"
	"suffrage/internal/distro"
	"suffrage/internal/settings"
	"suffrage/internal/standby"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

// k3sHere is the K3s that runs on this host, as its owner installed it.
type k3sHere struct {
	server  bool // it is a server, and runs etcd
	unit    string
	dirs    distro.Paths
	node    string     // its Node's name
	address netip.Addr // of a server's etcd
	others  []string   // addresses of the other servers' etcd
	port    string     // where servers take others in
	alone   bool       // its settings name no other server
	join    standby.K3s
	// refused is what a removed server would do by its command line, which only the owner can change.
	refused error
}

// findK3s looks for K3s, nil where none runs. One whose server keeps its data elsewhere than in an etcd of
// its own is none, too: Suffrage can run an etcd for it.
func findK3s(ctx context.Context) (*k3sHere, error) {
	defaults := distro.K3s.Paths
	for _, name := range []string{distro.K3s.ServerUnit, defaults.AgentUnit} {
		bus := standby.Bus("")
		f, err := bus.File(ctx, host.Systemd{Name: name, Data: settings.Default().Data})
		if err != nil {
			if _, missing := os.Lstat("/etc/systemd/system/" + name); missing != nil {
				continue // no systemd, and no K3s
			}
			return nil, err
		}
		if !f.Running {
			continue
		}
		k, err := readK3s(host.K3sUnit{Name: name, UnitFile: f}, defaults)
		if err != nil || !k.server && name == distro.K3s.ServerUnit {
			return nil, err
		}
		if k.server {
			err = k.members(ctx)
		}
		return k, err
	}
	return nil, nil
}

// readK3s reads the settings that K3s has from its owner.
func readK3s(u host.K3sUnit, dirs distro.Paths) (*k3sHere, error) {
	s, err := u.Settings(distro.K3s.Paths.ConfigDir)
	if err != nil {
		return nil, err
	}
	if file := s.Last("config").Value; file != "" && file != filepath.Join(settings.Default().Data, "k3s-agent.yaml") {
		dirs.ConfigDir = file + ".d"
		if s, err = u.Settings(dirs.ConfigDir); err != nil {
			return nil, err
		}
	}
	dirs.DataDir = filepath.Clean(cmp.Or(s.Last("data-dir").Value, dirs.DataDir))
	k := &k3sHere{unit: u.Name, dirs: dirs, port: cmp.Or(s.Port(), host.K3sPort)}
	name, err := os.Hostname()
	if err != nil {
		return nil, err
	}
	k.node = strings.ToLower(cmp.Or(s.Last("node-name").Value, name))
	if u.Name != distro.K3s.ServerUnit {
		return k, nil
	}
	_, err = os.Stat(k.nameFile())
	if k.server = err == nil; errors.Is(err, fs.ErrNotExist) {
		return k, nil
	}
	if err != nil {
		return nil, fmt.Errorf("look at K3s's etcd: %w: run this with sudo", err)
	}
	if all := (host.Systemd{K3s: true}).Faults(u.Program); len(all) > 0 {
		k.refused = all[0]
	}
	if s.Last("token").Value+s.Last("token-file").Value == "" {
		k.join.TokenFile = filepath.Join(dirs.DataDir, "server", "token")
	}
	k.alone = s.Last("server").Value == ""
	return k, nil
}

// nameFile has the name of this server's member of etcd.
func (k *k3sHere) nameFile() string {
	return filepath.Join(k.dirs.Datastore(), "name")
}

// members finds out at which address this server's etcd is, and where the other ones are.
func (k *k3sHere) members(ctx context.Context) error {
	name, err := os.ReadFile(k.nameFile())
	if err != nil {
		return err
	}
	cfg := etcd.DefaultConfig()
	cfg.Endpoints = []string{"https://127.0.0.1:2379"}
	cfg.CA, cfg.Cert, cfg.Key = k.dirs.EtcdTLS()
	client, err := cfg.Client()
	if err != nil {
		return fmt.Errorf("connect to K3s's etcd: %w", err)
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	list, err := client.MemberList(ctx)
	if err != nil && etcd.IsLearnerRefusal(err) {
		return errors.New("K3s has not given this server its vote yet: run the same command again in a minute")
	}
	if err != nil {
		return fmt.Errorf("K3s's etcd does not answer on this host: %w: see 'journalctl -u k3s', then run the same command again", err)
	}
	for _, m := range list.Members {
		for _, peer := range m.PeerURLs[:min(1, len(m.PeerURLs))] {
			u, err := url.Parse(peer)
			if err != nil {
				continue
			}
			if m.Name != strings.TrimSpace(string(name)) {
				k.others = append(k.others, u.Hostname())
				continue
			}
			if k.address, err = netip.ParseAddr(u.Hostname()); err != nil {
				return fmt.Errorf("K3s's etcd on this host has the peer URL %s, which names no address: set node-ip in /etc/rancher/k3s/config.yaml", peer)
			}
		}
	}
	if !k.address.IsValid() {
		return fmt.Errorf("K3s's etcd on this host is no member of its cluster: see 'journalctl -u k3s'")
	}
	if k.alone && len(k.others) > 0 {
		k.join.Server = "https://" + net.JoinHostPort(k.others[0], k.port)
	}
	return nil
}

// at is the address of a server, which nobody can choose here.
func (k *k3sHere) at(given string) (place, error) {
	if given != "" && given != k.address.String() {
		return place{}, config.Invalid(fmt.Errorf("K3s's etcd on this host is at %s, and --address says %s: leave --address out", k.address, given))
	}
	return place{k.address, "that of K3s's etcd"}, nil
}

// url is where this server takes others in, and its API server answers.
func (k *k3sHere) url() string { return "https://" + net.JoinHostPort(k.address.String(), k.port) }

// cluster names the cluster that this host is in.
func (k *k3sHere) cluster() (string, error) {
	file := filepath.Join(k.dirs.DataDir, "agent", "server-ca.crt")
	if k.server {
		file = filepath.Join(k.dirs.DataDir, "server", "tls", "server-ca.crt")
	}
	ca, err := os.ReadFile(file)
	if err != nil {
		return "", fmt.Errorf("K3s's authority on this host: %w", err)
	}
	return apiserver.ClusterOf(ca), nil
}

// k3sSettings are what Suffrage's file has to say where K3s runs.
func k3sSettings(dirs distro.Paths) string {
	text := "flavour: " + distro.K3s.Name + "\nagent:\n  unit: " + distro.K3s.ServerUnit + "\n"
	usual, changed := distro.K3s.Paths, ""
	if dirs.DataDir != usual.DataDir {
		changed += "  data_dir: " + dirs.DataDir + "\n"
	}
	if dirs.ConfigDir != usual.ConfigDir {
		changed += "  config_dir: " + dirs.ConfigDir + "\n"
	}
	if changed != "" {
		text += "k3s:\n" + changed
	}
	return text
}

// on gives the settings of a host with this K3s.
func (k *k3sHere) on(was settings.Settings) settings.Settings {
	s := settings.DefaultFor(distro.K3s)
	s.Path, s.Host, s.Dir, s.Data = was.Path, was.Host, was.Dir, was.Data
	s.K3s, s.Agent.Unit = k.dirs, distro.K3s.ServerUnit
	return s
}
