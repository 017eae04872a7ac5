package host

import (
	"testing"

	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
)

// The promoted host gets the same list as the server would from the same config.yaml. So does the next one.
func TestListCombinesAsOnTheServers(t *testing.T) {
	const newer = "disable: [metrics-server]"
	server := newK3sFiles(t, "config.yaml", "disable: [coredns]", "config.yaml.d/50.yaml", "disable+: [local-storage]")
	server.flags = "--disable traefik --disable servicelb"

	sent := server.bundle()
	want := server.put("config.yaml", newer).bundle()

	for range 2 {
		in := newIncoming(t, sent)
		give(t, in.server(), in.start())
		sent = in.bundle()

		in.put("config.yaml", newer)
		in.must(in.unit().request(t.Context(), durable.Folder{}, in.path("config.yaml.d"), additions.Voter, additions.Request{}))
		in.hasSettingsOf(want)
	}
}

func TestCrashWhileHidingDropsNothing(t *testing.T) {
	for crashAt, crashed := 0, true; crashed; crashAt++ {
		h := newK3sFiles(t, "config.yaml.d/"+carriedFile, "cluster-domain: carried\nsecrets-encryption: true")
		update := func(f durable.Folder, own string) {
			h.put("config.yaml", own)
			h.must(h.unit().request(t.Context(), f, h.path("config.yaml.d"), additions.Voter, additions.Request{}))
		}
		update(durable.Folder{}, "")

		steps := 0
		crashing := durable.Folder{Before: func(what string) {
			if steps++; steps > crashAt {
				panic(what)
			}
		}}
		func() {
			defer func() { _, crashed = recover().(string) }()
			update(crashing, "cluster-domain: newer")
		}()

		update(durable.Folder{}, "")
		if got := h.keys(); got != "cluster-domain secrets-encryption" {
			t.Fatalf("after %d steps K3s gets only %s", crashAt, got)
		}
	}
}
