package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/secret"
	"suffrage/mesh-tests/loopback"
)

const secretTopic = "s3cret-topic"

// inbox is an ntfy server on loopback. It fails its first request.
type inbox struct {
	url      string
	mu       sync.Mutex
	requests int
	titles   []string
}

func newInbox(t *testing.T) *inbox {
	box := &inbox{}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		box.mu.Lock()
		defer box.mu.Unlock()
		if box.requests++; box.requests == 1 {
			http.Error(w, "try again", http.StatusServiceUnavailable)
			return
		}
		body, _ := io.ReadAll(r.Body)
		t.Logf("%s\n%s", r.Header.Get("Title"), body)
		box.titles = append(box.titles, strings.TrimPrefix(r.Header.Get("Title"), "Suffrage: "))
		fmt.Fprint(w, `{"id":"1","event":"message"}`)
	}))
	t.Cleanup(server.Close)
	box.url = "ntfy://" + server.Listener.Addr().String() + "/" + secretTopic + "?scheme=http"
	return box
}

func (b *inbox) count(title string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(slices.DeleteFunc(slices.Clone(b.titles), func(got string) bool { return got != title }))
}

func (b *inbox) setOn(t *testing.T, s settings.Settings) {
	if _, err := secret.Change(s.Dir, map[string]string{secret.KeyNotify: b.url}, -1); err != nil {
		t.Fatal(err)
	}
}

// Real agents and members, and no controller. The host that reports the lost quorum dies before it is over.
func TestFleetTellsItsOwner(t *testing.T) {
	if loopback.RanBeside(t) {
		return
	}
	const lost = "etcd has no quorum, and writes fail"
	box, voters := newInbox(t), []string{"h1", "h2", "h3"}
	f := newOrdered(t, voters, voters)
	for _, name := range voters {
		f.eventually(name+" creates the cluster", func() bool {
			_, _, code := f.suffrage(name, "cluster", "create", "--confirm", "create h1,h2,h3; no etcd on h4,h5")
			return code == exitOK
		})
	}
	members := func(act func(string) error, names ...string) {
		for _, name := range names {
			if err := act(name); err != nil {
				t.Fatal(err)
			}
		}
	}
	start := func(name string) error { return f.units[name].Start(f.ctx) }
	members(start, voters...)
	f.eventually("all voters answer", func() bool {
		_, _, code := f.suffrage("h1", "status", "--exit-code")
		return code == exitOK
	})
	box.setOn(t, f.settings["h1"])
	box.setOn(t, f.settings["h2"]) // h3 has no URL

	members(func(name string) error { return f.units[name].Stop(f.ctx) }, "h1", "h3")
	f.eventually("the lost quorum is reported", func() bool { return box.count(lost) > 0 })
	f.eventually("the agents show the loss to status", func() bool {
		out, _, code := f.suffrage("h2", "status", "--exit-code")
		return code == exitLost && strings.HasPrefix(out, "QUORUM LOST: ")
	})
	f.eventually("the survivor records the loss", func() bool {
		out, _, _ := f.suffrage("h1", "explain", "h2")
		said := strings.Join(strings.Fields(out), " ")
		return strings.Contains(said, "h2 has no quorum. Its etcd had no leader. etcd did not run on h1 and h3.")
	})
	ledger := func(name string) string {
		data, _ := os.ReadFile(filepath.Join(f.settings[name].Data, "agent", "notified.json"))
		return string(data)
	}
	f.eventually("both hosts know that", func() bool { return strings.Contains(ledger("h1"), `"delivered"`) && ledger("h1") == ledger("h2") })
	if out, errs, code := f.suffrage("h2", "notify", "test"); code != exitOK || !strings.Contains(out, "it is set on h2, h1\n") {
		t.Errorf("notify test without a quorum: exit %d: %s%s", code, out, errs)
	}
	log := func(name string) string { return contentOf(t, filepath.Join(f.settings[name].Dir, "agent.log")) }
	sender := "h1"
	if strings.Contains(log("h2"), "notification sent") {
		sender = "h2"
	}
	if err := syscall.Kill(f.agents[sender].PID, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	members(start, "h1", "h3")
	f.eventually("its end is reported", func() bool { return box.count("resolved: "+lost) > 0 })
	if n := box.count(lost); n != 1 {
		t.Errorf("the lost quorum was reported %d times", n)
	}
	if all := log("h1") + log("h2") + ledger("h1") + ledger("h2"); strings.Contains(all, secretTopic) || !strings.Contains(all, "was not delivered") {
		t.Errorf("the logs have the URL, or lack the failed delivery:\n%s", all)
	}
}

func TestNotifyCommands(t *testing.T) {
	box, dir := newInbox(t), t.TempDir()
	path := filepath.Join(dir, "suffrage.yaml")
	if err := os.WriteFile(path, fmt.Appendf(nil, "{host: h1, flavour: external, dir: %q}", dir), 0o600); err != nil {
		t.Fatal(err)
	}
	is := func(want int, said, command string) {
		t.Helper()
		var out strings.Builder
		root := newRoot()
		root.SetArgs(append(strings.Fields(strings.ReplaceAll(command, "URL", box.url)), "--config", path))
		root.SetIn(strings.NewReader(box.url + "\n"))
		root.SetOut(&out)
		err := root.ExecuteContext(t.Context())
		if got := fmt.Sprint(&out, err); exitCode(err) != want || !strings.Contains(got, said) || strings.Contains(got, secretTopic) {
			t.Errorf("suffrage %s: exit %d, want %d and %q:\n%s", command, exitCode(err), want, said, got)
		}
	}
	const set = "sudo suffrage config set --local notify -"
	is(exitUsage, set, "notify test")
	is(exitUsage, set, "config set notify URL")
	is(exitUsage, "only the keys", "config set --local notify.urls URL")
	is(exitUsage, "only the keys", "config set --local notify URL URL URL")
	is(exitUsage, "sudo suffrage config set --local heartbeat_url -", "config set heartbeat_url URL")
	if os.Geteuid() == 0 {
		is(exitUsage, "URL 1: it names no service", "config set --local notify x-URL")
		is(exitUsage, "begins with https://", "config set --local heartbeat_url -")
		is(exitOK, "Set it on each voter", "config set --local heartbeat_url https://monitor.test/"+secretTopic)
		is(exitOK, "secrets.yaml", "config unset --local heartbeat_url")
		is(exitOK, `"notify": "[hidden]"`, "config set --local notify - -o json")
	} else {
		is(exitUsage, set, "config set --local notify URL")
		box.setOn(t, settings.Settings{Dir: dir})
	}
	is(exitFailed, "URL 1 (ntfy): not delivered", "notify test")
	is(exitOK, `"service": "ntfy"`, "notify test -o json")
	if box.count("test from h1") != 1 {
		t.Errorf("got %q", box.titles)
	}
	if os.Geteuid() == 0 {
		is(exitOK, "secrets.yaml", "config unset --local notify")
		is(exitUsage, set, "notify test")
	}
}
