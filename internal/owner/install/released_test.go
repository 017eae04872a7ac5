package install

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"suffrage/internal/base/procedure"
)

func TestJournalOfARelease(t *testing.T) {
	var got leaveState
	_, err := procedure.Journal("../../../mesh-tests/formats/testdata/stored/375f8003/data-procedure").Load(leaveName, &got)
	if want := (leaveState{Host: "h1", Signed: true, HasAuthority: true, Unlisted: true}); err != nil || !cmp.Equal(got, want) {
		t.Errorf("read %+v, want %+v: %v", got, want, err)
	}
}
