package authority

import (
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/service/admission"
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

// After a change of the voters the CA may fail once, because the new voter's API server is still starting.
func TestUnattendedRotationAsksTheCAAgain(t *testing.T) {
	path, caDir := writeSettings(t)
	if err := os.Mkdir(caDir, 0o700); err != nil {
		t.Fatal(err)
	}
	socket, err := net.Listen("unix", admission.Socket(caDir))
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	var fails atomic.Bool
	go http.Serve(socket, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if fails.Swap(false) {
			http.Error(w, "the CA signs only while etcd works", http.StatusConflict)
			return
		}
		_ = json.NewEncoder(w).Encode(admission.Replacement{Done: true})
	}))
	for _, unattended := range []bool{false, true} {
		fails.Store(true)
		r := &rotator{f: &fleet.Client{Settings: settings.Settings{Path: path}}, unattended: unattended}
		if answer, err := r.callCA(t.Context(), admission.OwnerRequest{}); answer.Done != unattended || (err == nil) != unattended {
			t.Errorf("unattended %t: %+v, %v", unattended, answer, err)
		}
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
