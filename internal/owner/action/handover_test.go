package action

import (
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/base/rtt"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

// startLeadingHost starts three members, and returns the path of the leader's settings, in mode lead.
func startLeadingHost(t *testing.T) (c *membertest.Cluster, path string, findLeader func() int) {
	t.Helper()
	if testing.Short() {
		t.Skip("starts etcd")
	}
	c = membertest.New(t, membertest.Options{Set: membertest.SlowElections})
	cfg := settings.Default().Etcd
	cfg.Endpoints = c.Endpoints()
	findLeader = func() (leader int) {
		polltest.Until(t, membertest.Patience, "all members but one say that they follow", func() bool {
			others := slices.DeleteFunc(slices.Clone(c.Members), func(m *membertest.Member) bool { return etcd.Follows(t.Context(), cfg, m.Name, c.HostOf) })
			if len(others) == 1 {
				leader = slices.Index(c.Members, others[0])
			}
			return len(others) == 1
		})
		return leader
	}
	dir := t.TempDir()
	path = filepath.Join(dir, "s.yaml")
	text := fmt.Sprintf("host: %s\nflavour: external\ndir: %s\ndata: %[2]s/data\ncontroller: {mode: lead}\netcd: {endpoints: [%s]}\n",
		c.Members[findLeader()].Name, dir, strings.Join(cfg.Endpoints, ", "))
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return c, path, findLeader
}

// assumeSlowLinks gives all timeouts their longest value.
func assumeSlowLinks() (restore func()) {
	laptop := netip.MustParseAddr("192.0.2.1")
	rtt.Record(laptop, rtt.Max)
	return func() { rtt.Record(laptop, 0) }
}

func logHandOver(t *testing.T, path string) string {
	var log strings.Builder
	HandOverLeader(t.Context(), path, slog.New(slog.NewTextHandler(&log, nil)))
	return log.String()
}

// A voter answers only after the hand-over's time on a LAN is over.
func TestHandOverOnSlowLinks(t *testing.T) {
	c, path, findLeader := startLeadingHost(t)
	defer assumeSlowLinks()()
	before := findLeader()
	freeze(t, c.Members[(before+1)%3], late)
	if log := logHandOver(t, path); !strings.Contains(log, "another voter leads now") || findLeader() == before {
		t.Errorf("%s still leads:\n%s", c.Members[before].Name, log)
	}
}

// On a LAN too, voters may answer late. logind gives the time to wait for them, and a silent one must not take it all.
func TestHandOverUsesTheTimeItIsGiven(t *testing.T) {
	for name, frozenFor := range map[string][]time.Duration{
		"a voter is late":   {late},
		"a quorum is late":  {late, late},
		"a voter is silent": {membertest.Patience},
	} {
		t.Run(name, func(t *testing.T) {
			c, path, findLeader := startLeadingHost(t)
			before := findLeader()
			var thaws []func()
			for i, d := range frozenFor {
				thaws = append(thaws, freeze(t, c.Members[(before+1+i)%3], d))
			}

			var log strings.Builder
			HandOverLeaderWithin(t.Context(), path, 15*time.Second, slog.New(slog.NewTextHandler(&log, nil)))
			for _, thaw := range thaws {
				thaw()
			}
			if !strings.Contains(log.String(), "another voter leads now") || findLeader() == before {
				t.Errorf("%s still leads:\n%s", c.Members[before].Name, &log)
			}
		})
	}
}

// late is longer than a hand-over on a LAN and than etcd.timeout. It is shorter than the election timeout.
const late = handOverTimeout + 500*time.Millisecond

// freeze stops a member for a time, or until thaw is called.
func freeze(t *testing.T, m *membertest.Member, d time.Duration) (thaw func()) {
	m.Signal(syscall.SIGSTOP)
	thaw = sync.OnceFunc(func() { m.Signal(syscall.SIGCONT) })
	time.AfterFunc(d, thaw)
	t.Cleanup(thaw)
	return thaw
}

func TestWhyNobodyTakesOver(t *testing.T) {
	voter := func(id, leader string) membership.Member {
		return membership.Member{ID: id, Host: "h" + id, Responding: leader != "", Leader: leader}
	}
	members := func(m ...membership.Member) membership.View { return membership.View{Members: m} }
	for _, tc := range []struct {
		name string
		view membership.View
		want string
	}{
		{"it leads", members(voter("1", "1"), voter("2", "1")), "no other voter may lead"},
		{"nobody answers", members(voter("1", ""), voter("2", "")), "the voters name no common leader"},
		{"an election", members(voter("1", "1"), voter("2", "2")), "the voters name no common leader"},
		{"no list", membership.View{Error: "too late"}, "cannot read etcd's members: too late"},
		{"no quorum", membership.View{Error: "too late", Members: []membership.Member{voter("1", "1"), voter("2", "1")}}, "too late"},
		{"it follows", members(voter("1", "2"), voter("2", "2")), "<nil>"},
		{"it is alone", members(voter("1", "1")), "<nil>"},
		{"a standby", members(voter("2", "")), "<nil>"},
	} {
		if got := fmt.Sprint(whyNobodyTakesOver(tc.view, "h1")); !strings.Contains(got, tc.want) {
			t.Errorf("%s: %s, want %s", tc.name, got, tc.want)
		}
	}
}

func TestHandOverSaysWhyTheLeaderStays(t *testing.T) {
	c, path, findLeader := startLeadingHost(t)
	leader := findLeader()
	followers := slices.Delete(slices.Clone(c.Members), leader, leader+1)
	t.Run("the others are ineligible", func(t *testing.T) {
		defer assumeSlowLinks()()
		f, err := fleet.Open(path, nil)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		_, err = etcd.UpdateMarks(t.Context(), f.KV, []string{followers[0].Name, followers[1].Name}, func(membership.Mark) (membership.Mark, error) {
			return membership.Mark{Eligible: &membership.Say{Value: false, By: "anna", At: time.Now()}}, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if log := logHandOver(t, path); !strings.Contains(log, "no other voter may lead") || findLeader() != leader {
			t.Errorf("the log has %q", log)
		}
	})
	t.Run("etcd does not answer", func(t *testing.T) {
		for _, m := range c.Members {
			m.Signal(syscall.SIGSTOP)
			defer m.Signal(syscall.SIGCONT)
		}
		if log := logHandOver(t, path); !strings.Contains(log, "cannot read the mode from etcd") {
			t.Errorf("the log has %q", log)
		}
	})
}
