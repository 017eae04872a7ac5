package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/recovery"
	"suffrage/internal/show/view"
	"suffrage/snapshots"
)

type restoreFlags struct {
	to, name, peerURL, token string
	cluster                  map[string]string
	bump                     int64
}

func newSnapshotRestoreCmd() *cobra.Command {
	var r restoreFlags
	c := &cobra.Command{
		Use:   "restore FILE --to DIR",
		Short: "Create a new etcd data directory from a snapshot",
		Long: `After a lost quorum, use suffrage cluster reset instead: it also checks that the
old cluster is dead. This command only creates a data directory, for example for
an etcd that Suffrage does not run. It starts nothing.

The new member is alone in a new cluster. Its name and peer URL come from this
host's settings. To restore several members at once, run the command on each with
the same FILE, --initial-cluster, --bump-revision and --token.

First stop every member of the old cluster and move its datastore aside, or there
will be two clusters. Run the command as the user that runs etcd.

FILE is any backup that suffrage snapshot verify reads. You have to confirm one
that has no checksum. The alarms of the old cluster are cleared.

The revision is raised, so that API servers and other clients with a cache read
everything again.

Exit codes: 0 restored; 1 not restored, with the reason, and DIR does not exist; 2
wrong arguments or settings, not confirmed, or the host is not in the host
list.`,
		Example: `  suffrage snapshot restore FILE --to /var/lib/suffrage/etcd
  suffrage snapshot restore FILE --to /var/lib/suffrage/etcd --name h1 \
      --initial-cluster h1=https://10.0.0.1:2380,h2=https://10.0.0.2:2380`,
		Args: exactArgs("FILE"),
		RunE: func(c *cobra.Command, args []string) error {
			o, err := r.options(c)
			if err != nil {
				return config.Invalid(err)
			}
			out, err := restoreBackup(c, resolveSnapshot(c, args[0]), o)
			switch {
			case errors.Is(err, fs.ErrNotExist):
				return advice.Errorf("%w; %s shows the snapshots on this host", err, advice.Run("suffrage snapshot list"))
			case err != nil:
				return err
			}
			return printResult(c, out, func(w io.Writer) { view.PrintRestored(w, out) })
		},
	}
	p := c.Flags()
	p.StringVar(&r.to, "to", "", "new data directory; it must not exist")
	p.StringVar(&r.name, "name", "", "name of the member's host (default: this host)")
	p.StringVar(&r.peerURL, "peer-url", "", "peer URL of the member (default: member.advertise_peer)")
	p.StringToStringVar(&r.cluster, "initial-cluster", nil, "all members of the new cluster, NAME=PEER-URL,… (default: only this one)")
	p.Int64Var(&r.bump, "bump-revision", snapshots.DefaultBump, "how much to raise the revision; must exceed the changes since the snapshot")
	p.StringVar(&r.token, "token", "", "text that makes the IDs differ from another restore of the same file; equal for all members")
	keyFlag(c)
	confirmFlag(c)
	return c
}

func restoreBackup(c *cobra.Command, from string, o snapshots.RestoreOptions) (snapshots.Restored, error) {
	b, err := backupOpener(c, filepath.Dir(o.Dir)).Open(c.Context(), from)
	if err != nil {
		return snapshots.Restored{}, err
	}
	defer b.Close()
	return perform(c, nil, &recovery.RestoreDirectory{Backup: b, Options: o, Progress: progressOf(c)})
}

// options fills in from the settings what was not given, and checks the names.
func (r restoreFlags) options(c *cobra.Command) (snapshots.RestoreOptions, error) {
	o := snapshots.RestoreOptions{Name: r.name, Cluster: map[string]string{}, Token: r.token, Bump: r.bump}
	if r.to == "" {
		return o, errors.New("add --to DIR for the new datastore; DIR must not exist")
	}
	if r.bump < 1 {
		return o, fmt.Errorf("--bump-revision %d: it must be at least 1, or clients with a cache keep old data", r.bump)
	}
	var err error
	if o.Dir, err = filepath.Abs(r.to); err != nil {
		return o, err
	}
	maps.Copy(o.Cluster, r.cluster)
	given := r.name != "" && (r.peerURL != "" || r.cluster[r.name] != "")
	s, err := settings.Load(configPath(c))
	switch {
	case given && errors.Is(err, fs.ErrNotExist):
		// A machine that has no settings yet, in the middle of a disaster.
		fmt.Fprintf(c.ErrOrStderr(), "note: there is no %s, so the names are not checked against a host list\n", configPath(c))
	case err != nil:
		return o, err
	default:
		if err := r.fromSettings(&o, s); err != nil {
			return o, err
		}
	}
	if was := o.Cluster[o.Name]; r.peerURL != "" && was != "" && was != r.peerURL {
		return o, fmt.Errorf("--initial-cluster gives %s the peer URL %s, --peer-url says %s", o.Name, was, r.peerURL)
	}
	if r.peerURL != "" {
		o.Cluster[o.Name] = r.peerURL
	}
	return o, nil
}

func (r restoreFlags) fromSettings(o *snapshots.RestoreOptions, s settings.Settings) error {
	roster, err := s.HostList().Load()
	if err != nil {
		return err
	}
	o.Name = cmp.Or(o.Name, s.Host)
	for _, name := range append([]string{o.Name}, slices.Sorted(maps.Keys(o.Cluster))...) {
		if err := s.CheckHost(roster, name); err != nil {
			return err
		}
	}
	if r.peerURL != "" || o.Cluster[o.Name] != "" {
		return nil
	}
	if o.Name != s.Host {
		return fmt.Errorf("%s is another host: add --peer-url https://ADDRESS:2380", o.Name)
	}
	m, err := s.MemberConfig()
	if err != nil {
		return err
	}
	o.Cluster[o.Name] = m.AdvertisePeer
	return nil
}
