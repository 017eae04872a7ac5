package k3sconfig

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"

	"go.yaml.in/yaml/v3"
	"golang.org/x/sys/unix"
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

// serverLabel matches the labels that mark a Node as a server. K3s's agent sets all labels of its settings at
// each start (updateMutableLabels in pkg/agent/run.go), so it would restore those that went with the vote.
var serverLabel = regexp.MustCompile(`^node-role\.kubernetes\.io/(control-plane|etcd|master)(=|$)`)

// ServersOwn returns the sorted flags in the owner's files that only K3s's server knows. K3s's agent does not
// start with them.
func ServersOwn(dir string) (out []string, err error) {
	s, err := ReadSettings(dir, joinDropIn, gradeDropIn, carriedFile)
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

// AgentSettings returns a settings file for K3s's agent. It has those of the server's settings that the agent
// knows, from the files in dir, the variables and the command line. The server to join comes from Suffrage's
// drop-in.
//
// It leaves out what the agent has itself, so that K3s gets nothing twice or in conflict. has reports whether
// the agent has a variable, and program is its command line.
func (u Unit) AgentSettings(dir string, has func(variable string) bool, program []string) ([]byte, error) {
	s, err := u.Settings(dir, carriedFile)
	if err != nil {
		return nil, err
	}
	for _, v := range s["server"] { // --server of the command line is for the server
		if v.From == filepath.Join(u.underRoot(dir), joinDropIn) {
			s["server"] = []Setting{v}
			break
		}
	}
	own := Settings{}
	own.Add(program)
	out := map[string][]string{}
	for _, flag := range slices.Concat(agentFlags, u.findNewerAgentFlags(s, program)) {
		for _, v := range s[flag] {
			if v.From == CommandLine && len(own[flag]) > 0 {
				continue
			}
			if _, _, clash := findSameFamily(append([]Setting{v}, own[flag]...)); flag == "node-ip" && clash && len(own[flag]) > 0 {
				continue
			}
			agentHasVariable := v.Variable != "" && has(v.Variable)
			isServerLabel := flag == "node-label" && serverLabel.MatchString(v.Value)
			if !agentHasVariable && !isServerLabel {
				key := own.Spelling(flag)
				out[key] = append(out[key], v.Value)
			}
		}
	}
	text, err := yaml.Marshal(out)
	if err != nil {
		return nil, fmt.Errorf("host: settings of the K3s agent: %w", err)
	}
	return append([]byte("# Written by Suffrage whenever K3s's agent starts, from the settings of K3s's server.\n"), text...), nil
}

// findNewerAgentFlags returns the keys among the settings that K3s 1.36 lacks, and that the agent in this command line has.
// It asks that program. Without an answer a key stays out, because it could keep the agent from starting.
func (u Unit) findNewerAgentFlags(s Settings, command []string) (flags []string) {
	program, _ := findRole(command)
	if program < 0 || !isOwnProgram(u.underRoot(command[program])) {
		return nil
	}
	for _, flag := range slices.Sorted(maps.Keys(s)) {
		if IsKnownFlag(flag) || IsSharedVariable(flag) {
			continue
		}
		if has, err := askForFlag(context.Background(), u.underRoot(command[program]), AgentRole, flag); err == nil && has {
			flags = append(flags, flag)
		}
	}
	return flags
}

// isOwnProgram reports whether only root or this user can change a program.
func isOwnProgram(file string) bool {
	var info unix.Stat_t
	if unix.Stat(file, &info) != nil {
		return false
	}
	return info.Mode&0o022 == 0 && slices.Contains([]int{0, os.Geteuid()}, int(info.Uid))
}
