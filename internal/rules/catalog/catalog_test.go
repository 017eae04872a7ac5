package catalog

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"suffrage/internal/rules/drastic"
)

func TestErrorsNameTheirCause(t *testing.T) {
	for _, c := range []struct {
		message, want string
		// anywhere is true if the error counts although it neither ends nor blocks K3s.
		anywhere bool
	}{
		{"write db: no space left on device", "disk-full", false},
		{"error in txn: database or disk is full", "disk-full", true},
		{"read /db/wal: input/output error", "disk-fails", false},
		{"preparing server: etcdserver: mvcc: database space exceeded", "database-full", true},
		{"fatal error: runtime: out of memory", "memory", false},
		{"walpb: crc mismatch", "damaged-data", false},
		{"error while range on /registry/pods/: database disk image is malformed", "damaged-data", true},
		{"Failed to test etcd connection: this server is not a member of the etcd cluster. Found [a], expect: b", "not-a-member", false},
		{"Failed to test data store connection: this server is a not a member of the etcd cluster", "not-a-member", false},

		{"inotify_add_watch: no space left on device", "", false},
		{"timed out waiting for the condition", "", false},
	} {
		if got := MatchError(c.message); got != c.want {
			t.Errorf("%s: got %q, want %q", c.message, got, c.want)
		}
		if got := MatchDatastoreError(c.message) != ""; got != c.anywhere {
			t.Errorf("%s: it counts anywhere: %t", c.message, got)
		}
	}
}

func TestEveryRowIsComplete(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/6-other/observe.md")
	if err != nil {
		t.Fatal(err)
	}

	for _, r := range Table {
		now, afterwards := r.Advise("h1").Plain(), r.AdviseAfterwards("h1").Plain()
		if r.Name != "unknown" && (now == "" || afterwards == "") {
			t.Errorf("%s has no remedy", r.Name)
		}
		if all := fmt.Sprintf(r.Summary, "h1") + now + afterwards; strings.Contains(all, "%") || strings.Contains(all, "HOST") {
			t.Errorf("%s has a wrong format: %s", r.Name, all)
		}
		if r.HasErrors() != (r.Because != "") {
			t.Errorf("%s needs both errors and Because, or neither", r.Name)
		}
		if Find(r.Name).Summary != r.Summary {
			t.Errorf("%s has two rows", r.Name)
		}
		if !strings.Contains(string(manual), "| `"+r.Name+"` |") {
			t.Errorf("%s is in no table of docs/6-other/observe.md", r.Name)
		}
	}
}

func TestOnlyRepairsCanLoseData(t *testing.T) {
	for _, r := range Table {
		held := r.AdviseWithRepairs("h1", Etcd, drastic.Trouble{})
		for _, remedy := range []string{r.Advise("h1").Plain(), r.AdviseAfterwards("h1").Plain(), held.Plain()} {
			for _, danger := range []string{"restore", "reset", "empty", "delete ", "wipe", "aside"} {
				if strings.Contains(strings.ToLower(remedy), danger) {
					t.Errorf("%s says %q, so that step belongs into Repairs: %s", r.Name, danger, remedy)
				}
			}
		}

		for _, repair := range r.Repairs {
			if repair.Risk == "" {
				t.Errorf("%s has a repair without a risk", r.Name)
			}
		}
	}
}
