package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/install"
	"suffrage/internal/owner/readdress"
	"suffrage/internal/owner/recovery"
	"suffrage/internal/show/view"
	"suffrage/membership/host"
	"suffrage/snapshots"
)

func newClusterCmd() *cobra.Command {
	c := &cobra.Command{Use: "cluster", Short: "Create or repair Suffrage's etcd, or move K3s onto it", Example: `  suffrage cluster create
  suffrage cluster reset --from latest
  suffrage cluster accept 8e9e05c52164694d`}
	c.AddCommand(newClusterCreateCmd(), newClusterResetCmd(), newClusterReaddressCmd(), newClusterCancelDowngradeCmd(), newClusterAdoptCmd(), newClusterReleaseCmd())
	c.AddCommand(&cobra.Command{
		Use:   "accept CLUSTER-ID",
		Short: "Accept the new cluster after a restore or reset",
		Long: `A restore or a reset creates a new cluster with a new ID. Until you accept it,
Suffrage refuses every operation (cluster-replaced). The refusal shows the ID. The
command changes nothing if another cluster is running.

A snapshot can bring back old work. So the command stops a running rollout and
cancels an open request.

Exit codes: 0 accepted; 1 not accepted, with the reason; 2 wrong settings, or
another cluster is running.`,
		Example: "  suffrage cluster accept 8e9e05c52164694d",
		Args:    exactArgs("CLUSTER-ID"),
		RunE: withFleet(func(c *cobra.Command, f *fleet.Client, args []string) error {
			voters, err := action.AcceptCluster(c.Context(), f, args[0])
			if err != nil {
				return err
			}
			return printResultf(c, map[string]any{"cluster_id": args[0], "voters": voters}, "accepted cluster %s with %d voters; measurements start again\n", args[0], len(voters))
		}),
	})
	return c
}

func newClusterCancelDowngradeCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "cancel-downgrade",
		Short: "Cancel an open downgrade of etcd",
		Long: `While an etcd downgrade is open, Suffrage changes no members (downgrade-open).
This command cancels it, like etcdctl downgrade cancel, which old versions of
etcdctl lack. Members that already run the lower version keep running.

Exit codes: 0 cancelled; 1 not cancelled, with the reason; 2 wrong arguments or
settings.`,
		Example: "  suffrage cluster cancel-downgrade",
		Args:    cobra.NoArgs,
		RunE: withFleet(func(c *cobra.Command, f *fleet.Client, _ []string) error {
			ctx, cancel := f.WithTimeout(c.Context())
			defer cancel()
			r, err := f.KV.Downgrade(ctx, clientv3.DowngradeCancel, "")
			if err != nil {
				return f.Explain(err)
			}
			return printResultf(c, map[string]string{"cluster_version": r.Version}, "no downgrade is open; the cluster's version is %s\n", r.Version)
		}),
	}
}

func newClusterReaddressCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "readdress",
		Short: "Give this host its new address, also in its etcd datastore",
		Long: `Use this after hosts got new addresses, for example after a change of subnet. Run it on
each of them, first on the one with the certificate authority (CA). A host without a vote
follows its address by itself within minutes.

It tells the CA the new address and gets a new certificate. On a host with a vote it
then stops etcd, writes the new addresses of all members, and starts it. If most voters
still answer, it tells them the new address instead: do one host after the other. Votes
and data stay as they are.

A voter that still serves is in maintenance meanwhile, as with 'suffrage host down'. The
command refuses if the quorum needs that voter. If this host cannot tell
whether etcd works, you confirm that the other voters are off or have moved too.

The host must have the new address. If another host is listed there, you confirm that it
has moved too, and then run the command there.

With K3s, first correct node-ip if you have set it. Run the command also on hosts without
a vote, after the servers. It restarts K3s, points it at a server that exists, and
corrects its Node. It ends when K3s has stayed up for 30 seconds.

In a fleet without a signed list, first correct roster.yaml, the settings and
the certificates. Then run this on every host while its member is stopped.

Exit codes: 0 written, or nothing to write; 1 nothing was changed, because the member
runs, it was refused, a host was not found, or the CA does not answer, or a step failed
and the same command continues; 2 wrong options or settings, not root, or not confirmed.`,
		Example: "  sudo suffrage cluster readdress\n  sudo suffrage cluster readdress --authority 10.2.0.1",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			s, err := settings.Load(configPath(c))
			if err != nil {
				return err
			}
			if _, _, listed := s.ListEntry(); listed {
				if os.Geteuid() != 0 {
					return config.Invalid(advice.Errorf("only root can move a host: %s", advice.Sudo("suffrage cluster readdress")))
				}
				move := &readdress.Move{Config: s.Path, Progress: progressOf(c)}
				move.Address, move.Authority = c.Flag("address").Value.String(), c.Flag("authority").Value.String()
				return performSteps(c, nil, move, func(to netip.Addr) error {
					return printResultf(c, map[string]any{"host": s.Host, "address": to}, "%s is at %s\n", s.Host, to)
				})
			}
			moved, err := readdress.RewriteDatastore(s, wantsDryRun(c))
			if err != nil {
				return err
			}
			written := map[string]string{}
			for _, l := range moved {
				written[l.ID] = l.PeerURLs[0]
			}
			return printResult(c, map[string]any{"members": written}, func(w io.Writer) {
				if len(moved) == 0 {
					fmt.Fprintln(w, "nothing to write: every member is listed at the address of a host")
				}
				verb := "is"
				if wantsDryRun(c) {
					verb = "would be"
				}
				for _, l := range moved {
					fmt.Fprintf(w, "%s %s at %s\n", l.Name, verb, l.PeerURLs[0])
				}
			})
		},
	}
	c.Flags().String("address", "", "this host's new address (default: detected)")
	c.Flags().String("authority", "", "new address of the host with the CA, if that has moved too")
	dryRunFlag(c)
	confirmFlag(c)
	return c
}

func newClusterCreateCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "create",
		Short: "Create the first cluster, on each of its hosts",
		Long: `Creates an empty datastore on this host, as a member of a NEW cluster. The members
are the hosts in member.initial_cluster. Run the command on each of them, starting
with the first by name. Then start suffrage-member on all.

The agents must run. The command asks every listed host. It refuses if one
has a datastore, a fence or other traces of a cluster, or if etcd answers.
Datastores that were moved aside do not count. You must confirm each host that
does not answer.

If the command refuses, it changes nothing. If it is interrupted, run it again.
Until then no member starts on this host.

Run it as the user that runs the member and the agent: sudo -u suffrage.

Exit codes: 0 created; 1 refused or not created, with the reason; 2 wrong
settings, or not confirmed.`,
		Example: `  sudo -u suffrage suffrage cluster create
  sudo -u suffrage suffrage cluster create --confirm 'create h1,h2,h3'`,
		Args: cobra.NoArgs,
		RunE: createCluster,
	}
	confirmFlag(c)
	return c
}

func createCluster(c *cobra.Command, _ []string) error {
	f, m, agents, err := install.OpenFounder(configPath(c), commandName(c))
	if err != nil {
		return err
	}
	defer agents.Close()
	if m.InitialCluster[f.Host] == "" {
		return config.Invalid(fmt.Errorf("%s: member.initial_cluster does not name %s. It lists the first members; other hosts join later", configPath(c), f.Host))
	}
	if err := hostcheck.PeerURL(m); err != nil {
		return config.Invalid(fmt.Errorf("%s: %w", configPath(c), err))
	}
	p, err := perform(c, nil, &install.CreateByHand{Founder: f, Members: m.InitialCluster, Progress: progressOf(c)})
	if err != nil {
		return explainFoundingError(c, f, err)
	}
	next := "start suffrage-member on " + strings.Join(slices.Sorted(maps.Keys(p.Members)), ", ")
	if len(p.Missing) > 0 {
		next = fmt.Sprintf("run %s on %s, and then start suffrage-member on all members",
			advice.Run("suffrage cluster create"), strings.Join(p.Missing, ", "))
	}
	return printResultf(c, p, "created: member %s of cluster %s on %s\nnext: %s\n", p.Member, p.Cluster, f.Host, next)
}

// explainFoundingError adds how to continue. For a reset that has begun it also says how to give it up, because
// the old cluster may be back.
func explainFoundingError(c *cobra.Command, f founding.Founder, err error) error {
	failed, is := errors.AsType[install.FoundingError](err)
	if !is {
		return err
	}
	p := failed.Plan
	if len(p.Refusals) > 0 {
		return refusedFounding(c, p)
	}
	err = advice.Errorf("%w; to continue, run the same %s command again", err, advice.Run("suffrage %s", []string{"cluster", p.By}))
	if r, _ := host.ClusterRecord(f.Data); r == nil || r.Made || r.By != host.ByReset {
		return err
	}
	return fmt.Errorf("%w\n%s", err, view.Wrap(fmt.Sprintf("Until the reset is complete, no member starts on %s, and members of the old cluster wait. To keep the old cluster instead: move %s aside, put the old datastore back there, then remove %s (docs/5-trouble/recovery.md).",
		f.Host, f.Datastore, filepath.Join(f.Data, "cluster.json")), ""))
}

// refusedFounding prints a plan that was refused, and is the command's error.
func refusedFounding(c *cobra.Command, p founding.Plan) error {
	if wantsJSON(c) {
		if err := view.WriteJSON(c.OutOrStdout(), p); err != nil {
			return err
		}
	}
	var text strings.Builder
	for _, r := range p.Refusals {
		fmt.Fprintf(&text, "\n%s\n%s", view.Wrap(r.String(), "  "), view.Wrap("→ "+r.NextStep().String(), "    "))
	}
	return fmt.Errorf("nothing was changed: cluster %s is refused:%s", p.By, text.String())
}

func newClusterResetCmd() *cobra.Command {
	var o founding.ResetOptions
	c := &cobra.Command{
		Use:        "reset [--from FILE|latest|own]",
		SuggestFor: []string{"restore"},
		Short:      "Replace a lost cluster by a new one on this host",
		Long: `Use this if the quorum is lost for good or the data are damaged. It creates a NEW
cluster with this host as its only member. Everything written after the snapshot
is lost. docs/5-trouble/recovery.md describes the whole recovery.

In a fleet that 'suffrage init' created, run it with sudo on a surviving voter, also
with K3s. It then does the whole job like 'suffrage init --from own', and prints the
lines for the other hosts. The rest of this text is for a fleet set up by hand.

--from  FILE    a snapshot (suffrage snapshot list), or another backup of etcd
        latest  the newest snapshot on this host
        own     this host's own datastore, with every write in etcd's log. It is
                copied and verified first

--aside moves an old datastore aside. Nothing is deleted, and no member is
started. The revision is raised, so that API servers and other clients with a
cache read everything again.

The command refuses if another listed host runs etcd, because there would
be two clusters. If a host does not answer, you must check that its etcd is dead,
and type the text that is shown.

If the command refuses, it changes nothing. If it is interrupted, run it again.
Until it is complete, no member starts on this host, and old members that can
reach this host wait. Afterwards they refuse to start.

Run it as the user that runs the member and the agent: sudo -u suffrage.

Exit codes: 0 done; 1 refused or not done, with the reason; 2 wrong arguments or
settings, or not confirmed.`,
		Example: `  sudo suffrage cluster reset
  sudo -u suffrage suffrage cluster reset --from latest --aside
  sudo -u suffrage suffrage cluster reset --from own --confirm 'reset to h3; etcd is dead on h1,h2'`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return resetCluster(c, o) },
	}
	p := c.Flags()
	p.StringVar(&o.From, "from", "", "snapshot file, latest or own")
	p.BoolVar(&o.Aside, "aside", false, "move an existing datastore aside; it is kept")
	p.Int64Var(&o.Bump, "bump-revision", snapshots.DefaultBump, "how much to raise the revision; must exceed the changes since the snapshot")
	keyFlag(c)
	dryRunFlag(c)
	confirmFlag(c)
	return c
}

func resetCluster(c *cobra.Command, o founding.ResetOptions) error {
	if o.Bump < 1 {
		return config.Invalid(fmt.Errorf("--bump-revision %d: it must be at least 1, or clients with a cache keep old data", o.Bump))
	}
	if o.Bump > 1<<60 { // snapshots.Restore refuses it too, when the datastore is aside already
		return config.Invalid(fmt.Errorf("--bump-revision %d: it must be at most %d", o.Bump, int64(1<<60)))
	}
	switch {
	case recovery.CanRestore(configPath(c)):
		r := recovery.RestoreOptions{From: cmp.Or(o.From, founding.Own)}
		if c.Flags().Changed("bump-revision") {
			r.Bump = o.Bump
		}
		return restoreFleet(c, r)
	case o.From == "":
		return config.Invalid(advice.Errorf("choose the data for the new cluster: --from FILE, latest or own; %s shows the files\n  → In a fleet that init made, root needs no flag\n  → Otherwise see docs/5-trouble/recovery.md#a-fleet-that-was-set-up-by-hand",
			advice.Run("suffrage snapshot list")))
	case c.Flags().Changed("key") || isBundle(o.From):
		return config.Invalid(advice.Errorf("to restore a bundle, run: %s", advice.Sudo("suffrage init --from FILE")))
	case o.From != founding.Latest && o.From != founding.Own:
		o.From = resolveSnapshot(c, o.From)
	}
	f, _, agents, err := install.OpenFounder(configPath(c), commandName(c))
	if err != nil {
		return err
	}
	defer agents.Close()
	err = performSteps(c, nil, &recovery.ResetByHand{Founder: f, Options: o, Progress: progressOf(c)}, func(p founding.Plan) error {
		return printResult(c, p, func(w io.Writer) { view.PrintReset(w, p) })
	})
	return explainFoundingError(c, f, err)
}
