package backup

import (
	"slices"
	"testing"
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
