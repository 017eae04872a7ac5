package member

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestUnreadableLogIsNotToBeMovedAside(t *testing.T) {
	dir := t.TempDir()
	wal := filepath.Join(dir, "member", "wal")
	if err := errors.Join(os.Mkdir(filepath.Dir(wal), 0o700), os.Symlink("wal", wal)); err != nil { // a loop stops root too
		t.Fatal(err)
	}
	err := checkDatastore(Config{DataDir: dir}, Start{})
	if err == nil || !strings.Contains(err.Error(), wal) || strings.Contains(err.Error(), "aside") {
		t.Errorf("got %v", err)
	}
}
