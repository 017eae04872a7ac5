package membership

import (
	"encoding/json"
	"os"
	"testing"

	"suffrage/fitness"
)

// readStoredSwap returns the swap that a release has stored.
func readStoredSwap(t *testing.T, release string) (op Operation) {
	t.Helper()
	stored, err := os.ReadFile("../mesh-tests/formats/testdata/stored/" + release + "/etcd.json")
	if err != nil {
		t.Fatal(err)
	}
	var keys map[string]string
	if err := json.Unmarshal(stored, &keys); err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal([]byte(keys["/suffrage/operations/20260301t120000-1"]), &op); err != nil {
		t.Fatal(err)
	}
	return op
}

func TestModeOfASwapOfARelease(t *testing.T) {
	for release, want := range map[string]bool{"e338c087": false, "b39428a9": true} {
		if op := readStoredSwap(t, release); op.facts().ranActive != want {
			t.Errorf("%s: the swap has run in mode active: %t", release, !want)
		}
	}
}

func TestLevelsOfARelease(t *testing.T) {
	op := readStoredSwap(t, "e338c087")
	for _, tt := range []struct {
		role   levelRole
		signal fitness.Signal
		want   level
	}{
		{incomingLevel, fitness.WALFsync, level{0.001, 0.002}},
		{outgoingLevel, fitness.WALFsync, level{0.03, 0.04}},
		{setbackLevel, fitness.WALFsync, level{0.05, 0.06}},
		{undoneLevel, fitness.WALFsync, level{0.07, 0.08}},
		{incomingLevel, fitness.Memory, level{badness(fitness.Memory, 2<<30), badness(fitness.Memory, 1<<30)}},
	} {
		if got, isStored := op.storedLevel(tt.role, tt.signal); !isStored || got != tt.want {
			t.Errorf("%s%s: read %v, want %v", tt.role, tt.signal, got, tt.want)
		}
	}
}
