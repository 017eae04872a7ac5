// Package bugreport writes the archive of "report --support", and answers the hosts that collect one. It decides who
// may ask. Package support decides what an archive holds.
package bugreport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"

	"suffrage/internal/base/config"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/agent"
	"suffrage/internal/show/support"
)

// Runner runs a command of Suffrage with this host's settings.
type Runner func(ctx context.Context, args []string, stdout io.Writer) error

// Write collects the part of the host with this settings file into a new file.
func Write(ctx context.Context, file, path string, run Runner) (support.Archive, error) {
	return support.Write(ctx, file, describeHost(path, run))
}

// WriteAllHosts is Write with the parts of all other hosts.
func WriteAllHosts(ctx context.Context, file, path string, run Runner) (none support.Archive, err error) {
	s, key, roster, err := settings.LoadHost(path)
	if err != nil {
		return none, err
	}
	if _, err := s.HostList().LoadList(); errors.Is(err, fs.ErrNotExist) {
		return none, errors.New("this fleet was set up by hand, so its agents cannot tell that root asks: run this on each host, without --all-hosts")
	}
	root, err := authority.LoadRootKey(s)
	if err != nil {
		return none, err
	}
	// Each agent checks this too, and may reach etcd even if this host does not.
	if votes, err := fleet.IsVoter(ctx, path, s.Host); err == nil && !votes {
		return none, fmt.Errorf("%s is no voter: run this on a voter, or without --all-hosts", s.Host)
	}
	agents := agent.NewClient(key, func() *identity.Roster { return roster })
	defer agents.Close()
	h := describeHost(path, run)
	h.Others = slices.DeleteFunc(roster.Names(), func(name string) bool { return name == s.Host })
	h.Ask = func(ctx context.Context, name string) (files []support.File, err error) {
		asked, _ := roster.ByName(name)
		err = agents.Delegate(ctx, name, Verb, root.SignSupportRequest(asked.Fingerprint), &files, func(string) {})
		return files, err
	}
	return support.Write(ctx, file, h)
}

// describeHost says where a host keeps things. If its settings are wrong, the archive says so.
func describeHost(path string, run Runner) support.Host {
	s, err := settings.Load(path)
	h := support.Host{Dir: s.Dir, Kept: machine.InheritFiles(s).Kept, Records: s.RecordsDir(), SecretFiles: []string{s.Etcd.PasswordFile}, SettingsErr: err}
	h.Run = func(ctx context.Context, args []string, stdout io.Writer) error {
		if err := run(ctx, args, stdout); err != nil {
			return errors.New(strings.Join(strings.Fields(err.Error()), " "))
		}
		return nil
	}
	if err == nil {
		h.Settings = config.Values(&s)
	}
	if s.Distro().Embedded {
		h.K3s, h.K3sUnits = &s.K3s, []string{s.Agent.Unit, s.K3s.AgentUnit}
	}
	return h
}
