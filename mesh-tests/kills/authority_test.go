package kills

import (
	"context"
	"crypto/x509"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/base/procedure/proceduretest"
	"suffrage/internal/fleet"
	"suffrage/internal/owner/authority"
	"suffrage/internal/owner/machine"
	"suffrage/internal/owner/unfinished"
	"suffrage/internal/show/view"
	"suffrage/membership"
	"suffrage/membership/etcd"
	"suffrage/membership/host"
)

func (h *testHost) checkOnlyNewCA(old *x509.Certificate) {
	h.t.Helper()
	polltest.Until(h.t, patience, h.name+" trusts only a new CA", func() bool {
		trusted := h.trustedCAs()
		return len(trusted) == 1 && !trusted[0].Equal(old)
	})
	h.checkMarker()
}

// With K3s a rotation restarts no etcd, so it is quick enough to run many times.
func TestRotate(t *testing.T) {
	if ranOnEmptyMachine(t) {
		return
	}
	h := newK3sHost(t)
	old := h.trustedCAs()[0]
	must(t, h.killInTurn(applyOn(h, &authority.Rotate{}, new(authority.Rotated))))
	h.checkOnlyNewCA(old)
}

func TestResumedRotationRestartsEachVoterTwice(t *testing.T) {
	if ranOnEmptyMachine(t) {
		return
	}
	hosts := newFleet(t, 3, 0)
	old := hosts[0].trustedCAs()[0]
	run := applyOn(hosts[0], &authority.Rotate{}, new(authority.Rotated))
	proceduretest.KillAt(t, "after begin", run)
	must(t, os.RemoveAll(string(unfinished.JournalAt(hosts[0].config)))) // older versions have none
	proceduretest.KillAt(t, "after switch", run)
	must(t, run(t.Context()))
	for _, h := range hosts {
		h.checkOnlyNewCA(old)
		if n := h.member.restarts.Load(); n != 2 {
			t.Errorf("%s has restarted %d times", h.name, n)
		}
	}
}

func (h *testHost) withdrawCopies() {
	polltest.Every(h.t, time.Second, patience, "the CA withdraws its copies", func() error {
		_, err := authority.ChooseCopies(h.t.Context(), h.config, nil, nil, true)
		return err
	})
	polltest.Until(h.t, patience, "the host list names no copy", func() bool { return len(h.loadList().Holders()) == 0 })
}

// loseCA destroys the CA on this host, after it has withdrawn its copies.
func (h *testHost) loseCA() {
	h.withdrawCopies()
	must(h.t, h.runJob(host.JobStop, machine.AuthorityUnit), os.RemoveAll(h.loadSettings().AuthorityDir()))
}

// h3 never gets its line, so the new CA cannot finish between two kills.
func TestResetCA(t *testing.T) {
	if ranOnEmptyMachine(t) {
		return
	}
	hosts := newFleet(t, 1, 2)
	h1, h2 := hosts[0], hosts[1]
	h1.loseCA()
	var r view.AuthorityReset
	must(t, h1.killInTurn(applyOn(h1, &authority.Reset{}, &r)))
	words := strings.Fields(r.Line)
	must(t, h2.killInTurn(applyOn(h2, &authority.Reset{At: words[4], Key: words[5]}, &r)))
	if trusted := h2.trustedCAs(); len(trusted) != 2 || !slices.EqualFunc(trusted, h1.trustedCAs(), (*x509.Certificate).Equal) {
		t.Errorf("h2 trusts %d CAs; want the old and one new one, as on h1", len(trusted))
	}
	h2.checkMarker()
}

func TestResetAsksTheGuardsAfterAFailedOrder(t *testing.T) {
	if ranOnEmptyMachine(t) {
		return
	}
	h := newFleet(t, 3, 0)[0]
	h.awaitFleet("three voters answer", func(ctx context.Context, f *fleet.Client) error {
		voters := f.ViewEtcd(ctx).Voters()
		if len(voters) != 3 || slices.ContainsFunc(voters, func(m membership.Member) bool { return !m.Responding }) {
			return fmt.Errorf("%+v", voters)
		}
		return nil
	})
	h.loseCA()
	h.member.failsRestart.Store(true)
	loadLock := func() (lock *membership.Downtime) {
		h.awaitFleet("the maintenance lock can be read", func(ctx context.Context, f *fleet.Client) (err error) {
			lock, err = etcd.LoadDowntime(ctx, f.KV)
			return err
		})
		return lock
	}
	var atRestart *membership.Downtime
	h.beforeJob = func(job host.Job, unit string) {
		if job == host.JobRestart && unit == memberUnit {
			atRestart = loadLock()
		}
	}
	must(t, applyOn(h, &authority.Reset{}, new(view.AuthorityReset))(t.Context()))
	if afterwards := loadLock(); atRestart == nil || atRestart.Host != h.name || afterwards != nil {
		t.Errorf("the maintenance lock was %v at the restart, and is %v afterwards", atRestart, afterwards)
	}
}
