package kube

import (
	"errors"
	"testing"
	"time"
)

func TestDrainErrorNamesItsObstacle(t *testing.T) {
	const obstacle = "1 pod stays"
	for want, cause := range map[string]error{
		"drain h3: 1 pod stays":                      errors.New(obstacle),
		"drain h3: not done after 1m0s: 1 pod stays": &drainTimeoutError{after: time.Minute, waiting: obstacle},
	} {
		if err := (&DrainError{Host: "h3", Err: cause}); err.Error() != want || err.Obstacle() != obstacle {
			t.Errorf("%q with the obstacle %q, want %q", err, err.Obstacle(), want)
		}
	}
}
