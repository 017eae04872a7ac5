package journal

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"suffrage/membership/host"
)

// maxRecentLines is how many lines Unit.Log returns at most.
const maxRecentLines = 500

// Unit is a unit of systemd with its log.
type Unit struct{ host.Systemd }

// Log returns the newest lines that the unit has logged since a time, the oldest first. Unlike Read it trusts the dates, so it
// is only for the last minutes.
func (u Unit) Log(ctx context.Context, since time.Time) (string, error) {
	// Without --reverse, journalctl counts its lines forwards from --since.
	arguments := []string{"--quiet", "--output=cat", "--reverse", fmt.Sprint("--lines=", maxRecentLines),
		"--unit=" + u.Name, fmt.Sprint("--since=@", since.Unix())}
	var newestFirst strings.Builder
	err := runJournalctl(ctx, arguments, func(output io.Reader) bool {
		_, err := io.Copy(&newestFirst, output)
		return err == nil
	})
	if err != nil {
		return "", fmt.Errorf("read the log of %s: %w", u.Name, err)
	}

	lines := slices.Collect(strings.Lines(newestFirst.String()))
	slices.Reverse(lines)
	return strings.Join(lines, ""), nil
}
