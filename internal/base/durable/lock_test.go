package durable

import (
	"errors"
	"strings"
	"testing"
)

func TestLockKeepsOthersOut(t *testing.T) {
	dir := t.TempDir()
	unlock, err := TryLock(dir)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := TryLock(dir); !errors.Is(err, ErrLocked) {
		t.Errorf("a second lock: %v", err)
	}
	unlock()
	if unlock, err = TryLock(dir); err != nil {
		t.Fatalf("a lock after the first has ended: %v", err)
	}
	unlock()
}

func TestReadAllHasALimit(t *testing.T) {
	for size, fits := range map[int]bool{1024: true, 1025: false} {
		if _, err := ReadAll(strings.NewReader(strings.Repeat("x", size)), 1024); (err == nil) != fits {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
}
