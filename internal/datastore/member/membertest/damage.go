package membertest

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"
)

// Damage replaces a text in a member's database by another of the same length, as a
// bad disk would. The member may run: etcd reads its database through the page cache.
func Damage(t testing.TB, dataDir, text, by string) {
	t.Helper()
	file := filepath.Join(dataDir, "member", "snap", "db")
	db, err := os.OpenFile(file, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	done, now := false, make([]byte, len(text))
	for until := time.Now().Add(Patience); ; time.Sleep(100 * time.Millisecond) {
		data, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		found := false
		for at := bytes.Index(data, []byte(text)); at >= 0; at = bytes.Index(data, []byte(text)) {
			// etcd may have used the page for something else since, and without that the member could not go on.
			_, err := db.ReadAt(now, int64(at))
			if err == nil && string(now) == text {
				_, err = db.WriteAt([]byte(by), int64(at))
			}
			if err != nil {
				t.Fatal(err)
			}
			copy(data[at:], by)
			found = true
		}
		// etcd may have copied a page between the read and the write: look again.
		if done = done || found; done && !found {
			return
		}
		if time.Now().After(until) {
			t.Fatalf("%s does not hold %q, or again and again", file, text)
		}
	}
}
