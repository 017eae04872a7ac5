package setup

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
	"slices"
	"strings"
	"syscall"
	"time"

	"k8s.io/client-go/rest"

	"suffrage/deploy"
	"suffrage/internal/admission"
	"suffrage/internal/apiserver"
	"suffrage/internal/config"
	"suffrage/internal/container"
	"suffrage/internal/distro"
	"suffrage/internal/durable"
	"suffrage/internal/identity"
	"suffrage/internal/settings"
	"suffrage/internal/standby"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

// findK3s returns the K3s that runs here, or nil. A server without an etcd of its own also gives nil:
// Suffrage can run an etcd for it.
func (e *installer) findK3s(ctx context.Context) (*localK3s, error) {
	if container.Inside() && !e.hasConfig {
		if err := waitReady(ctx, e.Progress, containerStartTimeout, e.whyK3sIsNotReady); err != nil {
			return nil, err
		}
	}
	k, err := e.finder.find(ctx)
	switch {
	case err == nil && container.Inside() && (k == nil || k.role == host.K3sServer && !k.server):
		return nil, errContainerWithoutEtcd
	case err != nil, k == nil, k.role == host.K3sServer && !k.server:
		return nil, err
	case k.server:
		return k, k.readMembers(ctx)
	}
	return k, nil
}

// readK3s reads the settings that K3s has from its owner.
func readK3s(u host.K3sUnit, role string) (*localK3s, error) {
	dirs := distro.K3s.Paths
	s, err := u.Settings(dirs.ConfigDir)
	if err != nil {
		return nil, err
	}
	if file := s.Last("config").Value; file != "" && file != filepath.Join(settings.Default().Data, "k3s-agent.yaml") {
		if s, err = u.Settings(file + ".d"); err != nil {
			return nil, err
		}
		if !pathExists(u.Root, "/etc/systemd/system", u.Name+".d", standby.LeftDropIn) { // else the server reads its usual files
			dirs.ConfigDir = file + ".d"
		}
	}
	dirs.DataDir = filepath.Clean(cmp.Or(s.Last("data-dir").Value, dirs.DataDir))
	k := &localK3s{role: role, unit: u.Name, dirs: dirs, port: cmp.Or(s.Port(), host.K3sPort)}
	k.serverUnit, k.dirs.AgentUnit = unitsFor(u.Name, role)
	if k.node, err = u.NodeName(s); err != nil {
		return nil, err
	}
	if role != host.K3sServer {
		return k, nil
	}
	_, err = os.Stat(filepath.Join(u.Root, k.nameFile()))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("look at K3s's etcd: %w: run this with sudo", err)
	}
	// Some releases write the name on every server (k3s-io/k3s#13728).
	endpoint := s.Last("datastore-endpoint").Value
	hasOtherStore := endpoint != "" || pathExists(u.Root, dirs.DataDir, "server", "db", "state.db")
	if k.server = err == nil && (!hasOtherStore || pathExists(u.Root, dirs.Datastore(), "member")); !k.server {
		k.sqlite = endpoint+s.Last("server").Value == ""
		return k, nil
	}
	command, err := u.Command()
	if err != nil {
		return nil, err
	}
	if k.refused = (host.Systemd{K3s: true}).Takes(command); !slices.Contains(command, host.K3sServer) {
		k.refused = errors.New("its command line hides K3s's flags: let ExecStart= run 'k3s server' without a shell or script, and run: systemctl daemon-reload")
	}
	if s.Last("token").Value+s.Last("token-file").Value == "" {
		k.tokenFile = filepath.Join(dirs.DataDir, "server", "token")
	}
	k.alone = s.Last("server").Value == ""
	k.clusterInit, _ = s.On("cluster-init") // standby check reports a wrong value
	return k, nil
}

// localK3s is the K3s that runs on this host, as its owner installed it.
type localK3s struct {
	server      bool   // it is a server, and runs etcd
	sqlite      bool   // it is a server, and keeps its data in SQLite
	role        string // host.K3sServer or host.K3sAgent
	unit        string // the one that runs
	serverUnit  string // runs K3s's server, now or once this host gets a vote
	dirs        distro.Paths
	node        string     // its Node's name
	address     netip.Addr // of a server's etcd
	others      []string   // addresses of the other servers' etcd
	port        string     // where servers take others in
	alone       bool       // its settings name no other server
	clusterInit bool
	tokenFile   string // has the token, if its settings have none
	// refused is a fault in its command line, which only the owner can change.
	refused error
}

// nameFile has the name of this server's member of etcd.
func (k *localK3s) nameFile() string {
	return filepath.Join(k.dirs.Datastore(), "name")
}

// url is where this server takes others in, and its API server answers.
func (k *localK3s) url() string { return "https://" + net.JoinHostPort(k.address.String(), k.port) }

// adminConfig returns the credentials of K3s's own administrator on a server.
func adminConfig(k distro.Paths) (*rest.Config, error) {
	return apiserver.Config{Kubeconfig: filepath.Join(k.DataDir, "server", "cred", "admin.kubeconfig")}.Server()
}

// accessTime is how long Kubernetes may take to know new rules.
const accessTime = 30 * time.Second

func moreServers(n int) string {
	if n == 1 {
		return "1 more server"
	}
	return fmt.Sprintf("%d more servers", n)
}

// readMembers finds out at which address this server's etcd is, and where the other ones are.
func (k *localK3s) readMembers(ctx context.Context) error {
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
		return fmt.Errorf("K3s's etcd does not answer on this host: %w: see 'journalctl -u %s', then run the same command again", err, k.unit)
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
		return fmt.Errorf("K3s's etcd on this host is no member of its cluster: see 'journalctl -u %s'", k.unit)
	}
	return nil
}

// applyJoin tells Prepare where this server joins if its member is removed, and with which token.
func (k *localK3s) applyJoin(to *standby.K3s) {
	to.TokenFile = k.tokenFile
	if k.alone && len(k.others) > 0 {
		to.Server = "https://" + net.JoinHostPort(k.others[0], k.port)
	}
}

// serverAddress is the address of a server, which nobody can choose here.
func (k *localK3s) serverAddress(given string) (addressChoice, error) {
	if given != "" && given != k.address.String() {
		return addressChoice{}, config.Invalid(fmt.Errorf("K3s's etcd on this host is at %s, and --address says %s: leave --address out", k.address, given))
	}
	return addressChoice{k.address, "that of K3s's etcd"}, nil
}

// applyTo gives the settings of a host with this K3s.
func (k *localK3s) applyTo(was settings.Settings) settings.Settings {
	s := settings.DefaultFor(distro.K3s)
	s.Path, s.Host, s.Dir, s.Data = was.Path, was.Host, was.Dir, was.Data
	s.K3s, s.Agent.Unit = k.dirs, k.serverUnit
	return s
}

// countMissing is how many other servers of K3s are not on the list.
func (k *localK3s) countMissing(l *identity.List) (n int) {
	for _, other := range k.others {
		if !slices.ContainsFunc(l.Hosts, func(h identity.RosterHost) bool { return h.Address.String() == other }) {
			n++
		}
	}
	return n
}

// clusterID names the cluster that this host is in.
func (k *localK3s) clusterID() (string, error) {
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

// renderK3sSettings are what Suffrage's file has to say where K3s runs.
func renderK3sSettings(serverUnit string, dirs distro.Paths) string {
	text := "flavour: " + distro.K3s.Name + "\nagent:\n  unit: " + serverUnit + "\n"
	usual, changed := distro.K3s.Paths, ""
	if dirs.DataDir != usual.DataDir {
		changed += "  data_dir: " + dirs.DataDir + "\n"
	}
	if dirs.ConfigDir != usual.ConfigDir {
		changed += "  config_dir: " + dirs.ConfigDir + "\n"
	}
	if dirs.AgentUnit != usual.AgentUnit {
		changed += "  agent_unit: " + dirs.AgentUnit + "\n"
	}
	if changed != "" {
		text += "k3s:\n" + changed
	}
	return text
}

// checkK3sServer makes suffrage init begin a fleet whose etcd K3s runs.
func (e *installer) checkK3sServer() error {
	switch {
	case e.k3s == nil:
		return fmt.Errorf("%s has flavour: k3s, and K3s does not run on this host: start it, then run the same command again", e.Config)
	case !e.k3s.server:
		return errors.New("on this host K3s runs as an agent, without etcd: run 'sudo suffrage init' on a K3s server. It prints the line for this host")
	case e.Voters != 0:
		return config.Invalid(errors.New("K3s runs etcd here, and its votes stay as they are: leave --voters out"))
	}
	if _, err := os.Stat(e.s.HostList().Roster); err == nil {
		return fmt.Errorf("%s is in a fleet that was set up by hand, and that fleet keeps working. To make one that hosts join with one line, move %s and %s away on every host, then run the same command again",
			e.s.Host, e.s.HostList().Roster, e.Config)
	}
	return e.useK3s()
}

// grantKubernetesAccess gives Suffrage its permissions in Kubernetes, by K3s's own administrator, and makes the tokens of the
// authority and of this host. From then on the authority renews them.
func grantKubernetesAccess(ctx context.Context, s settings.Settings, k3s *localK3s) error {
	admin, err := adminConfig(s.K3s)
	if err != nil {
		return fmt.Errorf("no API server on this host: %w: run 'sudo suffrage init' on a K3s server that has one", err)
	}
	rules, err := deploy.K3s()
	if err != nil {
		return err
	}
	if err := apiserver.Apply(ctx, admin, rules); err != nil {
		return fmt.Errorf("give Suffrage its permissions in Kubernetes: %w; then run the same command again", err)
	}
	if err := grantAuthority(ctx, admin, s.AuthorityDir(), k3s.url()); err != nil {
		return err
	}
	key, err := identity.LoadKey(s.KeyFile())
	if err != nil {
		return err
	}
	own, err := KubeconfigIssuer(s.AuthorityDir()).Issue(ctx, admission.TokenID(key.Fingerprint()), s.Host, false, identity.DefaultValidity)
	if err != nil {
		return fmt.Errorf("make this host's token in Kubernetes: %w", err)
	}
	return saveKubeconfig(s, own)
}

// saveKubeconfig keeps this host's kubeconfig. The agent renews it.
func saveKubeconfig(s settings.Settings, kubeconfig []byte) error {
	dir := standby.Kept(s.Data)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(dir, admission.KubeconfigFile), kubeconfig, 0o600)
}

// previewPrepare is what Prepare would do on a host that is on no list yet.
func (e *installer) previewPrepare(ctx context.Context) []string {
	h := NewStandby(e.s, nil)
	e.k3s.applyJoin(h.K3s)
	did, err := h.Prepare(ctx, true)
	if err != nil {
		return []string{"install the services (to see more: " + err.Error() + ")"}
	}
	return did
}

func copyOwner(file, as string) error {
	info, err := os.Stat(as)
	if err != nil {
		return err
	}
	uid, gid := ownerOf(info)
	return os.Lchown(file, uid, gid)
}

func ownerOf(info os.FileInfo) (uid, gid int) {
	st := info.Sys().(*syscall.Stat_t)
	return int(st.Uid), int(st.Gid)
}

// KubeconfigIssuer makes the hosts' kubeconfigs where K3s runs the fleet's etcd.
func KubeconfigIssuer(dir string) apiserver.Issuer {
	return apiserver.Issuer{File: filepath.Join(dir, admission.KubeconfigFile), Servers: settings.ListedAddresses(admission.ListIn(dir)), Namespace: apiserver.DefaultConfig().Namespace}
}
