package backup

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"suffrage/internal/rules/retention"
	"suffrage/snapshots"
)

func TestStateOfARelease(t *testing.T) {
	s, err := loadState("../../../mesh-tests/formats/testdata/stored/c4f9becb/data/snapshots")
	must(t, err)

	if s.Snapshot == nil || s.Snapshot.Path != "data/snapshots/newest.db" {
		t.Errorf("its snapshot is %+v", s.Snapshot)
	}
	if s.Secrets != "digest" || !slices.Equal(s.ShortOfSpace, []string{"h2"}) {
		t.Errorf("read %+v", s)
	}
}

// h1 has sent one bundle to h2 and to a bucket, and has proven it. The release took the times from the machine's clock.
func TestReceiptsOfARelease(t *testing.T) {
	const stored, name = "../../../mesh-tests/formats/testdata/stored/e338c087", "20260301T120000Z_h1_5.age"
	s, err := loadState(stored + "/data/snapshots")
	must(t, err)
	held, err := os.ReadFile(filepath.Join(CopiesDir(stored+"/h2"), name))
	must(t, err)

	if s.Snapshot == nil || s.Snapshot.Path != "data/snapshots/20260301T120000Z_h1_5.db" || s.Proven.IsZero() {
		t.Errorf("read %+v", s)
	}
	places := s.placesOf(name, receipt.isGood)
	if s.newest(receipt.isGood) != name || !slices.Equal(places, []string{"h2", "https://s3.example/backups"}) {
		t.Errorf("the newest bundle is %q, and %s has intact copies at %q", s.newest(receipt.isGood), name, places)
	}
	for _, r := range s.Copies {
		if r.Size != int64(len(held)) || r.SHA256 != fmt.Sprintf("%x", sha256.Sum256(held)) || r.Read.IsZero() {
			t.Errorf("the receipt %+v does not fit the copy on h2", r)
		}
	}
}

// h1 has sent four bundles to h2 and to a bucket, and has proven the first. The release noted only the time of that proof.
func TestKindsAndDoubtsOfARelease(t *testing.T) {
	s, err := loadState("../../../mesh-tests/formats/testdata/stored/b39428a9/data/snapshots")
	must(t, err)

	var got []retention.Backup
	for _, r := range s.Copies {
		b := r.backup()
		b.Size = 0
		got = append(got, b)
	}
	var want []retention.Backup
	for _, b := range []retention.Backup{
		{Kind: retention.Scheduled, Proven: true},
		{Kind: retention.Extra},
		{Kind: retention.Scheduled, Doubt: "no-quorum"},
		{Kind: retention.Scheduled, Doubt: "data-differ"},
	} {
		want = append(want, b, b)
	}
	if !slices.Equal(got, want) || s.Kind != retention.Scheduled || s.Snapshot.Doubt != snapshots.DataDiffer {
		t.Errorf("read %+v, and the snapshot %+v", got, s.Snapshot)
	}
}
