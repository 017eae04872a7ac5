// Suffrage moves etcd votes between hosts by measured health.
//
// This package has the flags, help texts, prompts and exit codes. CONTRIBUTING.md has a map of the rest.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/klog/v2"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/version"
	"suffrage/internal/daemon"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/container"
	"suffrage/internal/owner/action"
	"suffrage/internal/show/view"
)

func main() {
	// client-go would print its errors in the middle of our output. It returns them too.
	klog.SetSlogLogger(slog.New(slog.DiscardHandler))

	if err := cmp.Or(container.EnterNetwork(), container.TrustPublicCAs()); err != nil {
		fmt.Fprintln(os.Stderr, "suffrage:", err)
		os.Exit(exitFailed)
	}
	name, args := invocation(os.Args[0], os.Args[1:])
	os.Exit(runAs(untilSignal(), name, args, os.Stdout, os.Stderr))
}

// Exit codes. docs/reference/json.md has them.
const (
	exitOK     = 0
	exitFailed = 1 // it could not be done; the error says why
	exitUsage  = 2 // the command line or a file that a person wrote is wrong
	exitFenced = 3 // this host's member must not start
	exitLost   = 4 // status --exit-code: the quorum is lost
	exitEdge   = 5 // status --exit-code: etcd serves, and cannot lose another voter
	exitWrites = 6 // status --exit-code: a quorum answers, but writes fail
)

func runAs(ctx context.Context, name string, args []string, stdout, stderr io.Writer) int {
	reader := container.Reader()
	advice.SetReader(reader)
	defer advice.SetReader(nil)
	advice.FitHosts(true)
	defer advice.FitHosts(false)
	answer, errs := &safeWriter{Writer: stdout}, &safeWriter{Writer: stderr}
	err := runCommand(ctx, name, args, answer, errs)
	advice.SetReader(reader) // a person reads the error, also with -o json
	advice.FitHosts(true)
	if err != nil && !errors.As(err, new(*exitError)) {
		printError(errs, name, err)
	}
	printNote(answer, errs)
	return exitCode(err)
}

// runCommand runs one command line, and returns its error without printing it.
func runCommand(ctx context.Context, name string, args []string, answer, errs *safeWriter) error {
	root := newRoot()
	setDisplayName(root, name)
	return execute(ctx, root, args, answer, errs)
}

// execute runs a command line in a tree of commands, and explains a refusal.
func execute(ctx context.Context, root *cobra.Command, args []string, answer, errs *safeWriter) error {
	root.SetArgs(args)
	root.SetOut(answer)
	root.SetErr(errs)
	c, err := root.ExecuteContextC(ctx)
	if refusal, ok := errors.AsType[*action.RefusedError](err); ok {
		err = cmp.Or(printRefusal(c, refusal.Decision), err)
	}
	if err == context.Canceled && ctx.Err() != nil {
		err = errors.New("stopped by a signal, before it had an answer")
	}
	if err == nil {
		err = answer.err
	}
	return err
}

// exitError ends the process with a code, and prints nothing.
type exitError struct{ code int }

func (e *exitError) Error() string { return fmt.Sprintf("exit code %d", e.code) }

// exitCode maps an error to the exit code of the process.
func exitCode(err error) int {
	exit, explicit := errors.AsType[*exitError](err)
	switch {
	case err == nil:
		return exitOK
	case explicit:
		return exit.code
	case errors.As(err, new(config.InvalidError)):
		return exitUsage
	case errors.As(err, new(daemon.FencedError)):
		return exitFenced
	}
	return exitFailed
}

// withoutSettings are the commands that make the settings file, say themselves what is wrong with it,
// or work without it. All others refuse a --config that cannot be read, even if they need nothing in it.
var withoutSettings = []string{"init", "join", "config check", "snapshot restore"}

// moreForms is the annotation of a command that has other forms of its answer too.
const moreForms = "forms"

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:   "suffrage",
		Short: "Moves etcd votes between hosts by measured health",
		Long: `Suffrage measures the hosts of a small etcd or K3s fleet: round trips, disk
latency and memory. It moves etcd's leader and etcd's votes to the best hosts, and
says why. By default it moves no vote.

Start here:
  suffrage observe --endpoints https://10.0.0.1:2379 …   look at any etcd
  suffrage demo                                          a fleet on this machine
  sudo suffrage init                                     create a fleet of your hosts
  suffrage status                                        your fleet in one screen

To stop it:
  suffrage pause                                         pause new moves
  suffrage operations undo                               undo the open operation

Messages name pages such as docs/5-trouble/recovery.md. These are in
/usr/share/doc/suffrage (after 'make install': /usr/local/share/doc/suffrage).

Exit codes: 0 done; 1 failed, and the reason is on stderr; 2 the command line or a
file that you wrote is wrong.`,
		SilenceUsage:  true,
		SilenceErrors: true,
		Version:       version.This().String(),
	}
	root.PersistentFlags().StringP("output", "o", "text", `output format: "text" or "json"`)
	if err := root.RegisterFlagCompletionFunc("output", completeForms); err != nil {
		panic(err) // the flag is the one above
	}
	root.PersistentFlags().String("config", settings.DefaultPath, "the config file of this host")
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		if word := unknownWord(c); word != "" { // the flag may be right for the command that was meant
			return config.Invalid(unknownCommand(c, word))
		}
		return config.Invalid(fmt.Errorf("%w; see: %s --help", err, c.CommandPath()))
	})
	root.PersistentPreRunE = func(c *cobra.Command, _ []string) error {
		o, _ := c.Flags().GetString("output")
		if forms := strings.Fields(c.Annotations[moreForms]); o != "text" && o != "json" && !slices.Contains(forms, o) {
			return config.Invalid(fmt.Errorf("--output %q: allowed are %s and json", o, strings.Join(append([]string{"text"}, forms...), ", ")))
		}
		if o != "text" { // programs expect the same commands from every host
			advice.SetReader(nil)
			advice.FitHosts(false)
		}
		recordCaller(c)
		if c.Flags().Changed("config") && !slices.Contains(withoutSettings, strings.TrimPrefix(c.CommandPath(), root.Name()+" ")) {
			_, err := settings.Load(configPath(c))
			return err
		}
		return nil
	}
	root.AddGroup(&cobra.Group{ID: "look", Title: "Look:"}, &cobra.Group{ID: "say", Title: "Change:"}, &cobra.Group{ID: "run", Title: "Run on a host:"})
	add := func(group string, cmds ...*cobra.Command) {
		for _, c := range cmds {
			c.GroupID = group
			root.AddCommand(c)
		}
	}
	add("look", onAnyHost(newStatusCmd()), newTopCmd(), onAnyHost(newExplainCmd()), newVersionsCmd(), onAnyHost(newPlanCmd()), newQualifyCmd(), newObserveCmd(), newOperationsCmd(), newHistoryCmd(), newDemoCmd(), newDecideCmd(), newReplayCmd(), newReportCmd())
	add("say", newHostCmd(), newModeCmd(), newLeadCmd(), newPauseCmd(), newResumeCmd(), newSwapCmd(), newRegradeCmd(), newTargetCmd(), newRemoveDeadCmd(), newRolloutCmd(), newClearQuarantineCmd(), newSnapshotCmd(), newDBCmd(), newClusterCmd(), newClientCmd())
	add("run", newInitCmd(), newJoinCmd(), newLeaveCmd(), newAgentCmd(), newControllerCmd(), newMemberCmd(), newAddressCmd(), newAuthorityCmd(), newStandbyCmd(), newContainerCmd(), newIdentityCmd(), newConfigCmd(), newNotifyCmd(), newManCmd(), newVersionCmd())
	root.SetHelpCommand(newHelpCmd())
	root.SetHelpCommandGroupID("look")
	root.SetCompletionCommandGroupID("run")
	rejectUnknownArgs(root)
	fullHelp := root.HelpFunc()
	root.SetHelpFunc(func(c *cobra.Command, args []string) {
		if c.HasParent() {
			fullHelp(c, args)
		} else {
			printOverview(c)
		}
		if word := unknownWord(c); word != "" { // last, where it stays on the screen
			fmt.Fprintf(c.ErrOrStderr(), "\n%v\n", unknownCommand(c, word))
		}
	})
	for _, c := range visibleCommands(root) {
		if !c.HasSubCommands() && !strings.Contains(c.Long, exitCodes) {
			c.Long = longHelp(c) + "\n\n" + usualCodes
		}
	}
	return root
}

// exitCodes begins what a help says of them, and usualCodes are those of commands that say nothing else.
const (
	exitCodes  = "Exit codes: "
	usualCodes = exitCodes + `0 done; 1 failed, and the reason is on stderr; 2 wrong arguments or
settings.`
)

// newHelpCmd is cobra's help, but that a command which does not exist is an error.
func newHelpCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "help [COMMAND|all]",
		Short: "Show the help of a command, or list all commands",
		ValidArgsFunction: func(c *cobra.Command, args []string, _ string) (names []string, _ cobra.ShellCompDirective) {
			if about, rest, err := c.Root().Find(args); err == nil && len(rest) == 0 {
				for _, sub := range about.Commands() {
					names = append(names, sub.Name())
				}
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(c *cobra.Command, args []string) error {
			if slices.Equal(args, []string{"all"}) {
				fmt.Fprintf(c.OutOrStdout(), "%s\n\n%s", c.Root().Long, c.Root().UsageString())
				return nil
			}
			about, rest, err := c.Root().Find(args)
			if err == nil && len(rest) > 0 {
				err = about.ValidateArgs(rest)
			}
			if err != nil {
				return config.Invalid(err)
			}
			return about.Help()
		},
	}
}

// rejectUnknownArgs makes wrong words the caller's mistake everywhere: cobra shows help and
// exit code 0 for "host elligible h4", which a script takes for success.
func rejectUnknownArgs(c *cobra.Command) {
	if c.HasSubCommands() && !c.Runnable() {
		c.SuggestionsMinimumDistance = 2
		c.Args = func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return unknownCommand(c, args[0])
		}
		c.RunE = func(c *cobra.Command, _ []string) error { return c.Help() }
	}
	if check := c.Args; check != nil {
		c.Args = func(c *cobra.Command, args []string) error {
			err := check(c, args)
			if err != nil && strings.Contains(err.Error(), "arg(s)") { // cobra's words
				err = fmt.Errorf("wrong number of arguments; usage: %s", c.UseLine())
			}
			return config.Invalid(err)
		}
	}
	for _, sub := range c.Commands() {
		rejectUnknownArgs(sub)
	}
}

// configPath returns the value of --config.
func configPath(c *cobra.Command) string { return c.Flag("config").Value.String() }

// printOverview is the help of the program itself. It fits a screen of 80 by 24.
func printOverview(root *cobra.Command) {
	w, program := root.OutOrStdout(), root.DisplayName()
	intro, _, _ := strings.Cut(root.Long, "\n\n")
	fmt.Fprintf(w, "%s\n\n", view.Wrap(strings.ReplaceAll(intro, "\n", " "), ""))
	for name := range strings.FieldsSeq("demo observe init join status top explain plan report mode host swap rollout snapshot") {
		c, _, _ := root.Find([]string{name})
		fmt.Fprintf(w, "  %s %-9s %s\n", program, name, c.Short)
	}
	fmt.Fprintf(w, "\nPause new moves and rollouts:            %s pause\n", program)
	fmt.Fprintf(w, "Undo the open operation:                 %s operations undo\n", program)
	fmt.Fprintf(w, "All commands, services and global flags: %s help all\nOptions and examples of one command:     %[1]s help COMMAND\n", program)
}
