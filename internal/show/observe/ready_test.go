package observe

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// Each script has the answers of the API server: + is ready, - is not, and ? never comes.
func TestOnlyAFailureThatLastsCounts(t *testing.T) {
	for script, isUnready := range map[string]bool{
		"+": false, "-": true, "++-": false, "+--": true, "--+": false, "+-+-": false, "--?": true, "+-?": false,
	} {
		synctest.Test(t, func(t *testing.T) {
			left := script
			result := watchReadiness(t.Context(), func(ctx context.Context) error {
				answer := left[0]
				left = left[1:]
				switch answer {
				case '-':
					return errors.New("not ready")
				case '?':
					<-ctx.Done()
				}
				return ctx.Err()
			})

			time.Sleep(time.Duration(len(script))*readyInterval - readyInterval/2)
			if got := result(); (got != "") != isUnready {
				t.Errorf("%s: got %q", script, got)
			}
		})
	}
}
