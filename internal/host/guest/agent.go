package guest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/distro"
)

// K3s's agent does not start with a key that only its server knows. So its unit reads k3sconfig.AgentFile in place of the
// owner's files, and each start makes that file anew.

// LeftDropIn is the drop-in that gives K3s's agent settings of its own after a leave.
const LeftDropIn = "suffrage-left.conf"

const agentHeader = "# Written by Suffrage whenever K3s's agent starts. Change your own settings instead.\n"

// joinFlags say where and how K3s joins. The flags of a group count as one setting.
var joinFlags = [][]string{{"server"}, {"token", "token-file"}}

// agentSource says where K3s's agent gets its settings.
type agentSource struct {
	// dir has the drop-ins that the agent would read without Suffrage, and own are its settings then.
	dir string
	own additions.Settings
	// inherits: it also gets the flags and variables of the server's unit, so that it stays the same Node.
	inherits bool
	// hasOwnFiles: the server reads other files, so all keys are meant for the agent.
	hasOwnFiles bool
	// isTwin: its unit has only copies of the server's variables, which may be out of date.
	isTwin bool
}

// findAgentSource lets an agent that the owner has set up keep its settings. Any other one inherits the server's.
func (k K3s) findAgentSource() (s agentSource, err error) {
	server, serverErr := k.Server.Settings(k.Paths.ConfigDir)
	standing, standingErr := k.readStanding()
	if err := errors.Join(serverErr, standingErr); err != nil {
		return s, err
	}
	wasServer := standing.Role != "" || standing.Fence != "" && !standing.Prepared || k.hasLeft()
	usual := k.Paths.ConfigDir
	if k.Twin == "" && !k.hasLeft() { // only the server's unit may name another file
		files, _ := k3sconfig.ReadSettings(k.path(distro.K3s.Paths.ConfigDir)) // unreadable ones are not in use
		if len(files) > 0 || server.Last("config").From == k3sconfig.CommandLine && !wasServer {
			usual = distro.K3s.Paths.ConfigDir
		}
	}
	unit := k.Agent
	unit.Environment = slices.DeleteFunc(slices.Clone(unit.Environment), func(v string) bool {
		return strings.HasPrefix(v, "K3S_CONFIG_FILE=")
	})
	left, _ := findLeftVariables(k.Server.Root, unit.Name)
	unit.EnvironmentFiles = slices.DeleteFunc(slices.Clone(unit.EnvironmentFiles), func(file string) bool { return file == left })
	if s.dir, err = unit.ConfigDir(usual); err != nil {
		return s, err
	}
	in, inErr := unit.ReadAdditions(s.dir)
	agent, agentErr := unit.Settings(s.dir)
	if err := errors.Join(inErr, agentErr); err != nil {
		return s, err
	}
	agentName, _ := unit.NodeName(agent) // standby check reports these errors
	serverName, _ := k.Server.NodeName(server)
	needsName := agentName != k.Name && serverName == k.Name
	s.own, s.isTwin = in.Owner, k.Twin == k.Agent.Name
	s.inherits = s.isTwin || k.Twin == "" && (needsName || wasServer && s.dir == k.Paths.ConfigDir)
	s.hasOwnFiles = !s.inherits && s.dir != k.Paths.ConfigDir
	return s, nil
}

// FindAgentsOwnFile returns the settings file that the owner has given only to K3s's agent, or "". It also returns what
// Suffrage adds to that file, each as "KEY: VALUE".
func (k K3s) FindAgentsOwnFile(ctx context.Context) (file string, added []string) {
	s, sourceErr := k.findAgentSource()
	_, ours, err := k.computeAgent(ctx)
	if sourceErr != nil || err != nil || !s.hasOwnFiles { // RenderAgentFile reports the errors
		return "", nil
	}
	for _, a := range ours {
		added = append(added, a.Flag+": "+a.Values[0])
	}
	return strings.TrimSuffix(s.dir, ".d"), added
}

// HasLeft reports whether K3s's agent in this unit got settings of its own when the host left a fleet. The drop-in
// outlasts K3s's uninstall script, but the file with its variable does not.
func HasLeft(root, unit string) bool {
	variables, hasDropIn := findLeftVariables(root, unit)
	if variables == "" { // older releases set the variable in the drop-in
		return hasDropIn
	}
	_, err := os.Lstat(filepath.Join("/", root, variables))
	return err == nil
}

// findLeftVariables returns the file of variables that LeftDropIn names, if any.
func findLeftVariables(root, unit string) (file string, hasDropIn bool) {
	text, err := os.ReadFile(filepath.Join("/", root, "/etc/systemd/system", unit+".d", LeftDropIn))
	_, rest, _ := strings.Cut(string(text), "\nEnvironmentFile=-")
	file, _, _ = strings.Cut(rest, "\n")
	return file, err == nil
}

func (k K3s) hasLeft() bool { return HasLeft(k.Server.Root, k.Agent.Name) }

// has reports whether the owner has given the agent itself one of these flags.
func (s agentSource) has(flags ...string) bool {
	return !s.isTwin && slices.ContainsFunc(flags, func(flag string) bool { return s.own.Last(flag).Text != "" })
}

// computeAgent returns the owner's joinFlags and Suffrage's additions, as K3s's agent gets them. An agent with a token
// of its own does not get the one that the server's unit needs.
func (k K3s) computeAgent(ctx context.Context) (additions.Settings, additions.List, error) {
	s, sourceErr := k.findAgentSource()
	in, r, err := k.compute(ctx, additions.Agent, Facts{})
	if err := cmp.Or(sourceErr, err); err != nil {
		return nil, nil, err
	}
	hasToken := s.has("token", "token-file")
	if hasToken {
		in.Owner["token"], in.Owner["token-file"] = s.own["token"], s.own["token-file"]
	}
	return in.Owner, r.Additions.Filter(func(a additions.Addition) bool {
		return a.Flag == "server" || a.Flag == "token-file" && !hasToken || a.Flag == "node-ip" && !s.has("node-ip")
	}), nil
}

// WriteAgentFile writes the settings for the next start of K3s's agent.
func (k K3s) WriteAgentFile(ctx context.Context) error {
	text, err := k.RenderAgentFile(ctx)
	if err == nil {
		err = durable.WriteFile(k.path(k.agentFile()), append([]byte(agentHeader), text...), 0o600)
	}
	if err != nil {
		return fmt.Errorf("write the settings of the K3s agent on %s: %w", k.Name, err)
	}
	return nil
}

// RenderAgentFile returns the owner's settings for K3s's agent, with Suffrage's additions.
func (k K3s) RenderAgentFile(ctx context.Context) ([]byte, error) {
	source, err := k.findAgentSource()
	if err != nil {
		return nil, err
	}
	owner, ours, computeErr := k.computeAgent(ctx)
	command, commandErr := k.Agent.Command()
	keys, keysErr := k.readAgentKeys(source, command)
	if err := errors.Join(computeErr, commandErr, keysErr); err != nil {
		return nil, err
	}
	flags := k3sconfig.Settings{}
	flags.Add(command)
	for _, group := range joinFlags {
		for _, flag := range group {
			_, added := ours.Find(flag)
			value := owner.Last(flag)
			if source.has(group...) && value.Source == additions.Variable {
				value.Text = "" // it has that already
			}
			delete(keys, flags.Spelling(flag))
			if text := cmp.Or(added, value.Text); text != "" && len(flags[flag]) == 0 {
				keys[flag] = []string{text}
			}
		}
	}
	if _, address := ours.Find("node-ip"); address != "" {
		keys["node-ip"] = []string{address}
	}
	return yaml.Marshal(keys)
}

// readAgentKeys returns the agent's settings that are neither on its command line nor among its variables.
func (k K3s) readAgentKeys(s agentSource, command []string) (map[string][]string, error) {
	keys := map[string][]string{}
	if s.hasOwnFiles {
		flags := k3sconfig.Settings{}
		flags.Add(command)
		for flag, values := range s.own {
			for _, v := range values {
				if v.Source == additions.File || v.Source == additions.LateFile {
					keys[flags.Spelling(flag)] = append(keys[flags.Spelling(flag)], v.Text)
				}
			}
		}
		return keys, nil
	}
	from := k.Server
	if !s.inherits {
		from = k3sconfig.Unit{Name: from.Name, Root: from.Root, EnvironmentFiles: []string{}}
	}
	variables, err := k.Agent.Environ()
	if err != nil {
		return nil, err
	}
	text, err := from.AgentSettings(k.Paths.ConfigDir, func(name string) bool {
		return !s.isTwin && slices.ContainsFunc(variables, func(v string) bool { return strings.HasPrefix(v, name+"=") && v != name+"=" })
	}, command)
	if err != nil {
		return nil, err
	}
	return keys, yaml.Unmarshal(text, &keys)
}

// agentFile is the path of k3sconfig.AgentFile.
func (k K3s) agentFile() string { return filepath.Join(k.Data, k3sconfig.AgentFile) }
