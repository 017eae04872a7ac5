package bundle

import (
	"path/filepath"
	"slices"
	"testing"

	"filippo.io/age"
)

func TestKeysThatCannotEncryptAreNotSaved(t *testing.T) {
	path, classic := filepath.Join(t.TempDir(), "recipients"), newKey(t).Recipients()
	hybrid, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	postQuantum := Recipients{hybrid.Recipient().String()}
	for _, usable := range []Recipients{nil, postQuantum, classic} {
		if err := usable.Save(path); err != nil {
			t.Fatal(err)
		}
	}
	if err := slices.Concat(classic, postQuantum).Save(path); err == nil {
		t.Error("it saved a classic and a post-quantum key, which age does not mix")
	}
	if kept, err := LoadRecipients(path); err != nil || !slices.Equal(kept, classic) {
		t.Errorf("the file has %d keys: %v", len(kept), err)
	}
}
