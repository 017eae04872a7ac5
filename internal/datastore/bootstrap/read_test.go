package bootstrap_test

import (
	"os"
	"path/filepath"
	"testing"

	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/datastore/bootstrap/bootstraptest"
)

func TestOnlyTheNewestTokenOpens(t *testing.T) {
	database := filepath.Join(t.TempDir(), "db")
	bootstraptest.Rotate(t, database, "old")
	bootstraptest.Rotate(t, database, "new")
	records, err := bootstrap.Read(t.Context(), database)
	if err != nil || len(records) != 1 {
		t.Fatalf("%d records, %v", len(records), err)
	}
	records[bootstrap.Key("damaged")] = []byte("salt:AAAA")
	for token, want := range map[string]bool{"new": true, "K10abc::server:new": true, "old": false, "": false, "damaged": false} {
		if records.OpensWith(token) != want {
			t.Errorf("%q opens the datastore: %t", token, !want)
		}
	}
	if err := os.Truncate(database, int64(2*os.Getpagesize())); err != nil {
		t.Fatal(err)
	}
	if _, err := bootstrap.Read(t.Context(), database); err == nil {
		t.Error("a truncated database was read")
	}
}
