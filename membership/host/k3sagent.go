package host

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v3"
)

// agentFlags are the flags of K3s's agent, by their long names (pkg/cli/cmds/agent.go and
// log.go of K3s 1.36). With any other one in its files it does not start. A server only
// ignores what it does not know.
var agentFlags = []string{
	"airgap-extra-registry", "alsologtostderr", "bind-address", "container-runtime-endpoint", "data-dir", "debug",
	"default-runtime", "disable-apiserver-lb", "disable-default-registry-endpoint", "docker", "enable-pprof", "flannel-cni-conf",
	"flannel-conf", "flannel-iface", "image-credential-provider-bin-dir", "image-credential-provider-config",
	"image-service-endpoint", "kube-proxy-arg", "kubelet-arg", "lb-server-port", "log", "node-external-dns", "node-external-ip",
	"node-internal-dns", "node-ip", "node-label", "node-name", "node-taint", "nonroot-devices", "pause-image",
	"prefer-bundled-bin", "private-registry", "protect-kernel-defaults", "resolv-conf", "rootless", "selinux", "server",
	"snapshotter", "token", "token-file", "v", "vmodule", "vpn-auth", "vpn-auth-file", "with-node-id",
}

// serverLabel is a label that says that a Node is a server. K3s's agent gives its Node all
// labels of its settings anew at each start (updateMutableLabels in pkg/agent/run.go), also
// those that were taken away with the vote.
var serverLabel = regexp.MustCompile(`^node-role\.kubernetes\.io/(control-plane|etcd|master)(=|$)`)

// ServersOwn are the flags in K3s's files, Suffrage's own aside, that its agent does not
// know, in order.
func ServersOwn(dir string) (out []string, err error) {
	s, err := ReadSettings(dir, k3sFile, k3sGradeFile, carriedFile)
	if err != nil {
		return nil, err
	}
	for _, flag := range slices.Sorted(maps.Keys(s)) {
		if len(s[flag]) > 0 && flag != "config" && !slices.Contains(agentFlags, flag) { // of an empty list K3s makes nothing
			out = append(out, flag)
		}
	}
	return out, nil
}

// AgentSettings are the settings of K3s's agent as a file for it: of those that the server
// has in dir, in its environment and on its command line all that the agent knows. The
// agent joins where Suffrage has written it down. has reports whether the agent's own
// environment has a variable, which then counts. program is the agent's command line: what that
// and the server's both have, K3s would otherwise get twice. The file has no conflict with it.
func (u K3sUnit) AgentSettings(dir string, has func(variable string) bool, program []string) ([]byte, error) {
	s, err := u.Settings(dir, carriedFile)
	if err != nil {
		return nil, err
	}
	for _, v := range s["server"] { // --server of the command line is for the server
		if v.From == filepath.Join(u.at(dir), k3sFile) {
			s["server"] = []Setting{v}
			break
		}
	}
	own := Settings{}
	own.Add(program)
	out := map[string][]string{}
	for _, flag := range agentFlags {
		for _, v := range s[flag] {
			if v.From == CommandLine && len(own[flag]) > 0 {
				continue
			}
			if _, _, clash := sameFamily(append([]Setting{v}, own[flag]...)); flag == "node-ip" && clash && len(own[flag]) > 0 {
				continue
			}
			if (v.Variable == "" || !has(v.Variable)) && !(flag == "node-label" && serverLabel.MatchString(v.Value)) {
				key := own.Spelling(flag)
				out[key] = append(out[key], v.Value)
			}
		}
	}
	text, err := yaml.Marshal(out)
	if err != nil {
		return nil, fmt.Errorf("host: settings of K3s's agent: %w", err)
	}
	return append([]byte("# Written by Suffrage whenever K3s's agent starts, from the settings of K3s's server.\n"), text...), nil
}
