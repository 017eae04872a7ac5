package install

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"suffrage/internal/base/procedure"
)

func TestJournalOfARelease(t *testing.T) {
	for release, want := range map[string]leaveState{
		"375f8003": {Host: "h1", Signed: true, HasAuthority: true, Unlisted: true},
		"a3dc12c9": {Host: "h1", Signed: true, HasAuthority: true, Remaining: []string{"h2", "h3"}, InOtherCluster: true},
		"e338c087": {Host: "h1", Signed: true, HoldsK3s: true},
	} {
		var got leaveState
		_, err := procedure.Journal("../../../mesh-tests/formats/testdata/stored/"+release+"/data-procedure").Load(leaveName, &got)
		if err != nil || !cmp.Equal(got, want) {
			t.Errorf("%s: read %+v, want %+v: %v", release, got, want, err)
		}
	}
}
