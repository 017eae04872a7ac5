package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/admission"
	"suffrage/internal/config"
	"suffrage/internal/identity"
	"suffrage/internal/standby"
	"suffrage/internal/version"
	"suffrage/internal/view"
)

func newJoinCmd() *cobra.Command {
	c := &cobra.Command{
		Use:   "join [ADDRESS [CODE]]",
		Short: "Bring this host into a fleet",
		Long: `Sets up this host in one step. 'suffrage init' and 'suffrage host invite' print the
whole line. A code works for one host and 15 minutes. If the command is interrupted,
type the same line again within a day.

This host sends the code only to the fleet that made it. It gets its certificate and
the signed list of hosts, installs the services and starts them. It gets a vote only if
the fleet still waits for its first voters ('suffrage init --voters 3').

Without a CODE you compare two keys. First this command shows the fleet's key. On the
fleet's first host, 'sudo suffrage host pending' must show the same. Then it shows this
host's key, and waits until you confirm that with 'sudo suffrage host admit' there.

If K3s runs the fleet's etcd, K3s must already run here, as a server or an agent of the
same cluster. It does not restart, and your K3s files stay as they are.

Without an ADDRESS it changes nothing. It lists the fleets that announce themselves on
the local network (authority.announce in the settings), with the command to type next.

Exit codes: 0 done; 1 the fleet did not let this host in, no fleet announces itself, or
something failed, with what to do; 2 wrong arguments or settings, or not root.`,
		Example: "  sudo suffrage join 100.64.0.1 CODE\n  sudo suffrage join 100.64.0.1\n  suffrage join",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 2 {
				return config.Invalid(fmt.Errorf("join takes the line that 'sudo suffrage host invite' prints: ADDRESS and CODE; got %d arguments", len(args)))
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return listNearby(c)
			}
			if dry, _ := c.Flags().GetBool("dry-run"); dry {
				return wouldJoin(c, args[0])
			}
			if len(args) == 1 {
				return askFleet(c, args[0])
			}
			return joinFleet(c, args[0], args[1])
		},
	}
	enterFlags(c)
	c.Flags().Bool("dry-run", false, "say what it would do, and do nothing")
	c.Flags().String("fingerprint", "", "the fleet's key, for a script that joins without a code; else you are asked")
	return c
}

// Joined is what `suffrage join -o json` prints.
type Joined struct {
	Host    string `json:"host"`
	Address string `json:"address"`
	Hosts   int    `json:"hosts"`
	// Votes: it is one of the first voters. Missing is how many of these have not joined yet.
	Votes   bool `json:"votes"`
	Missing int  `json:"missing,omitempty"`
}

// wouldJoin says what join would do. It asks the fleet nothing.
func wouldJoin(c *cobra.Command, address string) error {
	at, err := authorityAt(address)
	if err != nil {
		return config.Invalid(err)
	}
	e, err := newEntering(c)
	if err != nil {
		return err
	}
	if err := e.free(func(identity.Fingerprint) bool { return true }); err != nil {
		return err
	}
	lines := []string{
		"make this host's key, " + e.s.KeyFile(),
		"ask the fleet at " + at.Addr().String() + " for the list of hosts, and for this host's certificate",
		"write " + e.path,
	}
	if e.k3s != nil {
		if err := e.withK3s(); err != nil {
			return err
		}
		lines = append(append(lines, e.wouldPrepare()...), "start the agent and, on a K3s server, the controller, in dry-run")
	} else {
		lines = append(lines, "install the services", "start the agent and the controller, in dry-run")
	}
	w := c.OutOrStdout()
	fmt.Fprintln(w, "would:")
	for _, line := range lines {
		fmt.Fprintln(w, line)
	}
	return nil
}

func joinFleet(c *cobra.Command, address, text string) error {
	code, err := admission.ParseCode(text)
	if err != nil {
		return config.Invalid(err)
	}
	at, err := authorityAt(address)
	if err != nil {
		return config.Invalid(err)
	}
	e, err := newEntering(c)
	if err != nil {
		return err
	}
	if err := e.free(code.Fits); err != nil {
		return err
	}
	n, err := e.newcomer(at)
	if err != nil {
		return err
	}
	e.say("This host is %s at %s.", n.Host.Name, n.Host.Address)
	stop := noteSlow(c, "Waiting for the fleet's authority at "+at.String())
	answer, err := n.Join(c.Context(), code)
	stop()
	if err != nil {
		return e.refused(err, at)
	}
	return e.joined(answer)
}

// confirmEvery is how often a host without a code asks whether its owner has confirmed it.
const confirmEvery = 3 * time.Second

// askFleet enters without a code: the owner compares a key on each side.
func askFleet(c *cobra.Command, address string) error {
	at, err := authorityAt(address)
	if err != nil {
		return config.Invalid(err)
	}
	e, err := newEntering(c)
	if err != nil {
		return err
	}
	if err := e.free(func(identity.Fingerprint) bool { return true }); err != nil { // before it gets a key
		return err
	}
	n, err := e.newcomer(at)
	if err != nil {
		return err
	}
	fleet, err := n.Fleet(c.Context())
	if err != nil {
		return e.refused(err, at)
	}
	if err := e.free(func(f identity.Fingerprint) bool { return f == fleet }); err != nil {
		return err
	}
	e.say("This host is %s at %s.\nThe fleet at %s has the key %s", n.Host.Name, n.Host.Address, at.Addr(), fleet)
	if given, _ := c.Flags().GetString("fingerprint"); given != "" {
		if given != fleet.String() {
			return fmt.Errorf("nothing was sent: --fingerprint is %s, and the fleet at %s has another key", given, at.Addr())
		}
	} else if !atTerminal(c) {
		return config.Invalid(fmt.Errorf("nothing was sent: nobody is at a terminal to compare the fleet's key: add --fingerprint %s if 'sudo suffrage host pending' shows the same on the fleet's first host", fleet))
	} else if err := confirmed(c, "Does 'sudo suffrage host pending' show the same key on the fleet's first host?"); err != nil {
		return err
	}
	e.say("This host has the key %s\nWaiting until you confirm it on the fleet's first host: sudo suffrage host admit %s", n.Key.Fingerprint(), n.Host.Name)
	for {
		answer, err := n.Ask(c.Context(), fleet)
		if r, ok := errors.AsType[*admission.Refused](err); !ok || r.Reason != admission.Waits {
			if err != nil {
				return e.refused(err, at)
			}
			return e.joined(answer)
		}
		select {
		case <-c.Context().Done():
			return errors.New("stopped while waiting; nothing was changed in the fleet")
		case <-time.After(confirmEvery):
		}
	}
}

// authorityAt reads ADDRESS, which may have a port.
func authorityAt(s string) (netip.AddrPort, error) {
	if a, err := netip.ParseAddrPort(s); err == nil {
		return a, nil
	}
	a, err := netip.ParseAddr(s)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("%.60q is no IP address: copy the line from 'sudo suffrage host invite' again", s)
	}
	return netip.AddrPortFrom(a, admission.DefaultPort), nil
}

// free refuses a host that has something of another fleet or cluster. One of this fleet goes on.
func (e *entering) free(fits func(identity.Fingerprint) bool) error {
	from := e.s.HostList()
	if _, err := os.Stat(from.List); err == nil {
		ca, err := identity.LoadCertificate(from.Authority)
		if err != nil {
			return err
		}
		if f, err := identity.FingerprintOf(ca.PublicKey); err != nil || !fits(f) {
			return fmt.Errorf("%s is already in another fleet. To take it out, run here: sudo suffrage leave", e.s.Host)
		}
		return nil
	}
	if _, err := os.Stat(from.Roster); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s has the roster of a fleet already, %s: if it left that fleet, move the file away, then run the same command again", e.s.Host, from.Roster)
	}
	if e.s.Distro().Embedded { // interrupted before it had the list
		return nil
	}
	standing, err := e.s.Standing()
	if err != nil {
		return err
	}
	if !standing.Clean() {
		return fmt.Errorf("%s has files of another cluster in %s: if nobody needs them, run 'sudo suffrage standby remove' or move them aside, then run the same command again", e.s.Host, e.s.Data)
	}
	return nil
}

// newcomer is this host with its key, at the address from which it reaches the authority.
func (e *entering) newcomer(at netip.AddrPort) (admission.Newcomer, error) {
	n := admission.Newcomer{Authority: at, Software: version.This().String(), Etcd: etcdVersion}
	given, _ := e.c.Flags().GetString("address")
	address, err := identity.ParseAddress(given)
	if given == "" {
		address, err = standby.Source(at.Addr())
	}
	if err != nil {
		return n, fmt.Errorf("this host's own address is not known: choose it with --address: %w", err)
	}
	if err := rejectVirtualIP(e.s, address); err != nil {
		return n, err
	}
	if e.k3s != nil {
		if n.K3s, err = e.k3s.cluster(); err != nil {
			return n, err
		}
		if e.k3s.server {
			at, err := e.k3s.at(given)
			if err != nil {
				return n, err
			}
			address = at.address
		}
	}
	if n.Key, err = e.key(); err != nil {
		return n, err
	}
	n.Host, err = e.entry(n.Key, address)
	return n, err
}

// refused adds what to do next to the reason why a host is not let in.
func (e *entering) refused(err error, at netip.AddrPort) error {
	const again = "on the fleet's first host run 'sudo suffrage host invite', then type here the line that it prints"
	if r, ok := errors.AsType[*admission.Refused](err); ok {
		switch r.Reason {
		case admission.WrongCode, admission.LateCode, admission.UsedCode:
			return fmt.Errorf("%s is not let in: %s: %s", e.s.Host, r.Text, again)
		}
		return fmt.Errorf("%s is not let in: %s", e.s.Host, r.Text)
	}
	if _, ok := errors.AsType[*admission.OtherKeyError](err); ok {
		return fmt.Errorf("%s: %w: compare the address with the line that 'sudo suffrage host invite' printed", at, err)
	}
	if errors.Is(err, admission.ErrNoAnswer) {
		return fmt.Errorf("%s: %w: is the address right, does suffrage-authority run there, and is port %d open between the hosts?", at, err, at.Port())
	}
	return fmt.Errorf("%s: the fleet's authority did not answer: %w: run the same command again", at, err)
}

// joined keeps what the fleet gave, and starts the services.
func (e *entering) joined(a *admission.Answer) error {
	list, err := identity.ParseListBy([]byte(a.List), []byte(a.Authority))
	if err != nil {
		return err
	}
	if a.Kubeconfig != "" {
		if err := errors.Join(e.withK3s(), e.keepAccess([]byte(a.Kubeconfig))); err != nil {
			return err
		}
	}
	if err := e.keep(list, []byte(a.Authority), []byte(a.Certificate)); err != nil {
		return err
	}
	if err := e.start(); err != nil {
		return err
	}
	hosts, all := list.Founders()
	self, _ := list.Roster().ByName(e.s.Host)
	j := Joined{Host: e.s.Host, Address: self.Address.String(), Hosts: len(list.Hosts), Votes: slices.Contains(list.First, e.s.Host), Missing: max(0, list.Voters-len(hosts))}
	if j.Votes && all {
		err = e.votes()
	} else {
		err = waitReady(e.c.Context(), progressOf(e.c), time.Minute, e.known)
	}
	if err != nil {
		return err
	}
	e.todo()
	if wantsJSON(e.c) {
		return view.WriteJSON(e.c.OutOrStdout(), j)
	}
	w := e.c.OutOrStdout()
	fmt.Fprintf(w, "%s is in the fleet, which has %d hosts now.\n", j.Host, j.Hosts)
	switch {
	case e.s.Distro().Embedded && e.k3s.server:
		fmt.Fprintf(w, "K3s keeps running, and its votes stay as they are.\n%s\n", movesNothing)
	case j.Votes && all:
		fmt.Fprintf(w, "%s vote.\n%s\nTo see the fleet: sudo suffrage status\n", strings.Join(list.First, ", "), movesNothing)
	case j.Votes:
		fmt.Fprintf(w, "Etcd starts when %s joined.\n", moreHosts(j.Missing))
	default:
		fmt.Fprintf(w, "It has no vote. To allow it one: sudo suffrage host eligible %s\n", j.Host)
	}
	return nil
}

// known says whether this host's agent runs.
func (e *entering) known(ctx context.Context) string {
	h, err := standbyOf(e.c)
	if err == nil && h.Report != nil {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		_, err = h.Report(ctx)
	}
	if err != nil {
		return "this host's agent does not answer yet (journalctl -u suffrage-agent says more)"
	}
	return ""
}
