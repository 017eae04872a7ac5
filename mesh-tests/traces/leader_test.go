package main

import (
	"strings"
	"testing"
)

// On slow links each leader move makes writes hang, so three swaps need only one.
func TestLeaderMovesOnce(t *testing.T) {
	for _, laptops := range [][]string{
		{"link=wifi-far", "link=wifi-far", "link=lte"},
		{"link=lte", "link=wifi-far", "link=wifi-far"},
	} {
		w := testWorld(t, "fleet flavour=k3s\n", append(laptops, "memory=4GB", "memory=4GB", "memory=4GB")...)
		w.timeout = 5
		c := &controller{cluster: newCluster(w), calm: calmRound, verbose: true}
		_, err := c.run()
		moves := len(c.leaderMoves) + strings.Count(c.log.String(), "step: move-leader")
		if err != nil || len(c.operations) != 3 || moves != 1 || c.raft.leader < len(laptops) {
			t.Errorf("%v: %d operations and %d leader moves: %v\n%s", laptops, len(c.operations), moves, err, &c.log)
		}
	}
}
