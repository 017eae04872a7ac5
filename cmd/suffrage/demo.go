package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"suffrage/fitness"
	"suffrage/internal/base/config"
	"suffrage/internal/demo"
	"suffrage/internal/show/view"
	"suffrage/membership"
)

func newDemoCmd() *cobra.Command {
	o := demo.Options{}
	var slow, slowDisk []string
	var until, mode string
	c := &cobra.Command{
		Use:   "demo",
		Short: "Try Suffrage with a fleet of five hosts on this machine",
		Long: `Starts five agents, three etcd members and two controllers on loopback addresses.
It needs no root and no installation. When all hosts are fit, the demo slows h3
down by 150 ms, and Suffrage moves its vote to another host. Ctrl-C stops
everything. The limits for disks and memory are wider than usual, because all
hosts share those of this machine. The demo takes about half a core. On a busy
machine it runs more slowly and triples its limits and that delay, unless you
give --period, --for, --slow or --slow-disk.

To slow other hosts down, use --slow (network) or --slow-disk (needs Linux 5.5).

--until ends the demo and prints the result when
  decision  a plan, or a refusal, has held for a window
  steady    "nothing needs doing" has held for a window, although --slow applies
  swap      an operation has ended
  led       the leader has left the slow host; shows write times before and after
  stopped   you press Ctrl-C

Without --until the demo runs until Ctrl-C in a terminal. In a script it ends
after the first change.

Exit codes: 0 --until was reached, or you stopped a demo without --until; 1
--until was not reached, or a process failed; 2 wrong flags.`,
		Example: `  suffrage demo
  suffrage demo --slow h2=300ms
  suffrage demo --hosts 6 --slow h1=70ms --slow h2=80ms --slow h3=90ms
  suffrage demo --hosts 3 --slow h3=150ms          # no spare: the leader moves
  suffrage demo --slow-disk h2=600ms --until decision -o json
  suffrage demo --dir /tmp/fleet --slow h3=0s      # a fleet to try things on
  suffrage demo --voters 1 --stall-time 20s        # one that is to grow: suffrage target 3`,
		Args: cobra.NoArgs,
	}
	f := c.Flags()
	f.StringArrayVar(&slow, "slow", nil, "HOST=DURATION to add to each round trip of a host, such as h3=150ms (repeatable)")
	f.StringArrayVar(&slowDisk, "slow-disk", nil, "HOST=DURATION to add to each fsync on a host (repeatable)")
	f.DurationVar(&o.Period, "period", demo.DefaultPeriod, "time between two samples; a window is 100 samples")
	f.StringVar(&until, "until", "", "when to end: decision, steady, swap, led or stopped")
	f.IntVar(&o.Hosts, "hosts", 5, "number of hosts, 3 to 6")
	f.IntVar(&o.Voters, "voters", 3, "number of voters at the start")
	f.DurationVar(&o.StallTime, "stall-time", demo.DefaultStallTime, "controller.stall_time; the cooldown between two operations is this plus a window")
	f.StringVar(&mode, "mode", "", "active or dry-run (default active; with --until decision or steady dry-run)")
	f.DurationVar(&o.For, "for", 0, "give up after this long (default with --until: 2m and 12 windows)")
	f.StringVar(&o.Dir, "dir", "", "new or empty directory for the fleet, kept at the end (default: a temporary one)")
	f.BoolVar(&o.Keep, "keep", false, "keep the temporary directory")
	c.RunE = func(c *cobra.Command, _ []string) error {
		var err error
		if o.Slow, err = hostDurations("slow", slow); err != nil {
			return config.Invalid(err)
		}
		if o.SlowDisk, err = hostDurations("slow-disk", slowDisk); err != nil {
			return config.Invalid(err)
		}
		stays := until == "stopped"
		if !stays {
			o.Until = demo.Until(until)
		}
		if err := demoMode(&o, mode); err != nil {
			return config.Invalid(err)
		}
		if !f.Changed("period") && !f.Changed("for") && len(slow)+len(slowDisk) == 0 {
			o.FitToMachine()
		}
		demoDefaults(&o, stays || term.IsTerminal(int(os.Stdin.Fd())))
		if err := o.Validate(); err != nil {
			return config.Invalid(err)
		}
		return runDemo(c, o)
	}
	c.AddCommand(newSlowExecCmd())
	return c
}

// newSlowExecCmd is what the demo starts the processes of a host with a slow
// disk through. It is of no use to people.
func newSlowExecCmd() *cobra.Command {
	return &cobra.Command{
		Use:                "slow-exec",
		Hidden:             true,
		DisableFlagParsing: true,
		RunE:               func(_ *cobra.Command, args []string) error { return demo.SlowExec(args) },
	}
}

// demoMode reads --mode. A decision that is acted on does not hold for a window,
// so waiting for one means dry-run where nobody says otherwise.
func demoMode(o *demo.Options, mode string) error {
	switch mode {
	case membership.Active:
		o.Active = true
	case membership.DryRun:
	case "":
		o.Active = o.Until == demo.UntilStopped || o.Until == demo.UntilSwap || o.Until == demo.UntilLed
	default:
		return fmt.Errorf("--mode %q: allowed are %s and %s", mode, membership.Active, membership.DryRun)
	}
	return nil
}

// demoDefaults fills in what nobody said. stays: somebody is there to stop it.
func demoDefaults(o *demo.Options, stays bool) {
	if len(o.Slow)+len(o.SlowDisk) == 0 && o.Until != demo.UntilSteady {
		o.Slow = map[string]time.Duration{"h3": o.Timing(150 * time.Millisecond)}
	}
	if o.Until == demo.UntilStopped && !stays {
		o.Until = demo.UntilDecision
		if o.Active {
			o.Until = demo.UntilSwap
		}
		if o.Active && o.Hosts <= o.Voters {
			o.Until = demo.UntilLed
		}
	}
	if o.Until != demo.UntilStopped && o.For == 0 {
		o.For = 2*time.Minute + 12*fitness.WindowSize*o.Period
	}
}

func hostDurations(flag string, args []string) (map[string]time.Duration, error) {
	out := map[string]time.Duration{}
	for _, a := range args {
		host, text, ok := strings.Cut(a, "=")
		d, err := time.ParseDuration(text)
		if !ok || err != nil {
			return nil, fmt.Errorf("--%s %q: want HOST=DURATION, such as h3=150ms", flag, a)
		}
		out[host] = d
	}
	return out, nil
}

func runDemo(c *cobra.Command, o demo.Options) error {
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("demo: %w", err)
	}
	runtime.GOMAXPROCS(1) // as for the hosts' processes: the relay's threads would mostly wake one another
	o.Program = program
	o.SlowExec = []string{program, "demo", "slow-exec"}
	demo.UseRealFleet(&o)
	o.Hints = func(f *demo.Fleet) string { return demoHints(program, f) }
	o.Progress, _ = terminalOf(c.ErrOrStderr())
	o.Width = func() int {
		w, _, err := term.GetSize(int(os.Stderr.Fd()))
		if err != nil {
			return 0
		}
		return w
	}
	ctx, cancel := context.WithCancel(c.Context())
	defer cancel()
	// A reader that goes away (demo 2>&1 | head) ends it as Ctrl-C does; the
	// default ends it at once and leaves the temporary directory behind. The signal
	// itself says nothing: broken connections of the relay raise it too.
	broken := make(chan os.Signal, 1)
	signal.Notify(broken, syscall.SIGPIPE)
	defer signal.Stop(broken)
	o.Progress = &pipeWriter{w: o.Progress, gone: cancel}
	r, err := demo.Run(ctx, o)
	if err != nil {
		if errors.Is(err, context.Canceled) {
			return errors.New("demo: stopped before it could end by itself")
		}
		return err
	}
	switch {
	case o.Until == demo.UntilStopped:
		return nil
	case o.Until == demo.UntilSwap:
		return printSwap(c, r)
	case o.Until == demo.UntilLed:
		return printLed(c, r)
	}
	return printResult(c, r.Decision, func(w io.Writer) { view.PrintDecision(w, r.Decision, r.Decision.At) })
}

// DemoSwap is what `suffrage demo --until swap -o json` prints: the operation's
// record, and what a client saw that wrote all the time.
type DemoSwap struct {
	membership.Operation
	Writes       int   `json:"writes"`
	FailedWrites int   `json:"failed_writes"`
	SlowestWrite int64 `json:"slowest_write_ms"`
}

func printSwap(c *cobra.Command, r demo.Result) error {
	if wantsJSON(c) {
		if err := view.WriteJSON(c.OutOrStdout(), DemoSwap{*r.Operation, r.Writes.Writes, r.Writes.Failed, r.Writes.Slowest.Milliseconds()}); err != nil {
			return err
		}
	}
	if r.Operation.Outcome != membership.Completed {
		return &exitError{code: exitFailed}
	}
	return nil
}

// pipeWriter writes for as long as somebody reads.
type pipeWriter struct {
	w    io.Writer
	gone func()
}

func (l *pipeWriter) Write(p []byte) (int, error) {
	n, err := l.w.Write(p)
	if err != nil {
		l.gone()
	}
	return n, err
}

func demoHints(program string, f *demo.Fleet) string {
	cfg := "--config " + f.Hosts[0].Path(demo.ConfigFile)
	return fmt.Sprintf(`         Ctrl-C stops everything. To look at the fleet from another terminal:
           %s status \
             %s`, program, cfg)
}

// DemoLed is a leader move, and what a client saw that wrote all the time.
type DemoLed struct {
	From         string  `json:"from"`
	To           string  `json:"to"`
	Before       float64 `json:"median_write_ms_before"`
	After        float64 `json:"median_write_ms_after"`
	Writes       int     `json:"writes"`
	FailedWrites int     `json:"failed_writes"`
}

func printLed(c *cobra.Command, r demo.Result) error {
	ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
	out := DemoLed{r.Led.From, r.Led.To, ms(r.Before), ms(r.After), r.Writes.Writes, r.Writes.Failed}
	return printResultf(c, out, "the median write took %.0f ms with %s as the leader, and takes %.0f ms with %s\n%d of %d writes failed\n",
		out.Before, out.From, out.After, out.To, out.FailedWrites, out.Writes)
}
