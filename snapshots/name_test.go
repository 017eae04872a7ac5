package snapshots

import "testing"

func TestNameWithDomain(t *testing.T) {
	if n, err := ParseName("20260806T120000Z_h3.home.example_48213.db"); err != nil || n.Host != "h3.home.example" {
		t.Errorf("%+v, %v", n, err)
	}
}
