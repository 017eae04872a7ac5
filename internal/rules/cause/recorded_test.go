package cause_test

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"

	"suffrage/internal/rules/cause/causetest"
)

// TestRecordedEvidence replays what mesh-tests/observe has measured on real etcd.
func TestRecordedEvidence(t *testing.T) {
	files, err := os.ReadDir("testdata")
	if err != nil || len(files) == 0 {
		t.Fatalf("no recordings: %v", err)
	}
	for _, file := range files {
		t.Run(file.Name(), func(t *testing.T) {
			content, err := os.ReadFile("testdata/" + file.Name())
			if err != nil {
				t.Fatal(err)
			}
			var cell causetest.Cell
			decoder := json.NewDecoder(bytes.NewReader(content))
			decoder.DisallowUnknownFields()
			if err := decoder.Decode(&cell); err != nil {
				t.Fatal(err)
			}
			if err := cell.Check(); err != nil {
				t.Error(err)
			}
		})
	}
}
