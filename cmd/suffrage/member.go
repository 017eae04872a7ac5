package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"suffrage/internal/action"
	"suffrage/internal/config"
	"suffrage/internal/member"
	"suffrage/internal/settings"
	"suffrage/membership/host"
)

func newMemberCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "member",
		Short: "Run this host's etcd server",
		Long: `Runs etcd with the settings in the section "member". Their defaults are
  name                        host
  data_dir                    etcd under data
  listen_peer, listen_client  https on the host's roster address, 2380 and 2379
  ca, cert, key               ca.crt, host.crt and host.key in dir

It does not start etcd if the data directory is empty, for example because a disk
is not mounted. To make a new cluster, use suffrage cluster create. When Suffrage
gives this host a vote, etcd starts with an empty directory and joins the members
in data/join.json.

It also does not start etcd if
  - this host is fenced (data/fence.json), because it has no vote
  - the datastore belongs to another host, for example on a copied disk
  - suffrage cluster reset has replaced the cluster; it waits during the reset
  - the data differ from those of most voters; only small databases are compared

If this host's member was removed from the cluster, the command fences the host
and moves the datastore aside.

Exit codes: 0 stopped normally; 1 etcd could not start or ended by itself, with
the reason; 2 wrong settings; 3 fenced, of another host, of a cluster that was
replaced, or with damaged data.`,
		Example: `  suffrage member`,
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			s, err := settings.Load(configPath(c))
			if err != nil {
				return err
			}
			// Before anything else, and again when the start is counted.
			if err := host.Fenced(s.Data); err != nil {
				return &exitError{exitFenced, err}
			}
			m, err := s.MemberConfig()
			if err != nil {
				return config.Invalid(err)
			}
			if err := config.Under("member", m.Validate()); err != nil {
				return config.Invalid(fmt.Errorf("%s: %w", configPath(c), err))
			}
			return runMember(c, s, m)
		},
	}
	return c
}

// runMember counts the start, joins where an order says so, and runs etcd.
func runMember(c *cobra.Command, s settings.Settings, m member.Config) error {
	log := newLog(c).With("host", s.Host)
	start := member.Start{Log: log, Leave: func() { action.HandOverLeader(c.Context(), s.Path, log) }}
	join, err := host.Joining(s.Data)
	if err != nil {
		return err
	}
	if join != nil {
		has, err := member.HasDatastore(m.DataDir)
		if err != nil {
			return err
		}
		if !has {
			start.Join, m.InitialCluster = true, join.Peers
		}
		start.Ready = func() {
			if err := host.Joined(s.Data); err != nil {
				log.Warn("join.json could not be deleted; it is ignored, because there is a datastore", "err", err)
			}
		}
	}
	if join == nil {
		if err := createFirstCluster(c, s, &m, log); err != nil {
			if c.Context().Err() != nil { // stopped as told, while it waited
				return nil
			}
			return err
		}
	}
	if err := checkDatastoreOwner(s, m, log); err != nil {
		return err
	}
	if err := checkNotReplaced(c.Context(), s, c, m.DataDir, log); err != nil {
		if c.Context().Err() != nil { // stopped as told, while it waited
			return nil
		}
		return err
	}
	if err := verifyData(c.Context(), s, m.DataDir, log); err != nil {
		return err
	}
	err = host.Begin(c.Context(), s.Data)
	if errors.Is(err, host.ErrFenced) {
		return &exitError{exitFenced, err}
	}
	if err != nil {
		return err
	}
	err = start.Run(c.Context(), m)
	if gone, ok := errors.AsType[*member.RemovedError](err); ok {
		// Its unit would start it again for ever.
		if e := host.Removed(c.Context(), s.Data, m.DataDir, gone.Member); e != nil {
			return errors.Join(err, e)
		}
		log.Warn("this host is now a standby: its member was removed, and its datastore was moved aside", "member", gone.Member, "datastore", m.DataDir+".removed-*")
	}
	return err
}
