package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"suffrage/internal/base/datafence"
	"suffrage/internal/host/manifest"
	"suffrage/internal/host/tailnet"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/distro"
	"suffrage/membership/host"
)

// ReadK3sUnit reads the unit of K3s's server or agent from systemd.
func (h Host) ReadK3sUnit(ctx context.Context, u host.Systemd) (k3sconfig.Unit, error) {
	f, err := h.Systemd.File(ctx, u)
	return f.K3sUnit(u.Name, h.Root), err
}

// checkK3sSettings checks that K3s would join correctly with its variables, files and command line. It returns
// all faults, or one passed check.
func (h Host) checkK3sSettings(ctx context.Context) []Check {
	const name = "k3s"
	if c, is := h.unknownIfUnlisted(name); is {
		return []Check{c}
	}
	u, err := h.ReadK3sUnit(ctx, h.ServerUnit())
	if err != nil {
		return []Check{unknown(name, err)}
	}
	s, err := u.Settings(h.K3s.ConfigDir)
	if errors.Is(err, fs.ErrPermission) {
		return []Check{unknown(name, err)}
	}
	if err != nil {
		return []Check{wrong(name, h.StripRoot(err.Error()), "correct that file")}
	}
	obstacles, err := u.Obstacles(ctx, h.K3s.ConfigDir, h.K3s.DataDir, !h.hasDatastoreDir())
	if err != nil {
		return []Check{unknown(name, err)}
	}
	var out []Check
	for _, o := range obstacles {
		out = append(out, wrong(name, h.StripRoot(o.Found), h.StripRoot(o.Help)))
	}
	out = append(out, h.checkK3sRunsEtcd(s)...)
	for _, o := range locateK3sDatastore(u, s, "").moves { // checkK3sRunsEtcd and Obstacles compare data-dir
		out = append(out, wrong(name, h.StripRoot(o.Found), o.Help))
	}
	out = append(out, h.checkK3sNodeName(u, s)...)
	out = append(out, h.CheckK3sNodeIP(ctx, s)...)
	out = append(out, h.checkK3sWouldJoin(u, s)...)
	out = append(out, h.checkK3sAgent(ctx)...)
	out = append(out, h.checkK3sProxy(u)...)
	out = append(out, h.checkMarker()...)
	if len(out) > 0 {
		return out
	}
	return []Check{ok(name, "it would join as "+h.Entry.Name+" with node-ip "+h.Entry.Address.String())}
}

// K3sServerSettings reads the settings that K3s's server would start with.
func (h Host) K3sServerSettings(ctx context.Context) (k3sconfig.Settings, error) {
	u, err := h.ReadK3sUnit(ctx, h.ServerUnit())
	if err != nil {
		return nil, err
	}
	return u.Settings(h.K3s.ConfigDir)
}

// checkK3sRunsEtcd checks that K3s would run its embedded etcd, in the data directory that Suffrage expects.
func (h Host) checkK3sRunsEtcd(s k3sconfig.Settings) (out []Check) {
	const name = "k3s"
	if on, _ := s.On("disable-etcd"); on && s.Last("disable-etcd").From != k3sconfig.CommandLine { // Obstacles has the other faults
		from := h.StripRoot(s.Last("disable-etcd").From)
		out = append(out, wrong(name, "disable-etcd is set in "+from+", with which K3s keeps no vote", "take it out of "+from))
	}
	data := s.Last("data-dir")
	if data.Value == "" {
		data = k3sconfig.Setting{Value: distro.K3s.Paths.DataDir, From: "K3s itself"}
	}
	if data.From != k3sconfig.CommandLine && filepath.Clean(data.Value) != filepath.Clean(h.K3s.DataDir) {
		out = append(out, wrong(name, fmt.Sprintf("its data directory is %s by %s, and k3s.data_dir is %s", data.Value,
			h.StripRoot(data.From), h.K3s.DataDir),
			"correct k3s.data_dir in "+h.Config+", or set data-dir in "+h.K3sConfigFile()))
	}
	if s.Last("datastore-endpoint").Value != "" {
		out = append(out, wrong(name, "datastore-endpoint is set: then K3s runs no etcd", "flavour: etcd, or take it out"))
	}
	return out
}

// checkK3sNodeName checks that K3s's Node has this host's name. Suffrage finds the Node only by that name.
func (h Host) checkK3sNodeName(u k3sconfig.Unit, s k3sconfig.Settings) []Check {
	const name = "k3s"
	switch node, err := u.NodeName(s); {
	case errors.Is(err, fs.ErrPermission):
		return []Check{unknown(name, err)}
	case err != nil:
		return []Check{wrong(name, h.StripRoot(err.Error()), "correct K3s's settings, or start K3s")}
	case node != h.Entry.Name:
		return []Check{wrong(name, fmt.Sprintf("K3s's node-name is %s, and the host list has %s", node, h.Entry.Name),
			"if the Node is called "+h.Entry.Name+", set that as node-name in "+h.K3sConfigFile()+"; otherwise let this host leave the "+
				"fleet and join as "+node)}
	}
	return nil
}

// CheckK3sNodeIP checks that K3s would give its etcd this host's mesh address as the peer URL. If the owner has
// set no node-ip, Suffrage sets it when the host gets a vote.
func (h Host) CheckK3sNodeIP(ctx context.Context, s k3sconfig.Settings) []Check {
	const name = "k3s"
	address, ip := h.Entry.Address.String(), ""
	if all := s["node-ip"]; len(all) > 0 {
		ip, _, _ = strings.Cut(all[0].Value, ",") // etcd's peers use the first one
	}
	vpn, isKnown := false, true
	if s.UsesVPN() {
		vpn, isKnown = h.isEtcdInVPN(ctx) // K3s then replaces node-ip with the VPN's address
	}
	isRightEitherWay := tailnet.IsAddress(h.Entry.Address) && (ip == "" || ip == address)
	switch {
	case !isKnown && (isRightEitherWay || h.hasDatastoreDir()): // a member has its address already
		return nil
	case !isKnown:
		return []Check{wrong(name, "vpn-auth is set, and Suffrage does not know whether this release of K3s gives its etcd the VPN's address",
			"upgrade Suffrage; or use the VPN's address both as this host's address in the fleet and as K3s's node-ip")}
	case vpn && !tailnet.IsAddress(h.Entry.Address):
		return []Check{wrong(name, "vpn-auth is set: with it this K3s gives its etcd the VPN's address in place of node-ip "+address+" (k3s-io/k3s#14515)",
			"let this host leave the fleet, and join with --address and its address in the VPN")}
	case ip == "" && s.NeedsTwoAddresses() && !h.hasDatastoreDir():
		return []Check{missing(name, "K3s is dual-stack and has no node-ip, so its etcd may get another address than "+address,
			"set node-ip in "+h.K3sConfigFile()+" to "+address+" and this host's address of the other family")}
	case !vpn && ip != "" && ip != address:
		return []Check{wrong(name, fmt.Sprintf("node-ip is %s, the mesh address %s", ip, address), h.nodeIPHelp(s))}
	}
	return nil
}

// checkK3sWouldJoin checks that K3s has the token and the server that it needs to join, instead of founding a
// cluster.
func (h Host) checkK3sWouldJoin(u k3sconfig.Unit, s k3sconfig.Settings) []Check {
	out := h.checkK3sToken(s)
	// A first server has nobody to join, until Suffrage takes its vote in a swap.
	if h.hasDatastoreDir() && s.Last("server").Value == "" && !ChecksStart(u) && !h.InContainer() {
		out = append(out, missing("k3s", "it is a server and names no other one: if its member were removed while it is away, it would come back as a cluster of its own (k3s-io/k3s#13623)",
			fmt.Sprintf("%s; or %s", prepareCommand, h.serverSettingHelp(s))))
	}
	return out
}

// serverSettingHelp returns advice on the setting that tells K3s where to join.
func (h Host) serverSettingHelp(s k3sconfig.Settings) string {
	return "server: https://ADDRESS:" + cmp.Or(s.Port(), k3sconfig.DefaultPort) + " of another server in " + h.K3sConfigFile()
}

// checkK3sToken checks that K3s's settings have a token, because a server without one founds its own cluster.
func (h Host) checkK3sToken(s k3sconfig.Settings) (out []Check) {
	const name = "k3s"
	// K3s reads its generated token in server/token too late. Without a token in its settings it founds a
	// cluster (assignManagedDriver in pkg/cluster/managed.go).
	const alone = ", and K3s joins nobody without one: it would make a cluster of its own"
	help := "token-file in " + h.K3sConfigFile() + ", with the token of the servers; on a server that is " + h.K3s.tokenFile()
	if file := s.Last("token-file"); file.Value != "" { // it overrides token
		text, err := manifest.ReadSmallFile(h.underRoot(file.Value))
		switch {
		case errors.Is(err, fs.ErrNotExist):
			out = append(out, missing(name, "there is no token in "+file.Value+", which token-file names"+alone, help))
		case err == nil && strings.TrimSpace(string(text)) == "":
			out = append(out, missing(name, "the token in "+file.Value+", which token-file names, is empty"+alone, help))
		}
	} else if token := s.Last("token"); token.Value == "" && token.From != "" {
		out = append(out, missing(name, "the token in "+h.StripRoot(token.From)+" is empty"+alone, help))
	} else if token.Value == "" {
		out = append(out, missing(name, "there is no token in its settings"+alone, help))
	}
	return out
}

// checkK3sProxy checks that K3s's variables put no proxy between its etcd and the peers.
func (h Host) checkK3sProxy(u k3sconfig.Unit) []Check {
	const name = "k3s"
	for _, to := range h.Others {
		proxy, err := u.Proxied(to)
		switch {
		case err != nil:
			return []Check{wrong(name, "the proxy of "+u.Name+" cannot be used: "+err.Error(), "correct HTTPS_PROXY in its environment")}
		case proxy.From != "":
			return []Check{wrong(name, fmt.Sprintf("%s in %s sends etcd's connections to %s through a proxy", proxy.Variable,
				h.StripRoot(proxy.From), to),
				"add the addresses of all hosts to NO_PROXY there")}
		}
	}
	return nil
}

// hasDatastoreDir reports whether etcd's directory exists without a fence, which shows that K3s is a server here.
func (h Host) hasDatastoreDir() bool {
	_, err := os.Stat(h.underRoot(h.Datastore))
	return err == nil && !datafence.IsSet(h.underRoot(h.Datastore))
}

// k3sDirectories returns K3s's directories in which Suffrage's agent writes, or nil without K3s. The datastore's
// own is not among them: a recovery moves it, and the unit's permission to write would move with it.
func (h Host) k3sDirectories() []string {
	if h.K3s == nil {
		return nil
	}
	return []string{h.K3s.ConfigDir, filepath.Join(h.K3s.DataDir, "server"), filepath.Join(h.K3s.DataDir, "suffrage")}
}

// K3sConfigFile returns the path of the owner's config.yaml.
func (h Host) K3sConfigFile() string { return strings.TrimSuffix(h.K3s.ConfigDir, ".d") }

// StripRoot removes Root from the paths in a text, so that a message names them as the host sees them.
func (h Host) StripRoot(s string) string {
	if h.Root == "" {
		return s
	}
	return strings.ReplaceAll(s, h.Root, "")
}
