package readdress

import (
	"net/netip"
	"slices"
	"testing"

	"suffrage/internal/base/procedure"
)

func TestJournalOfARelease(t *testing.T) {
	var got stored
	_, err := procedure.Journal("../../../mesh-tests/formats/testdata/stored/37b5dc20/data-procedure").Load(procedureName, &got)
	must(t, err)
	if !slices.Equal(got.Former, []netip.Addr{netip.MustParseAddr("192.0.2.1")}) || !slices.Equal(got.FormerHolders, []string{"a2"}) {
		t.Errorf("read %+v, want the address 192.0.2.1 and the member a2", got)
	}
}
