package readdress

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/base/procedure/proceduretest"
	"suffrage/internal/datastore/member"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/services"
	"suffrage/internal/host/stop"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/service/admission"
	"suffrage/lease"
	"suffrage/membership"
	"suffrage/membership/host"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(t, os.WriteFile(path, []byte(text), 0o600))
}

// testHost is a host on loopback. As a service manager it runs a real etcd.
type testHost struct {
	machinetest.Recorder
	t        *testing.T
	s        settings.Settings
	from, to netip.Addr
	stopEtcd func()
}

// newHosts makes hosts with a signed list. The first has the CA, and is the local host. DIR in the settings is
// the host's own directory.
func newHosts(t *testing.T, n int, moreSettings string) (hosts []*testHost) {
	a, b := byte(192+rand.IntN(32)), byte(rand.IntN(256))
	list := identity.List{Number: 1}
	var keys []*identity.Key
	for i := range byte(n) {
		h := &testHost{t: t, from: netip.AddrFrom4([4]byte{127, a, b, i + 1}), to: netip.AddrFrom4([4]byte{127, a, b, i + 101})}
		dir := t.TempDir()
		path := filepath.Join(dir, "suffrage.yaml")
		writeFile(t, path, strings.ReplaceAll(fmt.Sprintf("host: h%d\ndir: DIR\ndata: DIR/data\n%s", i+1, moreSettings), "DIR", dir))
		key, err := identity.GenerateKey()
		must(t, err)
		h.s, err = settings.Load(path)
		must(t, err)
		must(t, key.Save(h.s.KeyFile()))
		hosts, keys = append(hosts, h), append(keys, key)
		list.Hosts = append(list.Hosts, identity.RosterHost{Name: h.s.Host, Address: h.from, Port: identity.DefaultPort, Fingerprint: key.Fingerprint()})
	}
	list.Authority = netip.AddrPortFrom(hosts[0].from, identity.DefaultPort+1)
	caDir := hosts[0].s.AuthorityDir()
	must(t, os.Mkdir(caDir, 0o700))
	ca, err := identity.NewAuthority(caDir)
	must(t, err)
	signed, err := ca.SignList(list)
	must(t, err)
	must(t, admission.ListIn(caDir).Write(signed))
	trusted, err := os.ReadFile(filepath.Join(caDir, "ca.crt"))
	must(t, err)
	for i, h := range hosts {
		request, err := identity.Request(keys[i], h.s.Host, h.from)
		must(t, err)
		certificate, err := ca.Sign(request, signed.Roster(), 0)
		must(t, err)
		writeFile(t, certificateFile(h.s), string(certificate))
		writeFile(t, h.s.HostList().Authority, string(trusted))
		must(t, h.s.HostList().Write(signed))
	}
	machinetest.UseManager(t, hosts[0])
	return hosts
}

// newVoters makes hosts whose datastores are one cluster. None runs yet.
func newVoters(t *testing.T, n int) []*testHost {
	hosts := newHosts(t, n, "member: {metrics: \"\"}\n")
	peers := map[string]string{}
	for _, h := range hosts {
		peers[h.s.Host] = "https://" + h.from.String() + ":2380"
	}
	for _, h := range hosts {
		must(t, member.Create(h.s.Member.DataDir, h.s.Host, peers, "test"))
	}
	return hosts
}

func (h *testHost) Do(ctx context.Context, j services.Job) error {
	job, unit := j.Parts()
	switch {
	case unit != h.s.Distro().ServerUnit:
	case job == host.JobStop && h.stopEtcd != nil:
		h.stopEtcd()
		h.stopEtcd = nil
	case job == host.JobQueueStart && h.stopEtcd == nil:
		h.startEtcd()
	}
	return h.Recorder.Do(ctx, j)
}

func (h *testHost) startEtcd() {
	cfg, err := h.s.MemberConfig()
	must(h.t, err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		start := member.Start{Log: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry()}
		if err := start.Run(ctx, cfg); err != nil {
			h.t.Error(err)
		}
	}()
	h.stopEtcd = func() { cancel(); <-ended }
	h.t.Cleanup(h.stopEtcd)
}

func (h *testHost) newMove() *Move {
	return &Move{Config: h.s.Path, Address: h.to.String(), Progress: func(line string) { h.t.Log(line) }}
}

// move plans and applies. It does so again if an etcd that has just started changes its state in between.
func (h *testHost) move(ctx context.Context) error {
	_, commit, err := h.newMove().Prepare(ctx, nil, nil)
	if err == nil {
		_, err = commit()
	}
	if errors.Is(err, errStateChanged) {
		return h.move(ctx)
	}
	return err
}

// waitServing waits until the voters of these hosts serve, at the addresses of h's host list.
func (h *testHost) waitServing(hosts []*testHost) {
	f, err := fleet.Open(h.s.Path, nil)
	must(h.t, err)
	defer f.Close()
	polltest.NoError(h.t, membertest.Patience, "the voters serve", func() error {
		members := f.ViewEtcd(h.t.Context()).Members
		for _, want := range hosts {
			if !slices.ContainsFunc(members, func(m membership.Member) bool { return m.Host == want.s.Host && m.Responding }) {
				return errors.New(want.s.Host + " does not")
			}
		}
		return nil
	})
}

// createLease stores a free Lease. Without one the command waits for a minute.
func (h *testHost) createLease() {
	h.waitServing([]*testHost{h})
	f, err := fleet.Open(h.s.Path, nil)
	must(h.t, err)
	defer f.Close()
	_, err = f.Lease.Put(h.t.Context(), lease.Record{Term: 1, Duration: h.s.Controller.Lease.Duration}, "")
	must(h.t, err)
}

func (h *testHost) isListedAt(a netip.Addr) bool {
	_, self, _ := h.s.ListEntry()
	return self.Address == a
}

func TestVoterKilledAtEveryStep(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts a cluster for each step: make slow runs it")
	}
	for name, size := range map[string]int{"alone": 1, "beside a quorum": 3} {
		t.Run(name, func(t *testing.T) {
			proceduretest.KillAtEveryStep(t, func(t *testing.T) proceduretest.Host {
				hosts := newVoters(t, size)
				h, others := hosts[0], hosts[1:]
				for _, voter := range hosts {
					voter.startEtcd()
				}
				h.createLease()
				must(t, services.Units{Manager: h}.Do(t.Context(), host.JobStop, services.Server(h.s.Distro().ServerUnit, stop.Confirmed())))
				h.Calls = nil
				h.waitServing(others)
				return proceduretest.Host{Journal: unfinished.Journal(h.s), Run: h.move, State: func() any {
					if !h.isListedAt(h.to) {
						t.Error("the host list has the old address")
					}
					h.waitServing(hosts)
					return slices.Compact(slices.Sorted(slices.Values(h.Calls)))
				}}
			})
		})
	}
}

func TestVotersComeBackWhileTheOwnerTypes(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	hosts := newVoters(t, 3)
	h := hosts[0]
	if _, err := action.Apply(t.Context(), nil, h.newMove()); !errors.Is(err, action.ErrPlanChanged) {
		t.Fatalf("without the phrase: %v", err)
	}
	m := h.newMove()
	if p, err := action.Plan(t.Context(), nil, m, nil); err != nil || p.Phrase == "" {
		t.Fatalf("nobody answers: %+v, %v", p, err)
	}
	h.startEtcd()
	hosts[1].startEtcd()
	h.waitServing(hosts[:2])
	if _, err := action.Apply(t.Context(), nil, m); !errors.As(err, new(*action.RefusedError)) {
		t.Errorf("the quorum needs this voter: %v", err)
	}
	if open, _ := unfinished.Journal(h.s).Interrupted(); len(open) > 0 || len(h.Calls) > 0 || !h.isListedAt(h.from) {
		t.Errorf("the refusal has changed the host: journal %v, units %v", open, h.Calls)
	}
}

// failingRestarts is a service manager that can restart no unit.
type failingRestarts struct{ machinetest.Recorder }

var errRestart = errors.New("the unit is masked")

func (m *failingRestarts) Do(ctx context.Context, j services.Job) error {
	if job, _ := j.Parts(); job == host.JobRestart {
		return errRestart
	}
	return m.Recorder.Do(ctx, j)
}

func TestVoterStartsAgainIfAServiceFails(t *testing.T) {
	h, units := newVoters(t, 1)[0], &failingRestarts{}
	machinetest.UseManager(t, units)
	if err := h.move(t.Context()); !errors.Is(err, errRestart) {
		t.Fatalf("the move ended with %v", err)
	}
	server := " " + h.s.Distro().ServerUnit
	if want := []string{string(host.JobStop) + server, string(host.JobQueueStart) + server}; !slices.Equal(units.Calls, want) {
		t.Errorf("jobs %q, want %q", units.Calls, want)
	}
}

func TestTheDigestAloneConfirmsAnUnknownQuorum(t *testing.T) {
	h := newVoters(t, 3)[0]
	p, err := action.Plan(t.Context(), nil, h.newMove(), nil)
	must(t, err)
	proceduretest.KillAt(t, "after stop", func(ctx context.Context) error {
		_, err := action.ApplyConfirmed(ctx, nil, h.newMove(), nil, p.Digest)
		return err
	})
	if status := fmt.Sprint(unfinished.DescribeInterrupted(h.s.Path)); !strings.Contains(status, "--config "+h.s.Path) {
		t.Errorf("status says %s", status)
	}
}

// Older versions keep no journal.
func TestMoveOfAnOlderVersionContinues(t *testing.T) {
	if testing.Short() {
		t.Skip("starts etcd")
	}
	hosts := newVoters(t, 1)
	h := hosts[0]
	h.startEtcd()
	h.createLease()
	must(t, services.Units{Manager: h}.Do(t.Context(), host.JobStop, services.Server(h.s.Distro().ServerUnit, stop.Confirmed())))
	for _, point := range []string{"listed", "after services", "after datastore"} {
		proceduretest.KillAt(t, point, h.move)
		must(t, os.RemoveAll(string(unfinished.Journal(h.s))))
	}
	must(t, h.move(t.Context()))
	h.waitServing(hosts)
}

func TestMistypedAddressChangesNothing(t *testing.T) {
	h := newVoters(t, 1)[0]
	h.to = netip.MustParseAddr("192.0.2.77")
	_, err := action.Plan(t.Context(), nil, h.newMove(), nil)
	if said := fmt.Sprint(err); !strings.Contains(said, "h1 does not have the address 192.0.2.77") || strings.Contains(said, "--address") {
		t.Errorf("got %v", err)
	}
}

func TestHostOfTheCATakesAnotherHostsAddress(t *testing.T) {
	hosts := newHosts(t, 2, "")
	h1, h2 := hosts[0], hosts[1]
	h1.to = h2.from
	if p, err := action.Plan(t.Context(), nil, h1.newMove(), nil); err != nil || p.Phrase != "h2 has moved too" {
		t.Fatalf("%+v, %v", p, err)
	}
	must(t, h1.move(t.Context()))
	list, _, _ := h1.s.ListEntry()
	if other, _ := list.Roster().ByName("h2"); !h1.isListedAt(h2.from) || list.Signer().Name != "h1" || other.Address != h1.from {
		t.Errorf("the CA is at %s, and the hosts are %v", list.Authority, list.Hosts)
	}
}

// Two voters have traded addresses. Their datastores are rewritten, and that of the third voter is not.
func TestAllDatastoresAcceptTradedAddresses(t *testing.T) {
	if testing.Short() {
		t.Skip("it starts clusters: make slow runs it")
	}
	t.Run("a rewritten datastore answers", func(t *testing.T) { commitTrade(t, 0) })
	t.Run("the third voter answers", func(t *testing.T) { commitTrade(t, 2) })
}

func commitTrade(t *testing.T, answering int) {
	hosts := newVoters(t, 3)
	urlOf := func(h *testHost) string { return "https://" + h.from.String() + ":2380" }
	traded := map[string]string{"h1": urlOf(hosts[1]), "h2": urlOf(hosts[0]), "h3": urlOf(hosts[2])}
	var runs []*run
	for i, h := range hosts {
		must(t, os.RemoveAll(h.s.Member.DataDir))
		must(t, member.Create(h.s.Member.DataDir, h.s.Host, traded, "test"))
		if own, others, err := member.ListedIn(h.s.Member.DataDir); i < 2 {
			must(t, err)
			runs = append(runs, &run{Move: h.newMove(), s: h.s, here: host.Standing{Member: own.ID}, stored: stored{FormerHolders: membersAt(others, urlOf(h))}})
			all := append(others, own)
			for i, m := range all {
				all[i].PeerURLs = []string{urlOf(hosts[m.Name[1]-'1'])}
			}
			must(t, member.Readdress(h.s.Member.DataDir, all))
		}
		h.startEtcd()
	}
	askOnly := func(h *testHost, what string, ask func(*fleet.Client) error) {
		f, err := fleet.Open(h.s.Path, nil)
		must(t, err)
		defer f.Close()
		f.KV.SetEndpoints("https://" + h.from.String() + ":2379")
		polltest.NoError(t, membertest.Patience, what, func() error { return ask(f) })
	}
	for i, r := range runs {
		id, err := strconv.ParseUint(r.here.Member, 16, 64)
		must(t, err)
		askOnly(hosts[answering], r.s.Host+" updates its member", func(f *fleet.Client) error { return r.updateMember(t.Context(), f, id, urlOf(hosts[i])) })
	}
	for _, h := range hosts {
		askOnly(h, h.s.Host+" lists the new addresses", func(f *fleet.Client) error {
			ctx, cancel := f.Limit(t.Context())
			defer cancel()
			list, err := f.KV.MemberList(ctx)
			if err != nil {
				return err
			}
			for _, m := range list.Members {
				if !slices.Equal(m.PeerURLs, []string{urlOf(hosts[m.Name[1]-'1'])}) {
					return fmt.Errorf("%s is at %v", m.Name, m.PeerURLs)
				}
			}
			return nil
		})
	}
}
