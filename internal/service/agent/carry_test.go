package agent

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/membership"
)

// Only the incoming host of the journal gets the settings. No log, report or error has a secret.
func TestK3sBundleGoesOnlyToTheIncomingHost(t *testing.T) {
	const secret = "hunter2hunter"
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "config.yaml"), []byte("etcd-s3-secret-key: "+secret+"\ntoken: "+secret), 0o600); err != nil {
		t.Fatal(err)
	}
	var journal atomic.Pointer[membership.Operation]
	unreadable, ineligible := &membership.Operation{ID: "op1", In: "h4"}, &membership.Operation{ID: "op1", In: "h4"}
	unmarked := &membership.Operation{ID: "op1", In: "h4"}
	f := newTestFleet(t, "h1", "h4", "h5")
	o := f.options("h1")
	o.K3s.Version = func(context.Context) (string, error) { return "v1.36.3+k3s1", nil }
	o.K3s.Started = func(context.Context) (time.Time, error) { return time.Time{}, nil }
	o.K3s.Bundle = func(context.Context) (k3sconfig.Bundle, error) {
		return k3sconfig.Unit{EnvironmentFiles: []string{}}.Bundle(filepath.Join(dir, "config.yaml.d"), dir)
	}
	o.K3s.OpenOperation = func(context.Context) (op *membership.Operation, mark membership.Mark, err error) {
		switch op = journal.Load(); op {
		case unreadable:
			err = errors.New("etcd does not answer")
		case ineligible:
			mark.Eligible = &membership.Say{Value: false}
		case unmarked:
		default:
			mark.Eligible = &membership.Say{Value: true}
		}
		return op, mark, err
	}
	a := f.start(o)
	swap := &membership.Operation{ID: "op1", Out: "h5", In: "h4"}
	var public []string
	for _, tt := range []struct {
		why, caller, operation string
		journal                *membership.Operation
		want                   string
	}{
		{"another host", "h5", "op1", swap, "403"},
		{"another operation", "h4", "op0", swap, "403"},
		{"no operation", "h4", "op1", nil, "403"},
		{"an operation that gives no vote", "h4", "op1", &membership.Operation{ID: "op1", Regrade: "h4"}, "403"},
		{"an undo", "h4", "op1", &membership.Operation{ID: "op1", In: "h4", TurnedBack: "it is slow"}, "403"},
		{"an ineligible host", "h4", "op1", ineligible, "403: h4 is not marked eligible"},
		{"a host without a mark", "h4", "op1", unmarked, "403: h4 is not marked eligible"},
		{"an unreadable journal", "h4", "op1", unreadable, "503"},
	} {
		journal.Store(tt.journal)
		b, err := f.client(tt.caller).K3sBundle(t.Context(), "h1", tt.operation)
		if err == nil || !strings.Contains(err.Error(), "it answers "+tt.want) || len(b.Items) > 0 {
			t.Fatalf("%s: %d items, %v", tt.why, len(b.Items), err)
		}
		// Controllers of every version find the server to blame by these words.
		if !strings.Contains(err.Error(), "get K3s's settings from host h1 ") {
			t.Errorf("%s: the error does not name the server: %v", tt.why, err)
		}
		public = append(public, err.Error())
	}

	journal.Store(swap)
	c := f.client("h4")
	if b, err := c.K3sBundle(t.Context(), "h1", "op1"); err != nil || string(b.Items["token"].Values[0].File) != secret {
		t.Fatalf("the incoming host: %d items, %v", len(b.Items), err)
	}
	var r fitness.Report
	polltest.Until(t, time.Minute, "the report names the keys", func() bool {
		r, _ = c.Pull(t.Context(), "h1", 0)
		return r.Facts.K3sCarry != nil && len(r.Facts.K3sCarry.Digests) == 2
	})
	f.write(f.roster, "h1", "h5")
	polltest.Until(t, time.Minute, "h4 has left the roster", func() bool { return a.roster.Load().Len() == 2 })
	if _, err := c.K3sBundle(t.Context(), "h1", "op1"); err == nil {
		t.Error("a host that left the roster got the settings")
	}

	report, _ := json.Marshal(r)
	for _, text := range append(public, string(report), f.log.text.String()) {
		if strings.Contains(text, secret) || strings.Contains(text, base64.StdEncoding.EncodeToString([]byte(secret))) {
			t.Errorf("the secret is in %s", text)
		}
	}
}
