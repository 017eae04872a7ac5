package main

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"suffrage/fitness"
	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/action"
	"suffrage/internal/rules/distro"
	"suffrage/internal/service/agent"
	"suffrage/lease/leasetest"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/rollout"
)

// modelFleet runs the real commands against made-up inputs. A real etcd serves their other reads, and takes their writes.
type modelFleet struct {
	t      *testing.T
	client *fleet.Client
	// config is the path of a settings file that does not exist, so no command reads this machine's.
	config string
	// withAgents and withoutAgents are values of Settings.Dir.
	withAgents, withoutAgents string
	// parsed has the commands by their line, because a new tree takes longer than a decision.
	parsed map[string]*cobra.Command
	// lease is the client's store. It stays the same, because a read can outlast a command that did not need its result.
	lease leasetest.Memory
}

func newModelFleet(t *testing.T) *modelFleet {
	m := &modelFleet{t: t, config: filepath.Join(t.TempDir(), "suffrage.yaml"), withAgents: t.TempDir(), withoutAgents: t.TempDir()}

	m.parsed = map[string]*cobra.Command{}

	s := settings.Default()
	s.Host, s.Dir, s.Data = "h1", m.withAgents, t.TempDir()
	s.Etcd.Endpoints, s.Etcd.Timeout = membertest.New(t, membertest.Options{Size: 1}).Endpoints(), fitness.Duration(time.Minute)
	if err := os.WriteFile(s.KeyFile(), nil, 0o600); err != nil {
		t.Fatal(err)
	}

	var err error
	if m.client, err = fleet.New(s, nil, nil, nil); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { m.client.Close() })                                         //nolint:errcheck // the test has ended
	m.client.Agents = agent.NewClient(nil, func() *identity.Roster { return nil }) // it knows no host, so it calls none
	m.client.Lease.Store = m.lease.Client(nil)
	m.leadAsController()

	useRealFleet := useFleet
	useFleet = func(_ *cobra.Command, use func(*fleet.Client) error) error { return use(m.client) }
	t.Cleanup(func() { useFleet = useRealFleet })
	return m
}

// leadAsController wins the controllers' election until the test ends. Otherwise each screen would only ask for a controller.
func (m *modelFleet) leadAsController() {
	leads, ended := make(chan struct{}), make(chan error, 1)
	go func() {
		ended <- etcd.Lead(m.t.Context(), m.client.KV, etcd.Candidate{Host: "h1", Instance: "a"}, time.Hour,
			func(ctx context.Context, _ etcd.Leadership) error {
				close(leads)
				<-ctx.Done()
				return nil
			})
	}()

	select {
	case <-leads:
		m.t.Cleanup(func() { <-ended })
	case err := <-ended:
		m.t.Fatal(err)
	}
}

// become gives the client the hosts, the distribution and the open operation of a situation.
func (m *modelFleet) become(in membership.Inputs) {
	f := m.client
	f.Model, f.Settings.Dir = &in, m.withAgents
	if in.View.Trips != nil {
		f.Settings.Dir = m.withoutAgents
	}
	d, _ := distro.Lookup(in.Policy.Flavour) // no flavour is Suffrage's own etcd
	f.Settings.Flavour = d.Name

	var hosts []identity.RosterHost
	for i, h := range in.View.Hosts {
		if !slices.ContainsFunc(hosts, func(o identity.RosterHost) bool { return o.Name == h.Name }) {
			loopback := netip.AddrFrom4([4]byte{127, 0, byte(i/250 + 1), byte(i%250 + 1)})
			hosts = append(hosts, identity.RosterHost{Name: h.Name, Address: loopback, Fingerprint: identity.Fingerprint{1, byte(i), byte(i >> 8)}})
		}
	}
	roster, _ := identity.NewRoster(hosts) // one script has no hosts, and a nil roster is empty
	f.Roster = func() *identity.Roster { return roster }

	var journal any
	if in.Open != nil {
		journal = in.Open
	}
	m.lease.Delete()
	if err := leasetest.Hold(m.t.Context(), f.Lease.Store, "h1", max(in.Term, 1), journal); err != nil {
		m.t.Fatal(err)
	}
}

// run runs a command without a terminal. A command that asks for its confirmation has passed all checks.
func (m *modelFleet) run(s situation, args []string) (output string, err error) {
	m.become(s.Inputs)

	var out strings.Builder
	root := newRoot()
	if err := root.PersistentFlags().Lookup("config").Value.Set(m.config); err != nil {
		m.t.Fatal(err)
	}
	root.SetIn(strings.NewReader(""))

	err = execute(m.t.Context(), root, args, &safeWriter{Writer: &out}, &safeWriter{Writer: &out})
	if err != nil && strings.Contains(err.Error(), "needs a confirmation") {
		err = nil
	}
	return out.String(), err
}

// screen is what a command prints.
type screen struct {
	command, text string
	// isChange is set if the owner has asked for a change, and not only looked.
	isChange bool
	// state is what the owner's next command meets.
	state situation
}

// screens returns what the owner sees in a situation: the views, the previews, and the answer to the script's own command.
func (m *modelFleet) screens(s situation) (screens []screen) {
	idle := s.withoutRequest()
	add := func(state situation, isChange bool, command string) {
		text, err := m.run(state, words(command))
		if err != nil {
			text += fmt.Sprintf("\n\n%v\n", err)
		}
		screens = append(screens, screen{command, text, isChange, idle})
	}

	add(s, false, "status")
	add(s, false, "plan")
	for _, host := range s.troubledHosts() {
		add(s, false, "explain "+host)
	}
	if s.Inputs.Policy.Mode == membership.DryRun && s.Inputs.Policy.Distro().MovesVotes {
		add(idle, false, "mode active")
	}

	if q := s.Inputs.Request; q != nil {
		add(idle, true, q.Command())
		add(idle, true, q.Command()+" --any-mode")
	}
	if op := s.Inputs.Open; op != nil {
		add(idle, true, "operations undo")
		add(idle, true, "operations stop "+op.ID)
	}
	if command, refusals := s.ownRefusals(); len(refusals) > 0 {
		text, _ := refusalOutput(s.Inputs, refusals) // it only says that there are refusals
		screens = append(screens, screen{command, text, true, idle})
	}
	if c, err := m.parse(words(s.Typed), s.Inputs.View); s.Typed != "" && err == nil {
		text, err := m.prepare(idle, c, words(s.Typed))
		screens = append(screens, screen{s.Typed, fmt.Sprintf("%s\n\n%v\n", text, err), true, idle})
	}
	if s.Rollout != nil { // the controller stores these words
		r := rollout.New(s.Inputs, *s.Rollout)
		r.DuringPause = time.Time{}
		screens = append(screens, screen{"rollout status", r.Next(s.Inputs, rollout.Ran{}).Why, false, idle})
	}
	return screens
}

// refusalOutput returns what a command prints for refusals, and its error. Both are empty without refusals.
func refusalOutput(in membership.Inputs, refusals []membership.Refusal) (string, error) {
	if len(refusals) == 0 {
		return "", nil
	}

	var out strings.Builder
	c := &cobra.Command{}
	c.SetErr(&out)

	refused := action.Refuse(refusals, in, "%s", refusals[0].Code)
	if err := printRefusal(c, refused.(*action.RefusedError).Decision); err != nil {
		return "", err
	}
	return out.String(), refused
}
