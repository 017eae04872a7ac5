package kills

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/base/procedure/proceduretest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/install"
	"suffrage/internal/owner/machine/machinetest"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/service/admission"
	"suffrage/lease"
	"suffrage/membership/host"
)

// testHost is one host of a test.
type testHost struct {
	t *testing.T
	*manager
	name, address string
	member        *orderedMember
}

// newBareHost returns a host without settings. It uses the default paths, so a test can have only one.
func newBareHost(t *testing.T, n int) *testHost {
	m := &manager{config: settings.DefaultPath, enabled: map[string]bool{}, stops: map[string]func(){}}
	h := &testHost{t: t, manager: m, name: fmt.Sprint("h", n), address: addressOf(n), member: &orderedMember{manager: m}}
	t.Cleanup(func() {
		h.switchOff()
		logs, _ := filepath.Glob("/run/" + h.name + "-*.log")
		for _, path := range logs {
			if log, _ := os.ReadFile(path); t.Failed() {
				t.Logf("%s:\n%s", path, log[max(0, len(log)-1500):])
			}
		}
	})
	return h
}

// hostSettings keep the hosts' files and ports apart. The times allow for a busy machine.
const hostSettings = `host: h#
dir: /etc/h#
data: /var/lib/h#
etcd: {timeout: 3s}
member: {heartbeat: 300ms, election_timeout: 3s, metrics: "http://127.0.0.#:2381"}
agent: {unit: /run/h#.sock, period: 1s, metrics: "127.0.0.#:7401", member_metrics: "http://127.0.0.#:2381/metrics"}
controller:
  round: 1s
  host_timeout: 3s
  session_ttl: 15s
  lease: {duration: 27s, renew: 1s}
  limits: {election_timeout: 3s, wal_fsync: 500ms, backend_commit: 1s, storage_quota: 268435456, memory_used_max: 1}
`

// newHost returns a host that has settings, and is in no fleet. Only h2 runs a controller.
func newHost(t *testing.T, n int) *testHost {
	h := newBareHost(t, n)
	h.config, h.runsController = "/etc/"+h.name+"/suffrage.yaml", n == 2
	writeFile(t, h.config, strings.ReplaceAll(hostSettings, "#", fmt.Sprint(n)))
	orders, err := net.Listen("unix", "/run/"+h.name+".sock")
	must(t, err)
	go func() { _ = host.ServeUnit(t.Context(), orders, h.member) }() // until the test ends
	return h
}

// newFleet sets hosts up with init and join, and writes the marker.
func newFleet(t *testing.T, voters, standbys int) (hosts []*testHost) {
	for n := 1; n <= voters+standbys; n++ {
		h := newHost(t, n)
		if hosts = append(hosts, h); n == 1 {
			h.initFleet(voters)
		} else {
			h.joinFleet(hosts[0])
		}
	}
	hosts[0].writeMarker()
	return hosts
}

func (h *testHost) logProgress(line string) { h.t.Log(h.name, line) }

func (h *testHost) installOptions() install.Options {
	return install.Options{Config: h.config, Command: advice.Run("suffrage init"), Progress: h.logProgress}
}

func (h *testHost) initFleet(voters int) {
	machinetest.UseManager(h.t, h.manager)
	o := h.installOptions()
	o.Address, o.Voters = h.address, voters
	e, err := install.New(h.t.Context(), o)
	must(h.t, err)
	_, _, err = e.Init(h.t.Context())
	must(h.t, err)
}

func (h *testHost) invite() (code string) {
	var invited admission.Invited
	must(h.t, authority.Call(h.t.Context(), h.config, nil, "invite", admission.OwnerRequest{}, &invited))
	return invited.Code
}

func (h *testHost) joinFleet(first *testHost) {
	machinetest.UseManager(h.t, h.manager)
	o := h.installOptions()
	o.Address = h.address
	_, _, err := install.Join(h.t.Context(), o, first.address, first.invite())
	must(h.t, err)
}

func (h *testHost) loadSettings() settings.Settings {
	s, err := settings.Load(h.config)
	must(h.t, err)
	return s
}

func (h *testHost) loadList() *identity.List {
	l, err := h.loadSettings().HostList().LoadList()
	must(h.t, err)
	return l
}

func (h *testHost) trustedCAs() []*x509.Certificate {
	trusted, err := identity.LoadAuthorities(h.loadSettings().HostList().Authority)
	must(h.t, err)
	return trusted
}

func (h *testHost) withFleet(use func(*fleet.Client) error) error {
	f, err := fleet.Open(h.config, h.logProgress)
	if err != nil {
		return err
	}
	defer f.Close()
	return use(f)
}

// awaitFleet calls try until it succeeds.
func (h *testHost) awaitFleet(what string, try func(context.Context, *fleet.Client) error) {
	h.t.Helper()
	polltest.Every(h.t, 500*time.Millisecond, patience, what, func() error {
		ctx, cancel := context.WithTimeout(h.t.Context(), 30*time.Second)
		defer cancel()
		return h.withFleet(func(f *fleet.Client) error { return try(ctx, f) })
	})
}

// markerKey stands for the owner's data.
const markerKey = "/registry/marker"

// writeMarker also creates the Lease, so that its first holder need not wait.
func (h *testHost) writeMarker() {
	h.awaitFleet("etcd takes a write", func(ctx context.Context, f *fleet.Client) error {
		if err := lease.Create(ctx, f.Lease, f.Settings.Controller.Lease.Duration); err != nil && !errors.Is(err, lease.ErrConflict) {
			return err
		}
		_, err := f.KV.Put(ctx, markerKey, "kept")
		return err
	})
}

// checkMarker fails if the data are lost. It returns the ID of the cluster that has them.
func (h *testHost) checkMarker() (cluster uint64) {
	h.t.Helper()
	var got *clientv3.GetResponse
	h.awaitFleet("etcd answers", func(ctx context.Context, f *fleet.Client) (err error) {
		got, err = f.KV.Get(ctx, markerKey)
		return err
	})
	if got.Count != 1 {
		h.t.Fatal("the data are lost")
	}
	return got.Header.ClusterId
}

// killInTurn kills a command on this host at each of its crash points, and returns the error of its last run.
func (h *testHost) killInTurn(run func(context.Context) error) error {
	h.t.Helper()
	machinetest.UseManager(h.t, h.manager)
	journal := unfinished.JournalAt(h.config)
	return proceduretest.KillInTurn(h.t, journal, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		err := run(ctx)
		journal.RemoveObsolete(err) // as the command line does
		return err
	})
}

// confirmAndApply runs an action for an owner who confirms every plan. f is nil if the action needs no fleet.
func confirmAndApply[R any](ctx context.Context, f *fleet.Client, a action.Action[R]) (result R, err error) {
	_, commit, err := a.Prepare(ctx, f, f.Inspect)
	if err != nil {
		return result, err
	}
	return commit()
}

// applyOn returns a run of an action that needs the fleet.
func applyOn[R any](h *testHost, a action.Action[R], result *R) func(context.Context) error {
	return func(ctx context.Context) error {
		machinetest.UseManager(h.t, h.manager)
		return h.withFleet(func(f *fleet.Client) (err error) {
			*result, err = confirmAndApply(ctx, f, a)
			return err
		})
	}
}
