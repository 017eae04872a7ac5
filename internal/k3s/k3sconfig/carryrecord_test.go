package k3sconfig_test

import (
	"testing"

	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3stest"
)

func TestCrashWhileHidingDropsNothing(t *testing.T) {
	for crashAt, crashed := 0, true; crashed; crashAt++ {
		h := k3stest.NewFiles(t, "config.yaml.d/"+string(additions.Carried), "cluster-domain: carried\nsecrets-encryption: true")
		update := func(f durable.Folder, own string) {
			h.Put("config.yaml", own)
			h.Must(h.Unit().UpdateVoter(t.Context(), f, h.Path("config.yaml.d")))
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
		if got := h.Keys(); got != "cluster-domain secrets-encryption" {
			t.Fatalf("after %d steps K3s gets only %s", crashAt, got)
		}
	}
}
