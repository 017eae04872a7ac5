package life

import (
	"strings"
	"testing"
	"time"
)

func TestAHostRunsOneUnitOfK3s(t *testing.T) {
	for _, tt := range []struct {
		states         string
		isServer, want bool
	}{
		{"active inactive", true, true},
		{"failed active", false, true},
		{"active inactive", false, false},
		{"active active", true, false},
		{"activating active", false, false}, // a server that keeps crashing beside the agent
		{"activating inactive", true, false},
		{"inactive inactive", false, false},
		{"active", true, false},
	} {
		if err := checkUnitStates(strings.Fields(tt.states), tt.isServer); (err == nil) != tt.want {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}

func TestPodWritesAreSummarized(t *testing.T) {
	const log = `T stdout F 1000000000 write 5 an earlier step
T stdout F 9000000000 write 5
T stdout F 3000000000 write 5
T stdout F 4000000000 write 5 connection refused
T stdout F 90000000000 write 5`
	since := time.Unix(2, 0)
	writes := parsePodWrites(log, since)
	if failed, gap := summarizePodWrites(writes, since); len(writes) != 3 || failed != 1 || gap != 6*time.Second {
		t.Errorf("%d of %d writes have failed, and the gap is %s", failed, len(writes), gap)
	}
}
