package authority

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/rules/distro"
	"suffrage/internal/service/admission"
	"suffrage/lease"
	"suffrage/membership"
)

func TestRestartByHandUsesMaintenance(t *testing.T) {
	const (
		intro   = "Restart etcd on h1, one after the other. Wait each time until 'suffrage status' says healthy:\n"
		bare    = "  sudo systemctl restart suffrage-member\n"
		guarded = "  sudo suffrage host down HOST --no-drain &&\n  sudo systemctl restart suffrage-member &&\n  sudo suffrage host up HOST\n"
	)
	for _, c := range []struct {
		name    string
		members []membership.Member
		want    string
	}{
		{"one voter", []membership.Member{{}}, bare},
		{"two voters and a learner", []membership.Member{{}, {}, {Learner: true}}, bare},
		{"three voters", []membership.Member{{}, {}, {}}, guarded},
	} {
		if got := describeRotationWait(admission.Replacement{Restart: []string{"h1"}}, false, c.members); got != intro+c.want {
			t.Errorf("%s: got\n%swant\n%s", c.name, got, intro+c.want)
		}
	}
}

func TestAFailedReadHidesNoOperation(t *testing.T) {
	for _, serves := range []bool{true, false} {
		v := membership.View{Error: "timeout", Members: []membership.Member{{Responding: serves}}}
		if got := mayRunOperation(v); got != serves {
			t.Errorf("a voter serves: %t; looks for an operation: %t", serves, got)
		}
	}
}

func TestMain(m *testing.M) {
	membertest.Main()
	m.Run()
}

// scriptedLease gives the answers that a test has queued. After those no operation is open.
type scriptedLease struct {
	lease.Store
	answers chan func() (lease.Seen, error)
}

func (s scriptedLease) Get(ctx context.Context) (lease.Seen, error) {
	select {
	case answer := <-s.answers:
		return answer()
	default:
		return s.Store.Get(ctx)
	}
}

// newRotatingClient returns a client of a real etcd with one voter.
func newRotatingClient(t *testing.T) (f *fleet.Client, caDir string, voter *membertest.Member) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	t.Parallel()
	s := settings.Default()
	s.Path, caDir = writeSettings(t)
	c := membertest.New(t, membertest.Options{Size: 1})
	s.Host, s.Dir, s.Etcd.Endpoints = "h1", t.TempDir(), c.Endpoints()
	f, err := fleet.New(s, nil, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return f, caDir, c.Members[0]
}

// After a change of the voters the CA may fail once, because the new voter's API server is still starting. An
// operation may begin before the next try.
func TestUnattendedRotationChecksAndAsksAgain(t *testing.T) {
	f, caDir, _ := newRotatingClient(t)
	store := scriptedLease{f.Lease.Store, make(chan func() (lease.Seen, error), 1)}
	f.Lease.Store = store
	events := make(chan string, 10)
	var fails atomic.Bool
	serveCA(t, caDir, func(w http.ResponseWriter, _ *http.Request) {
		if !fails.Swap(false) {
			events <- "signed"
			_ = json.NewEncoder(w).Encode(admission.Replacement{Done: true})
			return
		}
		events <- "failed"
		store.answers <- func() (lease.Seen, error) {
			events <- "operation"
			journal, err := json.Marshal(membership.Operation{ID: "op-1"})
			return lease.Seen{Version: "1", Record: lease.Record{Journal: journal}}, err
		}
		http.Error(w, "the CA signs only while etcd works", http.StatusConflict)
	})
	begin := func(r *rotator) error { return r.beginRotation(t.Context()) }
	advance := func(r *rotator) error { return r.waitForSwitch(t.Context()) }
	for _, tt := range []struct {
		name       string
		unattended bool
		step       func(*rotator) error
		want       string
	}{
		{"at the beginning", true, begin, "failed operation signed"},
		{"on the way", true, advance, "failed operation signed"},
		{"an operator learns of it at once", false, begin, "failed"},
	} {
		fails.Store(true)
		err := tt.step(&rotator{f: f, unattended: tt.unattended, waitSince: time.Now()})
		var got []string
		for len(events) > 0 {
			got = append(got, <-events)
		}
		if strings.Join(got, " ") != tt.want || (err == nil) != tt.unattended {
			t.Errorf("%s: got %q and %v, want %q", tt.name, got, err, tt.want)
		}
	}
}

func TestUnattendedRotationWaitsForEtcd(t *testing.T) {
	f, _, voter := newRotatingClient(t)
	voter.Signal(syscall.SIGSTOP)
	defer voter.Signal(syscall.SIGCONT)
	f.Progress = func(line string) {
		if strings.HasPrefix(line, "Trying again") {
			voter.Signal(syscall.SIGCONT)
		}
	}
	// With one voter the next check refuses.
	if err := rotateUnattended(t.Context(), f, "h2 was removed", NoLimit); !strings.Contains(fmt.Sprint(err), "unless three voters answer") {
		t.Errorf("got %v", err)
	}
}

func TestRetryEndsWithTheLastError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines []string
		began, lasting := time.Now(), errors.New("no quorum")
		err := retry(t.Context(), func(line string) { lines = append(lines, line) }, func() error { return lasting })
		if err != lasting || time.Since(began) != retryTime || len(lines) != 1 {
			t.Errorf("after %s: %v; it printed %q", time.Since(began), err, lines)
		}
	})
}

func TestPreviewNamesEveryHostThatBlocksANewCA(t *testing.T) {
	v := membership.View{
		Hosts:   []membership.Host{{Name: "h1", Reachable: true}, {Name: "h2"}, {Name: "h3"}, {Name: "l1"}},
		Members: []membership.Member{{Host: "h1"}, {Host: "h2"}, {Host: "h3"}},
	}
	const want = `warning: the CA can be replaced only while all hosts answer, and there is no
answer from h2, l1.
  → Switch them on, or retire each one that is gone for good:
      sudo suffrage host replace h2
      sudo suffrage host remove l1 --keep-ca
`
	if got := WarnOfSilentHosts(v, "h3"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	v.Hosts = v.Hosts[:2]
	if got := WarnOfSilentHosts(v, "h2"); got != "" {
		t.Errorf("only the host that leaves is silent: %s", got)
	}
}

func TestOnlySuffragesEtcdIsSaidToRestart(t *testing.T) {
	if k3s, own := rotationQuestion(distro.K3s), rotationQuestion(distro.Etcd); strings.Contains(k3s, "etcd") || !strings.Contains(own, "restart twice") {
		t.Errorf("with K3s: %q; with Suffrage's etcd: %q", k3s, own)
	}
}
