package fleet

import (
	"errors"
	"strings"
	"testing"

	"suffrage/membership/etcd"
)

func TestHostIsOutOfItsFleet(t *testing.T) {
	for name, c := range map[string]struct {
		listing listing
		want    bool
	}{
		"nobody answers":                   {listing{}, false},
		"its own list says so":             {listing{isOffOwnList: true}, true},
		"the only agent that answers":      {listing{refusals: 1}, true},
		"one agent against another":        {listing{refusals: 1, accepts: 1}, false},
		"one host has missed the new list": {listing{refusals: 2, accepts: 1}, true},
	} {
		if got := c.listing.isOut(); got != c.want {
			t.Errorf("%s: it is out: %t", name, got)
		}
	}
}

func TestListingIsUnknown(t *testing.T) {
	for name, c := range map[string]struct {
		listing listing
		want    bool
	}{
		"there is nobody to ask":      {listing{}, false},
		"nobody answers":              {listing{others: 3, silent: 3}, true},
		"one agent accepts it":        {listing{others: 3, silent: 2, accepts: 1}, false},
		"an agent tells of a restore": {listing{others: 3, silent: 2}, false},
	} {
		if got := c.listing.isUnknown(); got != c.want {
			t.Errorf("%s: it is unknown: %t", name, got)
		}
	}
}

func TestNoAnswerNamesAnotherCluster(t *testing.T) {
	off := removalAnswer{endpoint: "https://10.0.0.1:2379", err: errNothingListens}
	restored := removalAnswer{endpoint: "https://10.0.0.2:2379", err: &etcd.OtherClusterError{Cluster: "c2"}}
	broken := removalAnswer{endpoint: "https://10.0.0.3:2379", err: errors.New("bad certificate")}
	for want, failed := range map[string][]removalAnswer{
		"no etcd answers":                            {off},
		"etcd at 10.0.0.3: bad certificate":          {broken, off},
		"etcd at 10.0.0.2: it serves the cluster c2": {off, restored, broken},
	} {
		if got := explainNoAnswer(failed).Error(); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
