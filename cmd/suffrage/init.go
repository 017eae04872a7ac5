package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/install"
	"suffrage/internal/owner/recovery"
	"suffrage/internal/service/admission"
	"suffrage/internal/service/nearby"
	"suffrage/internal/show/view"
)

func newInitCmd() *cobra.Command {
	var voters int
	var from string
	var o install.Options
	c := &cobra.Command{
		Use:   "init",
		Short: "Make this host the first one of a new fleet",
		Long: `Sets up this host in one step, and prints the line to type on the next one. It creates
the host's key, the fleet's certificate authority (CA), the host list, the
certificate and the settings. Then it installs the services and starts them. The mode is
dry-run: Suffrage measures and reports, and moves no vote.

With --voters 1, the default, etcd starts at once with this host's vote. With
--voters 3 it starts when two more hosts have joined, and all three vote from the
start. There is never a cluster of two, which would stop when either host is lost.

On a K3s server no vote moves, and K3s does not restart. Suffrage gets its permissions
in Kubernetes. Your K3s files stay as they are.

With --for-k3s this host also gets the datastore endpoint, and a drop-in for K3s. A K3s
server that you install afterwards keeps its data in the fleet's etcd.

If you set up the fleet by hand, with a roster.yaml, this command adopts it. From then
on a signed host list replaces that file, and new hosts join with one line.
etcd does not restart. Copy the directory with the CA's ca.key and ca.crt to this host,
and name it with --authority.

With --from the new fleet gets the data of a lost one: from a bundle, a snapshot, this
host's "latest" snapshot, or its "own" datastore. It refuses while an old member
answers, and you confirm that the silent ones are gone. It gets a new CA, and keeps the
old fleet's mode. As hosts join, the controller gives it as many voters as before, or
--voters. If the data are K3s's, install K3s first, and do not start it. The command
names the version. K3s gets the settings of a bundle that it lacks. The restore ends with
exit code 1 if K3s does not stay up afterwards, or cannot read its Secrets.

Run it again to continue after an interruption, or to get a new line for the next host.
On any K3s server of a fleet it updates Suffrage's permissions in Kubernetes, as the
last step of an upgrade.

Exit codes: 0 done; 1 something failed, with what to do; 2 wrong options or
settings, not root, or not confirmed.`,
		Example: "  sudo suffrage init\n  sudo suffrage init --from fleet.age --key backup.key\n  sudo suffrage init --authority ./authority\n  sudo suffrage init --voters 3\n  sudo suffrage init --voters 3 --for-k3s\n  suffrage init --dry-run",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if voters < 1 || voters > 7 || voters%2 == 0 {
				return config.Invalid(fmt.Errorf("--voters %d: allowed are 1, 3, 5 and 7: an even number of voters tolerates no more failures than one fewer", voters))
			}
			if c.Flags().Changed("voters") {
				o.Voters = voters
			}
			switch given := c.Flags().Changed; {
			case given("from") && (from == "" || given("authority")):
				return config.Invalid(errors.New("--from needs a file, and makes a new CA: leave --authority out"))
			case given("from") && o.ForK3s:
				return config.Invalid(advice.Errorf("restore first, without --for-k3s; then run: %s", advice.Sudo("suffrage init --for-k3s")))
			case given("from"):
				return restoreFleet(c, recovery.RestoreOptions{Options: o, From: from})
			case given("key") || given("confirm"):
				return config.Invalid(errors.New("--key and --confirm are for a restore: add --from FILE"))
			}
			return performInstall(c, &install.InitAction{Options: installOptions(c, o)})
		},
	}
	installFlags(c, &o)
	c.Flags().IntVar(&voters, "voters", 1, "how many hosts vote from the start: 1, 3, 5 or 7")
	c.Flags().StringVar(&o.AuthorityDir, "authority", "",
		"directory with ca.key and ca.crt, to adopt a fleet that was set up by hand (default: dir of the settings)")
	c.Flags().StringVar(&from, "from", "", "restore a lost fleet from a bundle, a snapshot, latest or own")
	keyFlag(c)
	confirmFlag(c)
	return c
}

// restoreFleet is init --from, and root's cluster reset.
func restoreFleet(c *cobra.Command, r recovery.RestoreOptions) error {
	if r.From != founding.Own && r.From != founding.Latest {
		r.From = resolveSnapshot(c, r.From)
	}
	r.Key = func() (bundle.Key, error) { return privateKey(c) }
	r.Options = installOptions(c, r.Options)
	r.DryRun = wantsDryRun(c)
	a := &recovery.Restore{RestoreOptions: r}
	defer a.Close()
	return performSteps(c, nil, a, func(o recovery.Restored) error {
		if err := printResultf(c, o.Result, "%s", o.Summary); err != nil || o.Result.NotReady == "" {
			return err
		}
		return &exitError{code: exitFailed}
	})
}

func installFlags(c *cobra.Command, o *install.Options) {
	c.Flags().StringVar(&o.Name, "name", "", "this host's name in the fleet (default: its host name)")
	c.Flags().BoolVar(&o.DryRun, "dry-run", false, "say what it would do, and do nothing")
	c.Flags().BoolVar(&o.ForK3s, "for-k3s", false, "a new K3s server on this host will keep its data in the fleet's etcd")
	c.Flags().StringVar(&o.Address, "address", "", "address at which the other hosts reach this one (default: detected)")
}

// installOptions adds what every command knows to the options of init or join.
func installOptions(c *cobra.Command, o install.Options) install.Options {
	o.Config, o.Command, o.Progress = configPath(c), commandLine(c), progressOf(c)
	return o
}

// performInstall performs init or join, and prints the result.
func performInstall[R any](c *cobra.Command, a action.Action[install.Outcome[R]]) error {
	return performSteps(c, nil, a, func(o install.Outcome[R]) error { return printResultf(c, o.Result, "%s", o.Summary) })
}

// commandLine is the running command with its arguments and flags, for a hint.
func commandLine(c *cobra.Command) advice.Command {
	line := commandName(c).With(c.Flags().Args()...)
	c.Flags().Visit(func(f *pflag.Flag) { line = line.With("--" + f.Name + "=" + f.Value.String()) })
	return line
}

// commandName is the running command without its arguments.
func commandName(c *cobra.Command) advice.Command {
	return advice.Command{Args: strings.Fields(c.CommandPath())}
}

func newLeaveCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "leave",
		Short: "Take this host out of its fleet, and restore what was there before",
		Long: `Undoes 'suffrage init' or 'suffrage join' on this host. It takes the host off the fleet's
list, stops Suffrage's services, and restores the files and boot settings from before.
The data directory is renamed to DATA.removed-TIME. Files that you changed later are
kept. The command ends with its warnings. --dry-run and -o json list every change.

Beside K3s's embedded etcd it always works, also without a quorum, the other hosts or
K3s. K3s keeps running in its present role. A K3s that you have installed anew gets the
role that you installed. If its next start would create a new cluster, you have to type
"start a new cluster on HOST". It also asks before the certificate authority (CA) leaves
other hosts behind, and during a swap of this host.

It starts nothing that Suffrage has blocked. A server whose cluster was restored or reset
elsewhere is disabled. If that is proven, its datastore moves aside after you have typed
"set the datastore of HOST aside". The command then says how the server joins again.

If Suffrage runs etcd, it refuses while the host has a vote. The host with the CA leaves
last. Its etcd ends, so you have to type "end the fleet of HOST". Its data are kept.

Exit codes: 0 done, or nothing to do; 1 refused, or something could not be done, with
what to do; 2 wrong options or settings, or not root.`,
		Example: "  sudo suffrage leave --dry-run\n  sudo suffrage leave",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			a := &install.LeaveAction{Config: configPath(c), Progress: progressOf(c)}
			err := performSteps(c, nil, a, func(done view.StandbyDone) error {
				if wantsJSON(c) || len(done.Did) == 0 {
					return printDone(c, done, nil)
				}
				_, err := fmt.Fprintln(c.OutOrStdout(), a.Summary())
				return err
			})
			switch done := a.Changes(); {
			case err != nil && len(done.Did) > 0:
				return printDone(c, done, err)
			case err != nil && a.NeedsConfirmation(): // a missing confirmation is a refusal here, with exit code 1
				return errors.New(err.Error())
			}
			return err
		},
	}
	dryRunFlag(c)
	confirmFlag(c)
	c.Flags().Bool("yes", false, "do not ask; a text that you have to type still needs --confirm")
	return c
}

func newJoinCmd() *cobra.Command {
	var aside bool
	var o install.Options
	c := &cobra.Command{
		Use:   "join [ADDRESS [CODE]]",
		Short: "Bring this host into a fleet",
		Long: `Sets up this host in one step. 'suffrage init' and 'suffrage host invite' print the
whole line. A code works for one host and 15 minutes. If the command is interrupted,
type the same line again within a day.

This host sends the code only to the fleet that issued it. It gets its certificate and
the signed host list, installs the services and starts them. It gets a vote only if
the fleet still waits for its first voters ('suffrage init --voters 3'), or was restored
and still lacks voters.

Without a CODE you compare two keys. First this command shows the fleet's key. On a
voter, 'sudo suffrage host pending' must show the same. Then it shows this
host's key, and waits until you confirm that with 'sudo suffrage host admit' there.

If K3s runs the fleet's etcd, K3s must already run here, as a server or an agent of the
same cluster. It does not restart, and your K3s files stay as they are.

On a host that the fleet still lists, a new line renews its certificates. That helps
a standby that missed a replacement of the CA.

A reinstalled K3s server that votes again keeps its vote. This command prints a line that
confirms its new key. Type that on another voter, and then this one again.

After a restore, --aside brings in a host of the old fleet. It stops the old services,
and moves the datastore and the keys aside. K3s restarts, and joins the restored server.

Without an ADDRESS it changes nothing. It lists the fleets that announce themselves on
the local network (authority.announce in the settings), with the command to type next.

Exit codes: 0 done; 1 the fleet did not let this host in, no fleet announces itself, or
something failed, with what to do; 2 wrong arguments or settings, or not root.`,
		Example: "  sudo suffrage join 100.64.0.1 CODE\n  sudo suffrage join 100.64.0.1\n  suffrage join",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 2 {
				return config.Invalid(advice.Errorf("join takes the line that '%s' prints: ADDRESS and CODE; got %d arguments",
					advice.Sudo("suffrage host invite"), len(args)))
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			switch {
			case aside && len(args) < 2:
				return config.Invalid(errors.New("--aside needs ADDRESS and CODE"))
			case aside:
				return performInstall(c, &recovery.Rejoin{Options: installOptions(c, o), Authority: args[0], Code: args[1]})
			case c.Flags().Changed("confirm"):
				return config.Invalid(errors.New("--confirm is only for --aside"))
			case len(args) == 0:
				return listNearby(c)
			}
			a := &install.JoinAction{Options: installOptions(c, o), Authority: args[0], Unattended: !atTerminal(c)}
			a.Fingerprint, _ = c.Flags().GetString("fingerprint")
			if len(args) == 2 {
				a.Code = &args[1]
			}
			return performInstall(c, a)
		},
	}
	installFlags(c, &o)
	c.Flags().String("fingerprint", "", "the fleet's key, for a script that joins without a code; else you are asked")
	c.Flags().BoolVar(&aside, "aside", false, "first move the files of a lost fleet aside; they are kept")
	confirmFlag(c)
	return c
}

// lookFor is how long fleets on the local network have to answer.
const lookFor = 3 * time.Second

// listNearby shows the fleets that announce themselves on the local network.
func listNearby(c *cobra.Command) error {
	stop := noteSlow(c, "Looking for fleets on the local network")
	found, err := nearby.Look(c.Context(), lookFor)
	stop()
	if err != nil {
		return advice.Errorf("%w: run '%s' on a voter, then type here the line that it prints", err, advice.Sudo("suffrage host invite").There())
	}
	fleets := []view.NearbyFleet{}
	for _, f := range found {
		at := f.Authority.String()
		if f.Authority.Port() == admission.DefaultPort {
			at = f.Authority.Addr().String()
		}
		fleets = append(fleets, view.NearbyFleet{Host: f.Host, Address: at, Fingerprint: f.Fingerprint, Next: advice.Sudo("suffrage join %s", at).String()})
	}
	err = printResult(c, fleets, func(w io.Writer) {
		for _, f := range fleets {
			fmt.Fprintf(w, "The fleet of %s has the key %s. To join it:\n  %s\n", f.Host, f.Fingerprint, f.Next)
		}
	})
	if err == nil && len(fleets) == 0 {
		return errors.New(`no fleet announces itself on the local network
On a voter run 'sudo suffrage host invite', then type here the line that it prints.
Or have it announced: on the CA's host run 'sudo suffrage config set --local authority.announce true'`)
	}
	return err
}
