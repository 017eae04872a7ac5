package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"suffrage/fitness"
	"suffrage/internal/config"
	"suffrage/internal/distro"
	"suffrage/internal/observe"
	"suffrage/internal/text"
	"suffrage/internal/view"
	"suffrage/membership/etcd"
)

type observeFlags struct {
	o          observe.Options
	k3s        bool
	k3sDataDir string
	timeout    time.Duration
}

func newObserveCmd() *cobra.Command {
	f := observeFlags{}
	c := &cobra.Command{
		Use:   "observe",
		Short: "Examine any etcd cluster, without installing anything",
		Long: `Measures an etcd cluster (3.4 to 3.7) for a minute and shows the state of each
member, its round trip from here and its disk latency. Then it says whether a vote
could be moved safely now. Ctrl-C ends the measurement early and shows what it has.
It needs no agent and no settings file. docs/observe.md explains each column.

It only reads. A login with --user adds an entry to etcd's log, but changes no
key.

Exit codes: 0 a report was printed; 1 no endpoint returned a member list, with the
reason for each; 2 wrong flags.`,
		Example: `  sudo suffrage observe --k3s
  suffrage observe --endpoints https://10.0.0.1:2379 --cacert ca.crt \
      --cert client.crt --key client.key
  suffrage observe --endpoints http://127.0.0.1:2379 --for 10s -o json`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c) },
	}
	p := c.Flags()
	p.StringSliceVar(&f.o.Etcd.Endpoints, "endpoints", nil, "client URL of one or more voters, or of a load balancer, such as https://10.0.0.1:2379")
	p.StringVar(&f.o.Etcd.CA, "cacert", "", "file with the CA of etcd's server certificates (default: the system's)")
	p.StringVar(&f.o.Etcd.Cert, "cert", "", "file with the client certificate")
	p.StringVar(&f.o.Etcd.Key, "key", "", "file with the key of the client certificate")
	p.StringVar(&f.o.User, "user", "", "log in to etcd as NAME or NAME:PASSWORD; without a password, you are asked for it")
	p.BoolVar(&f.k3s, "k3s", false, "use the embedded etcd of the K3s server on this host")
	p.StringVar(&f.k3sDataDir, "k3s-data-dir", distro.K3s.Paths.DataDir, "K3s's --data-dir")
	p.DurationVar(&f.o.For, "for", time.Minute, "how long to measure, 1s to 1h")
	p.StringSliceVar(&f.o.Metrics, "metrics", nil, "URLs of metrics pages (default: each member's client URL, its port 2381, and 127.0.0.1:2381)")
	p.DurationVar(&f.o.ElectionTimeout, "election-timeout", 0, "etcd's election timeout, if no member reports it (default: 5s with K3s, else 1s)")
	p.DurationVar(&f.timeout, "timeout", 2*time.Second, "timeout for one request to a member, 100ms to 1m")
	return c
}

// options checks the flags and finds K3s.
func (f *observeFlags) options() (observe.Options, error) {
	o := f.o
	o.K3s = f.k3s
	e := etcd.DefaultConfig()
	if f.k3s {
		k, err := observe.K3s(f.k3sDataDir)
		if err != nil {
			return o, errors.New(text.Wrap(view.Width-len("suffrage: "), err.Error(), ""))
		}
		e = k
		if o.Etcd.CA+o.Etcd.Cert+o.Etcd.Key != "" {
			return o, config.Invalid(errors.New("--k3s finds its own certificates; leave out --cacert, --cert and --key"))
		}
	} else {
		e.CA, e.Cert, e.Key = o.Etcd.CA, o.Etcd.Cert, o.Etcd.Key
	}
	if given := endpointsOf(o.Etcd.Endpoints, e.CA+e.Cert != ""); len(given) > 0 {
		e.Endpoints = given
	}
	e.Timeout = fitness.Duration(f.timeout)
	o.Etcd = e
	if len(e.Endpoints) == 0 {
		return o, config.Invalid(errors.New("add the address of etcd: --endpoints https://ADDRESS:2379 (with --cacert, --cert, --key), or --k3s on a K3s server"))
	}
	if err := e.Validate(); err != nil {
		return o, config.Invalid(err)
	}
	if o.For < time.Second || o.For > time.Hour {
		return o, config.Invalid(fmt.Errorf("--for %v: allowed: 1s to 1h", o.For))
	}
	if o.ElectionTimeout < 0 || o.ElectionTimeout > time.Minute {
		return o, config.Invalid(fmt.Errorf("--election-timeout %v: allowed: up to 1m", o.ElectionTimeout))
	}
	return o, nil
}

// endpointsOf reads --endpoints. Where there are certificates, https:// may be left out.
func endpointsOf(flag []string, secure bool) []string {
	var all []string
	for _, u := range flag {
		if u = strings.TrimSpace(u); secure && u != "" && !strings.Contains(u, "://") {
			u = "https://" + u
		}
		if u != "" { // "a,b," and "a, b"
			all = append(all, u)
		}
	}
	return etcd.Endpoints(all)
}

func (f *observeFlags) run(c *cobra.Command) error {
	o, err := f.options()
	if err != nil {
		return err
	}
	if o.User, o.Password, err = readLogin(c, o.User); err != nil {
		return err
	}
	w, terminal := terminalOf(c.ErrOrStderr())
	progress := &progress{w: w, terminal: terminal, last: -time.Hour}
	o.Progress = progress.say
	r, err := observe.Run(c.Context(), o)
	progress.end()
	if err != nil && !errors.Is(err, observe.ErrUnreachable) {
		return err
	}
	if wantsJSON(c) {
		if err := view.WriteJSON(c.OutOrStdout(), r); err != nil {
			return err
		}
	}
	if err != nil {
		return errors.New(view.UnreachableEndpoints(r))
	}
	if !wantsJSON(c) {
		view.PrintObservation(c.OutOrStdout(), r)
	}
	return nil
}

// progress is one line on stderr that is written over on a terminal, and said
// every 15 seconds elsewhere.
type progress struct {
	w        io.Writer
	terminal bool
	last     time.Duration
	said     bool
}

func (p *progress) say(elapsed time.Duration, members, responding int) {
	if !p.terminal && elapsed-p.last < 15*time.Second {
		return
	}
	p.last, p.said = elapsed, true
	text := fmt.Sprintf("observing: %3.0f s; %d of %d members respond", elapsed.Seconds(), responding, members)
	if p.terminal {
		fmt.Fprintf(p.w, "\r%s", text)
		return
	}
	fmt.Fprintln(p.w, text)
}

func (p *progress) end() {
	if p.terminal && p.said {
		fmt.Fprintf(p.w, "\r%60s\r", "")
	}
}

// readLogin takes --user apart, and asks for the password where it is not there.
func readLogin(c *cobra.Command, flag string) (user, password string, err error) {
	user, password, given := strings.Cut(flag, ":")
	if given || user == "" {
		return user, password, nil
	}
	if atTerminal(c) {
		fd := int(c.InOrStdin().(*os.File).Fd())
		state, err := term.GetState(fd)
		if err != nil {
			return "", "", err
		}
		defer term.Restore(fd, state)
		fmt.Fprintf(c.ErrOrStderr(), "Password of %s in etcd: ", user)
		defer fmt.Fprintln(c.ErrOrStderr())
		password = readUntilCancelled(c, func() string {
			b, _ := term.ReadPassword(fd)
			return string(b)
		})
	} else {
		password = readLine(c)
	}
	if err := c.Context().Err(); err != nil {
		return "", "", err
	}
	if password == "" {
		return "", "", config.Invalid(errors.New("--user: the password is missing: type it, send it to stdin, or use --user NAME:PASSWORD"))
	}
	return user, password, nil
}
