package snapshots

import (
	"slices"
	"testing"

	"suffrage/internal/rules/retention"
)

func TestRecordsOfARelease(t *testing.T) {
	listed, err := list("../mesh-tests/formats/testdata/stored/b39428a9/data/snapshots")
	if err != nil {
		t.Fatal(err)
	}
	files, _ := inventory(listed, nil)
	var got []saveRecord
	for _, f := range files {
		if f.record.Elapsed <= 0 || f.record.Uptime <= 0 {
			t.Errorf("%s has the stamp %+v", f.Name(), f.record.Stamp)
		}
		f.record.Stamp = retention.Stamp{}
		got = append(got, f.record)
	}

	want := []saveRecord{
		{Kind: retention.Scheduled, Member: "a1"},
		{Kind: retention.Extra, Member: "a1"},
		{Kind: retention.Scheduled, Member: "a1", Doubt: NoQuorum, NoQuorum: true},
		{Kind: retention.Scheduled, Member: "a1", Doubt: DataDiffer},
	}
	if !slices.Equal(got, want) {
		t.Errorf("read %+v", got)
	}
}
