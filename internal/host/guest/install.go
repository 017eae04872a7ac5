package guest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/distro"
)

// JoinDropIn is the drop-in with which the server's unit reads Suffrage's variables.
const JoinDropIn = "suffrage-join.conf"

// CarriedDropIn lets the server's unit read the carried variables without JoinDropIn: during a restore, and after a leave.
const CarriedDropIn = "suffrage-carried.conf"

// RenderCarriedDropIn only names a file. That file ends with K3s's uninstall script, and the drop-in does not.
func RenderCarriedDropIn(configDir string) string {
	return "# Written by Suffrage. K3s's server needs these variables to match the other servers.\n[Service]\nEnvironmentFile=-" +
		filepath.Join(configDir, additions.CarriedVariables) + "\n"
}

// AdoptVariables takes over the variables that older releases have set in JoinDropIn itself. It has to run before that
// file is replaced.
func (k K3s) AdoptVariables(ctx context.Context, dropIn string) error {
	_, err := k.Server.UpdateAdditions(ctx, k.Paths.ConfigDir, func(in *additions.Inputs) error {
		for flag, name := range map[string]string{"server": "K3S_URL", "token-file": "K3S_TOKEN_FILE"} {
			_, rest, _ := strings.Cut(dropIn, "\nEnvironment="+name+"=")
			value, _, _ := strings.Cut(rest, "\n")
			if _, present := in.Present.Find(flag); value == "" || present != "" || in.Owner.Last(flag).Text != value {
				continue // it has no effect
			}
			in.Present = append(in.Present, additions.Addition{Flag: flag, Values: []string{value}, Place: additions.Environment})
			if flag == "token-file" { // any token of the owner is newer
				in.Record.Token = additions.NoToken
			}
		}
		return nil
	})
	return err
}

// IsCurrent reports whether Update would leave the additions as they are.
func (k K3s) IsCurrent(ctx context.Context, f Facts) (bool, error) {
	if k.isServer() {
		lost, err := k.findLostFiles()
		if err != nil || len(lost) > 0 {
			return false, err
		}
	}

	in, r, err := k.compute(ctx, k.Role(), f)
	values := func(l additions.List) map[string]string {
		m := map[string]string{}
		for _, a := range l {
			m[string(a.Place)+" "+a.Flag] = fmt.Sprint(a.Values)
		}
		return m
	}
	return maps.Equal(values(in.Present), values(r.Additions)), err
}

// CheckInstall refuses a host on which K3s would start with other values than today once Suffrage is installed. A gap
// that Suffrage fills is no difference. It changes nothing.
func (k K3s) CheckInstall(ctx context.Context, isServer bool) error {
	unit, dir, predict := k.Agent, distro.K3s.Paths.ConfigDir, k.predictAgent
	if isServer {
		unit, dir, predict = k.Server, k.Paths.ConfigDir, k.predictServer
	}
	today, err := unit.Settings(dir)
	if err != nil || today.Last("config").Value == k.agentFile() { // the latter is installed already
		return err
	}
	next, remedy, err := predict(ctx, today)
	if err != nil {
		return err
	}
	if flags := findDifferences(today, next); len(flags) > 0 {
		return fmt.Errorf("with Suffrage, %s would start with other values for %s: %s", unit.Name, strings.Join(flags, ", "), remedy)
	}
	return nil
}

// predictServer returns the server's settings after an install, and the remedy for a difference.
func (k K3s) predictServer(ctx context.Context, today k3sconfig.Settings) (k3sconfig.Settings, string, error) {
	k.Server.EnvironmentFiles = append(slices.Clone(k.Server.EnvironmentFiles), filepath.Join(k.Paths.ConfigDir, additions.EnvironmentFile))
	_, r, err := k.compute(ctx, additions.Voter, Facts{})
	next := maps.Clone(today)
	for _, a := range r.Additions.Filter(func(a additions.Addition) bool { return slices.Contains(slices.Concat(joinFlags...), a.Flag) }) {
		if _, value := r.Additions.Find(a.Flag); a.Flag == "server" || !k.haveSameToken(value, today.Last(a.Flag).Value) {
			next[a.Flag] = []k3sconfig.Setting{{Value: value}}
		}
	}
	return next, "remove " + filepath.Join(k.Paths.ConfigDir, additions.Folder) + ", which an earlier fleet has left", err
}

// haveSameToken reports whether two files have the same token.
func (k K3s) haveSameToken(a, b string) bool {
	return k3sconfig.Password(bootstrap.ReadToken(k.path(a))) == k3sconfig.Password(bootstrap.ReadToken(k.path(b)))
}

// predictAgent returns the agent's settings after an install, and the remedy for a difference.
func (k K3s) predictAgent(ctx context.Context, today k3sconfig.Settings) (k3sconfig.Settings, string, error) {
	text, renderErr := k.RenderAgentFile(ctx)
	next, parseErr := k3sconfig.ParseSettings(k.agentFile()+".d", map[string][]byte{k.agentFile(): text})
	command, commandErr := k.Agent.Command()
	serversOwn, ownErr := k3sconfig.ServersOwn(k.path(k.Paths.ConfigDir))
	if err := errors.Join(renderErr, parseErr, commandErr, ownErr); err != nil {
		return nil, "", err
	}
	next.Add(command)
	for flag, values := range today {
		stopsAgent := slices.Contains(serversOwn, flag) && k3sconfig.IsKnownFlag(flag)
		if len(next[flag]) == 0 && (today.Last(flag).Variable != "" || stopsAgent) {
			next[flag] = values
		}
	}
	if !k.hasLeft() {
		return next, "give the K3s agent and its server each a settings file of its own, with --config in their units", nil
	}
	for _, flag := range []string{"server", "token-file", "node-ip"} { // the leave has written them
		next[flag] = today[flag]
	}
	return next, "make them equal in " + today.Last("config").Value + " and " + k.configFile(), nil
}

// findDifferences returns the sorted flags whose values differ, without the gaps that Suffrage may fill.
func findDifferences(today, next k3sconfig.Settings) (flags []string) {
	all := maps.Clone(today)
	maps.Copy(all, next)
	delete(all, "config")
	for _, group := range joinFlags {
		isSet := slices.ContainsFunc(group, func(flag string) bool { return today.Last(flag).Value != "" })
		for _, flag := range group {
			if delete(all, flag); isSet && today.Last(flag).Value != next.Last(flag).Value {
				flags = append(flags, flag)
			}
		}
	}
	for flag := range all {
		if !slices.EqualFunc(today[flag], next[flag], func(a, b k3sconfig.Setting) bool { return a.Value == b.Value }) {
			flags = append(flags, flag)
		}
	}
	slices.Sort(flags)
	return flags
}
