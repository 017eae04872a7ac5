package main

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"suffrage/internal/admission"
	"suffrage/internal/config"
	"suffrage/internal/identity"
	"suffrage/internal/view"
)

func newInitCmd() *cobra.Command {
	var voters int
	c := &cobra.Command{
		Use:   "init",
		Short: "Make this host the first one of a new fleet",
		Long: `Sets up this host in one step, and prints the line to type on the next one. It makes
the host's key, the fleet's authority, the list of hosts, the certificate and the
settings. Then it installs the services and starts them. The mode is dry-run: Suffrage
measures and reports, and moves no vote.

With --voters 1, the default, etcd starts at once with this host's vote. With
--voters 3 it starts when two more hosts have joined, and all three vote from the
start. There is never a cluster of two, which would stop when either host is lost.

On a K3s server no vote moves, and K3s does not restart. Suffrage gets its permissions
in Kubernetes. Your K3s files stay as they are.

If you set up the fleet by hand, with a roster.yaml, this command adopts it. From then
on a signed list of hosts replaces the roster, and new hosts join with one line. Etcd
does not restart. Copy the folder with the authority's ca.key and ca.crt to this host,
and name it with --authority.

Run it again to continue after an interruption, or to get a new line for the next host.

Exit codes: 0 done; 1 something failed, with what to do; 2 wrong options or
settings, or not root.`,
		Example: "  sudo suffrage init\n  sudo suffrage init --authority ./authority\n  sudo suffrage init --voters 3\n  suffrage init --dry-run",
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return initFleet(c, voters) },
	}
	enterFlags(c)
	c.Flags().IntVar(&voters, "voters", 1, "how many hosts vote from the start: 1, 3, 5 or 7")
	c.Flags().String("authority", "", "folder with ca.key and ca.crt, to adopt a fleet that was set up by hand (default: dir of the settings)")
	c.Flags().Bool("dry-run", false, "say what it would do, and do nothing")
	return c
}

// Begun is what `suffrage init -o json` prints.
type Begun struct {
	Host    string `json:"host"`
	Address string `json:"address"`
	// Voters is how many hosts vote from the start, and Missing how many of them have not joined yet.
	// With K3s, Missing is how many of its other servers have not joined yet.
	Voters  int `json:"voters,omitempty"`
	Missing int `json:"missing,omitempty"`
	// Next are the commands for the next hosts, one each.
	Next []string `json:"next"`
}

func initFleet(c *cobra.Command, voters int) error {
	if voters < 1 || voters > 7 || voters%2 == 0 {
		return config.Invalid(fmt.Errorf("--voters %d: allowed are 1, 3, 5 and 7: an even number of voters tolerates no more failures than one fewer", voters))
	}
	e, err := newEntering(c)
	if err != nil {
		return err
	}
	if e.k3s != nil || e.s.Distro().Embedded {
		if err := e.onK3s(); err != nil {
			return err
		}
	}
	list, err := e.s.HostList().LoadList()
	if errors.Is(err, fs.ErrNotExist) {
		if list, err = e.begin(voters); err != nil || e.dry {
			return err
		}
	}
	if err != nil {
		return err
	}
	if e.dry {
		fmt.Fprintf(c.OutOrStdout(), "%s is in a fleet already: it would only print a line for the next host\n", e.s.Host)
		return nil
	}
	if _, err := os.Stat(filepath.Join(e.s.AuthorityDir(), "ca.crt")); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is in a fleet already, whose authority is on %s: to invite a host, run there: sudo suffrage host invite", e.s.Host, authorityHost(list))
	}
	if e.s.Distro().Embedded {
		if err := e.access(); err != nil {
			return err
		}
	}
	if err := e.start(); err != nil {
		return err
	}
	if err := e.startAuthority(); err != nil {
		return err
	}
	return e.begun(list)
}

// authorityHost is the host that has the fleet's authority.
func authorityHost(l *identity.List) string {
	if h, ok := l.Roster().ByAddress(l.Authority.Addr()); ok {
		return h.Name
	}
	return l.Authority.Addr().String()
}

// begin makes the fleet's files. The signed list comes last: once this host has it, they are complete.
func (e *entering) begin(voters int) (*identity.List, error) {
	if _, err := os.Stat(e.s.HostList().Roster); err == nil {
		return e.adopt()
	}
	if err := e.checkNewFleet(); err != nil {
		return nil, err
	}
	at, err := e.place()
	if err != nil {
		return nil, err
	}
	e.say("This host is %s at %s (%s).", e.s.Host, at.address, at.why)
	if e.dry {
		e.wouldBegin(voters)
		return nil, nil
	}
	key, err := e.key()
	if err != nil {
		return nil, err
	}
	self, err := e.entry(key, at.address)
	if err != nil {
		return nil, err
	}
	authority, err := e.authority()
	if err != nil {
		return nil, err
	}
	first := identity.List{Number: 1, Hosts: []identity.RosterHost{self}, Authority: netip.AddrPortFrom(at.address, admission.DefaultPort)}
	if !e.s.Distro().Embedded { // whose cluster is there
		first.Voters, first.First = voters, []string{self.Name}
	}
	list, err := authority.SignList(first)
	if err != nil {
		return nil, err
	}
	if err := admission.ListIn(e.s.AuthorityDir()).Write(list); err != nil {
		return nil, err
	}
	request, err := identity.Request(key, self.Name, self.Address)
	if err != nil {
		return nil, err
	}
	certificate, err := authority.Sign(request, list.Roster(), 0)
	if err != nil {
		return nil, err
	}
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: authority.Certificate().Raw})
	return list, e.keep(list, ca, certificate)
}

// place is this host's address. A host that has something of another cluster is refused.
func (e *entering) place() (place, error) {
	given, _ := e.c.Flags().GetString("address")
	if e.s.Distro().Embedded {
		return e.k3s.at(given)
	}
	standing, err := e.s.Standing()
	if err != nil {
		return place{}, err
	}
	if !standing.Clean() {
		return place{}, fmt.Errorf("%s has files of another cluster in %s: if nobody needs them, move them aside first", e.s.Host, e.s.Data)
	}
	return detectAddress(e.s, given)
}

// adopt makes the roster that a person wrote the first signed list. Keys, certificates and settings stay.
func (e *entering) adopt() (*identity.List, error) {
	if err := e.checkAdoption(); err != nil {
		return nil, err
	}
	from := e.s.HostList()
	key, err := identity.LoadKey(e.s.KeyFile())
	if err != nil {
		return nil, err
	}
	roster, err := identity.LoadRoster(from.Roster)
	if err != nil {
		return nil, err
	}
	if err := e.s.CheckRosterEntry(key, roster); err != nil {
		return nil, err
	}
	dir, _ := e.c.Flags().GetString("authority")
	if dir == "" {
		dir = e.s.Dir
	}
	authority, err := identity.LoadAuthority(dir)
	if err != nil {
		return nil, fmt.Errorf("%w: %s is in a fleet that was set up by hand: copy the folder with its ca.key and ca.crt to this host, and name it with --authority", err, e.s.Host)
	}
	own, err := identity.LoadCertificate(from.Authority)
	if err != nil {
		return nil, err
	}
	if !own.Equal(authority.Certificate()) {
		return nil, fmt.Errorf("the authority in %s is not the one that this fleet trusts (%s): name the folder of the right one with --authority", dir, from.Authority)
	}
	self, _ := roster.ByName(e.s.Host)
	e.say("This host is %s at %s, in a fleet of %d hosts that was set up by hand.", self.Name, self.Address, roster.Len())
	if e.dry {
		fmt.Fprintf(e.c.OutOrStdout(), "would:\ncopy the authority from %s to %s\nsign the list of the %d hosts in %s, and send it to them\nstart the authority\n", dir, e.s.AuthorityDir(), roster.Len(), from.Roster)
		return nil, nil
	}
	if err := os.MkdirAll(e.s.AuthorityDir(), 0o700); err != nil {
		return nil, err
	}
	for _, name := range []string{"ca.key", "ca.crt"} {
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err == nil {
			err = identity.ReplaceFile(filepath.Join(e.s.AuthorityDir(), name), data, 0o600)
		}
		if err != nil {
			return nil, err
		}
	}
	list, err := authority.SignList(identity.List{Number: 1, Hosts: roster.Hosts(), Authority: netip.AddrPortFrom(self.Address, admission.DefaultPort)})
	if err != nil {
		return nil, err
	}
	if err := admission.ListIn(e.s.AuthorityDir()).Write(list); err != nil {
		return nil, err
	}
	e.say("Copied the authority's key to %s. Keep the one in %s offline, or delete it.", e.s.AuthorityDir(), dir)
	return list, e.keepList(list)
}

// authority is the fleet's. One that an interrupted command left is used.
func (e *entering) authority() (*identity.Authority, error) {
	dir := e.s.AuthorityDir()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(dir, "ca.crt")); err == nil {
		return identity.LoadAuthority(dir)
	}
	return identity.NewAuthority(dir)
}

func (e *entering) wouldBegin(voters int) {
	w := e.c.OutOrStdout()
	fmt.Fprintln(w, "would:")
	lines := []string{
		"make this host's key, " + e.s.KeyFile(),
		"make the fleet's authority, in " + e.s.AuthorityDir(),
		"sign the list of hosts, and this host's certificate",
		"write " + e.path,
	}
	if e.s.Distro().Embedded {
		voters = 1
		lines = append(lines, "give Suffrage its permissions in Kubernetes, in the namespace suffrage, and make a token")
		lines = append(append(lines, e.wouldPrepare()...), "start the agent, the controller and the authority, in dry-run")
	} else {
		lines = append(lines, "install the services", "start the agent, the controller, the member and the authority, in dry-run")
	}
	for _, line := range lines {
		fmt.Fprintln(w, line)
	}
	if voters > 1 {
		fmt.Fprintf(w, "start etcd when %d more hosts have joined\n", voters-1)
	}
}

// begun prints a line for each host that is missing among the first voters, or for the next host.
func (e *entering) begun(list *identity.List) error {
	var open admission.Open
	err := waitReady(e.c.Context(), progressOf(e.c), 30*time.Second, func(ctx context.Context) string {
		if err := admission.Command(ctx, e.s.AuthorityDir(), "pending", admission.Wish{}, &open); err != nil {
			return "the authority does not answer yet (journalctl -u suffrage-authority says more)"
		}
		return ""
	})
	if err != nil {
		return err
	}
	hosts, all := list.Founders()
	b := Begun{Host: e.s.Host, Address: list.Authority.Addr().String(), Voters: list.Voters, Missing: max(0, list.Voters-len(hosts))}
	if all {
		if err := e.votes(); err != nil {
			return err
		}
	}
	if e.k3s != nil {
		b.Missing = e.k3s.missing(list)
	}
	for range max(1, b.Missing) {
		var i admission.Invited
		if err := admission.Command(e.c.Context(), e.s.AuthorityDir(), "invite", admission.Wish{}, &i); err != nil {
			return err
		}
		b.Next = append(b.Next, joinLine(i))
	}
	e.todo()
	if wantsJSON(e.c) {
		return view.WriteJSON(e.c.OutOrStdout(), b)
	}
	w := e.c.OutOrStdout()
	fmt.Fprintf(w, "%s is ready. %s\n", b.Host, movesNothing)
	if e.k3s != nil && b.Missing > 0 {
		fmt.Fprintf(w, "K3s has %s. Type one line on each, within %d minutes:\n\n", moreServers(b.Missing), int(admission.InvitationTime.Minutes()))
	} else if b.Missing > 0 {
		fmt.Fprintf(w, "Etcd starts when %s joined. Type one line on each, within %d minutes:\n\n", moreHosts(b.Missing), int(admission.InvitationTime.Minutes()))
	} else {
		fmt.Fprintf(w, "To add a host, type there within %d minutes:\n\n", int(admission.InvitationTime.Minutes()))
	}
	fmt.Fprintf(w, "  %s\n", strings.Join(slices.Clone(b.Next), "\n  "))
	return nil
}

// movesNothing is true also if somebody gives the command again in active mode.
const movesNothing = "Suffrage measures and reports. It moves no vote until you say: suffrage mode active"

func moreHosts(n int) string {
	if n == 1 {
		return "1 more host has"
	}
	return fmt.Sprintf("%d more hosts have", n)
}

// joinLine is what to type on a new host.
func joinLine(i admission.Invited) string {
	at := i.Authority
	if a, err := netip.ParseAddrPort(at); err == nil && a.Port() == admission.DefaultPort {
		at = a.Addr().String()
	}
	return fmt.Sprintf("sudo suffrage join %s %s", at, i.Code)
}
