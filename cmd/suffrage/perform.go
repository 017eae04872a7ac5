package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"suffrage/internal/base/config"
	"suffrage/internal/base/procedure"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/hostcheck"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/rules/nextstep"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// useFleetAs opens the fleet for a command with --by and --reason, and checks its hosts.
func useFleetAs(c *cobra.Command, hosts []string, use func(*fleet.Client, action.Actor) error) error {
	actor, err := actorOf(c)
	if err != nil {
		return err
	}
	return useFleet(c, func(f *fleet.Client) error {
		if err := f.CheckHosts(hosts); err != nil {
			return err
		}
		return use(f, actor)
	})
}

// perform previews an action, asks for its confirmation and applies it.
func perform[R any](c *cobra.Command, f *fleet.Client, a action.Action[R]) (result R, err error) {
	p, commit, err := a.Prepare(c.Context(), f, f.Inspect)
	fmt.Fprint(c.ErrOrStderr(), p.Report)
	prompted := false
	switch {
	case err != nil:
	case p.Phrase != "":
		given, _ := c.Flags().GetString("confirm")
		prompted, err = given == "", confirmText(c, p.Phrase)
	case p.Question != "":
		given, _ := c.Flags().GetBool("yes")
		prompted, err = !given, confirm(c, p.Question)
	}
	if err != nil {
		return result, err
	}
	if !prompted { // the plan is fresh, and a second one takes seconds on slow links
		return commit()
	}
	result, err = action.ApplyConfirmed(c.Context(), f, a, f.Inspect, p.Digest)
	if errors.Is(err, action.ErrPlanChanged) {
		err = fmt.Errorf("%w; to see the new plan, run the same command again", err)
	}
	return result, err
}

// newRequest adds the actor to a request, and validates it before anything is opened.
func newRequest(c *cobra.Command, q membership.Request) (membership.Request, error) {
	actor, err := actorOf(c)
	if err != nil {
		return q, err
	}
	q.By, q.At, q.Reason = actor.By, time.Now().UTC(), actor.Reason
	q.Permitted = wantsAnyMode(c)
	if err := q.Validate(); err != nil {
		return q, config.Invalid(fmt.Errorf("suffrage %s: %w", c.Name(), err))
	}
	return q, nil
}

// requestFlags adds the flags of a command that requests a change from the controller.
func requestFlags(c *cobra.Command) {
	actorFlags(c)
	c.Flags().Bool(nextstep.AnyMode, false, "make this change also in dry-run or lead; the mode stays")
}

func wantsAnyMode(c *cobra.Command) bool {
	wanted, _ := c.Flags().GetBool(nextstep.AnyMode) // requestFlags has added it
	return wanted
}

// runRequest performs a request and follows its operation to the end.
func runRequest(c *cobra.Command, hosts []string, q membership.Request) error {
	return useFleetAs(c, hosts, func(f *fleet.Client, _ action.Actor) error {
		return performOperation(c, f, &action.Operation{Request: q})
	})
}

// operationAction is an action that has the controller start one operation.
type operationAction interface {
	action.Action[string]
	Wait(context.Context, *fleet.Client) (membership.Operation, error)
	NextSteps(membership.Operation) string
}

// performOperation performs the action, and prints its operation once that has ended.
func performOperation(c *cobra.Command, f *fleet.Client, a operationAction) error {
	if _, err := perform(c, f, a); errors.Is(err, action.ErrNothingToDo) {
		return nil
	} else if err != nil {
		return err
	}
	op, err := a.Wait(c.Context(), f)
	if err != nil {
		return err
	}
	r := view.NewOperationRecord(op, time.Now())
	if err := printResult(c, r, r.Print); err != nil {
		return err
	}
	if op.Outcome != membership.Completed {
		return fmt.Errorf("operation %s ended %s", op.ID, op.Outcome)
	}
	fmt.Fprint(c.ErrOrStderr(), a.NextSteps(op))
	return nil
}

// printRefusal explains a RefusedError. A whole decision is the command's answer, and goes to stdout.
func printRefusal(c *cobra.Command, d membership.Decision) error {
	if d.Kind == "" {
		view.PrintRefusals(c.ErrOrStderr(), d.Refusals, d.At)
		return nil
	}
	return printResult(c, d, func(w io.Writer) {
		if d.Plan != nil {
			view.PrintSteps(w, d.Plan)
		} else {
			view.PrintRefusals(w, d.Refusals, d.At)
		}
	})
}

// runFunc is the body of a command.
type runFunc = func(c *cobra.Command, args []string) error

// withFleet opens the fleet for the body of a command.
func withFleet(run func(c *cobra.Command, f *fleet.Client, args []string) error) runFunc {
	return func(c *cobra.Command, args []string) error {
		return useFleet(c, func(f *fleet.Client) error { return run(c, f, args) })
	}
}

// withActor is withFleet for a command with --by and --reason.
func withActor(run func(c *cobra.Command, f *fleet.Client, actor action.Actor, args []string) error) runFunc {
	return func(c *cobra.Command, args []string) error {
		return useFleetAs(c, nil, func(f *fleet.Client, actor action.Actor) error { return run(c, f, actor, args) })
	}
}

// delegates is the annotation of commands that also work on a host without etcd's certificates.
const delegates = "delegates"

// onAnyHost sets that annotation.
func onAnyHost(c *cobra.Command) *cobra.Command {
	c.Annotations = map[string]string{delegates: "true"}
	return c
}

// useFleet opens the fleet for the time of a call. It is a variable, so that a test can give all commands a model fleet.
var useFleet = func(c *cobra.Command, use func(*fleet.Client) error) error {
	if err := hostcheck.CheckOwnCluster(configPath(c)); err != nil {
		return err
	}
	open := fleet.Open
	if c.Annotations[delegates] != "" {
		open = fleet.OpenOrDelegate
	}
	f, err := open(configPath(c), progressOf(c))
	if err != nil {
		return err
	}
	defer f.Close()
	return use(f)
}

// useState opens the fleet and reads its state.
func useState(c *cobra.Command, use func(*fleet.Client, fleet.State) error) error {
	return useFleet(c, func(f *fleet.Client) error {
		l, err := f.Inspect(c.Context())
		if err != nil {
			return err
		}
		return use(f, l)
	})
}

func actorFlags(c *cobra.Command) {
	c.Flags().String("reason", "", "reason, stored with the change")
	c.Flags().String("by", "", "name stored with the change (default: your user and this host)")
}

// recordCaller makes the history name the user of this command. The services act for others, so they have none.
func recordCaller(c *cobra.Command) {
	if c.Name() != "agent" && c.Name() != "controller" {
		c.SetContext(etcd.WithCaller(cmp.Or(c.Context(), context.Background()), action.CurrentCaller()))
	}
}

func actorOf(c *cobra.Command) (action.Actor, error) {
	words := map[string]string{}
	for _, flag := range []string{"reason", "by"} {
		text, _ := c.Flags().GetString(flag)
		text, err := action.CleanText(text)
		if err != nil {
			return action.Actor{}, config.Invalid(fmt.Errorf("--%s: %w", flag, err))
		}
		words[flag] = text
	}
	return action.Actor{By: cmp.Or(words["by"], action.CurrentUser()), Reason: words["reason"]}, nil
}

// progressOf prints progress. On a terminal it breaks long lines. A log gets one line for each message.
func progressOf(c *cobra.Command) fleet.Progress {
	return func(line string) {
		w := c.ErrOrStderr()
		if _, terminal := terminalOf(w); terminal {
			w = foldingWriter{w}
		}
		fmt.Fprintln(w, line)
	}
}

// noteSlow prints what a command waits for, unless stop is called soon.
func noteSlow(c *cobra.Command, what string) (stop func() bool) { return progressOf(c).IfSlow(what) }

// confirm asks the person at the terminal. --yes is for scripts, which have no terminal.
// Without either, nothing is done.
func confirm(c *cobra.Command, question string) error {
	if yes, _ := c.Flags().GetBool("yes"); yes {
		return nil
	}
	if !atTerminal(c) {
		return config.Invalid(fmt.Errorf("nothing was changed: %s needs a confirmation, and there is no terminal: add --yes", c.CommandPath()))
	}
	return promptYes(c, question)
}

func promptYes(c *cobra.Command, question string) error {
	fmt.Fprintf(c.ErrOrStderr(), "%s\nType yes to go on: ", question)
	if readLine(c) != "yes" {
		return fmt.Errorf("not confirmed; nothing was changed")
	}
	return nil
}

// confirmText wants one text exactly, which no habit of saying yes gives: from
// --confirm, or typed.
func confirmText(c *cobra.Command, want string) error {
	got, _ := c.Flags().GetString("confirm")
	switch {
	case got == "" && !atTerminal(c):
		return config.Invalid(fmt.Errorf("nothing was changed: %s needs a confirmation, and there is no terminal: add --confirm \"%s\" if that is true", c.CommandPath(), want))
	case got == "":
		return promptPhrase(c, want)
	}
	return checkPhrase(want, got)
}

func promptPhrase(c *cobra.Command, want string) error {
	fmt.Fprintf(c.ErrOrStderr(), "Type exactly this to go on: %s\n> ", want)
	return checkPhrase(want, readLine(c))
}

func checkPhrase(want, got string) error {
	if got != want {
		return fmt.Errorf("not confirmed: the text is exactly %q, not %q; nothing was changed", want, got)
	}
	return nil
}

func atTerminal(c *cobra.Command) bool {
	f, ok := c.InOrStdin().(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// readLine is what the person types. It is empty after Ctrl-C.
func readLine(c *cobra.Command) string {
	return readUntilCancelled(c, func() string {
		s := bufio.NewScanner(io.LimitReader(c.InOrStdin(), 1<<10))
		s.Scan()
		return s.Text()
	})
}

// readUntilCancelled reads what the person types, until Ctrl-C.
func readUntilCancelled(c *cobra.Command, read func() string) string {
	ended, text := c.Context().Done(), make(chan string, 1)
	go func() { text <- read() }()
	select {
	case s := <-text:
		return s
	case <-ended:
		return ""
	}
}

func confirmFlag(c *cobra.Command) {
	c.Flags().String("confirm", "", "confirm with the exact text that the command shows, for scripts")
}

// dryRunFlag adds the flag that performSteps reads.
func dryRunFlag(c *cobra.Command) {
	c.Flags().Bool("dry-run", false, "say what it would do, and do nothing")
}

func wantsDryRun(c *cobra.Command) bool {
	wanted, _ := c.Flags().GetBool("dry-run") // a command without the flag has no dry run
	return wanted
}

// performSteps is perform for a root command. With --dry-run it prints the steps. Otherwise it holds the host's
// lock from the plan to the last step, and passes the result to show. f is nil if the action needs no fleet.
func performSteps[R any](c *cobra.Command, f *fleet.Client, a action.Action[R], show func(R) error) error {
	if wantsDryRun(c) {
		p, err := action.Plan(c.Context(), f, a, f.Inspect)
		fmt.Fprint(c.ErrOrStderr(), p.Report)
		if err != nil {
			return err
		}
		return printDone(c, view.StandbyDone{Host: p.Steps.Host, DryRun: true, Did: p.Steps.Lines}, nil)
	}
	locked, unlock, err := unfinished.JournalAt(configPath(c)).Lock(c.Context())
	if errors.Is(err, procedure.ErrBusy) {
		return err
	}
	if err == nil { // Prepare explains other errors better, such as a missing sudo. No step runs without the lock.
		defer unlock()
		defer c.SetContext(c.Context())
		c.SetContext(locked)
	}
	formerPaths := unfinished.HostPaths(configPath(c)) // leave removes the settings
	result, err := perform(c, f, a)
	if err != nil {
		unfinished.JournalAt(configPath(c)).RemoveObsolete(err)
		return err
	}

	// Show the result even if the disk fails. It may have a code or a next step.
	syncErr := syncHost(c, formerPaths...)
	return errors.Join(show(result), syncErr)
}

// syncHost returns when the changes of a root command are on the disk. It does nothing in a dry run.
func syncHost(c *cobra.Command, morePaths ...string) error {
	if wantsDryRun(c) {
		return nil
	}
	return machine.Sync(append(unfinished.HostPaths(configPath(c)), morePaths...)...)
}
