package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member/membertest"
)

// A host that comes into the roster is gathered from by the controller that runs,
// and a roster that this host is not in changes nothing.
func TestControllerFollowsTheRoster(t *testing.T) {
	o := newOwner(t, membertest.New(t, membertest.Options{Size: 1}).Members[0])
	free, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	at := free.Addr().String()
	free.Close()
	settings := contentOf(t, o.settings) + fmt.Sprintf("agent:\n  period: 200ms\ncontroller:\n  metrics: %s\n  round: 200ms\n", at)
	if err := os.WriteFile(o.settings, []byte(settings), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var log told
	ended := make(chan int, 1)
	go func() { ended <- run(ctx, []string{"controller", "--config", o.settings}, io.Discard, &log) }()
	defer func() {
		stop()
		<-ended
	}()
	until := func(what string, done func() bool) {
		t.Helper()
		for deadline := time.Now().Add(time.Minute); !done(); time.Sleep(50 * time.Millisecond) {
			if time.Now().After(deadline) || len(ended) > 0 {
				t.Fatalf("not: %s\n%s", what, log.String())
			}
		}
	}
	tells := func(host string) func() bool {
		return func() bool {
			got, err := http.Get("http://" + at + "/metrics")
			if err != nil {
				return false
			}
			defer got.Body.Close()
			text, err := io.ReadAll(got.Body)
			return err == nil && bytes.Contains(text, fmt.Appendf(nil, "host=%q", host))
		}
	}
	until("it tells of h1", tells("h1"))

	second, err := identity.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	roster := filepath.Join(filepath.Dir(o.settings), "roster.yaml")
	h2 := fmt.Sprintf("  - {name: h2, address: 127.9.9.9, fingerprint: %q}\n", second.Fingerprint())
	write := func(text string) {
		t.Helper()
		if err := os.WriteFile(roster, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(contentOf(t, roster) + h2)
	until("it tells of h2", tells("h2"))
	write("hosts:\n" + h2)
	until("it says that it does not take up a roster without h1", func() bool {
		return strings.Contains(log.String(), "this host, h1, is not in it")
	})
	if !tells("h1")() {
		t.Error("it took up a roster without its own host")
	}
}
