package observe

import (
	"testing"
	"time"
)

// historyOf has a state for each second: "1" serves reads with a leader, "0" has no leader, and "-" does not answer.
func historyOf(seconds string) (h raftHistory) {
	var applied uint64
	for i, state := range seconds {
		at := time.Unix(int64(i), 0)
		if state == '1' {
			h.served, applied = append(h.served, at), uint64(i)
		}
		if state != '-' {
			h.states = append(h.states, raftState{at: at, leader: uint64(state - '0'), applied: applied})
		}
	}
	return h
}

func TestOnlyAVoterThatIsCutOffCountsAsLeaderless(t *testing.T) {
	for _, test := range []struct {
		why, voter, others string
		leaderless, stuck  time.Duration
	}{
		{"healthy", "11111111", "11111111", 0, 0},
		{"cut off", "11000000", "11111111", 5 * time.Second, 5 * time.Second},
		{"an election", "10000001", "10000011", 0, 0},
		{"the others are down", "00000000", "--------", 0, 0},
		{"all peer ports are closed", "00000000", "00000000", 7 * time.Second, 0},
	} {
		h := historyOf(test.voter)
		all := []raftHistory{h, historyOf(test.others), historyOf(test.others)}
		if leaderless, stuck := h.timeWithoutLeader(all, 5*time.Second), h.timeStuck(all); leaderless != test.leaderless || stuck != test.stuck {
			t.Errorf("%s: without a leader for %v, and stuck for %v", test.why, leaderless, stuck)
		}
	}
}
