package cause

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// joinSentences leaves out the empty ones.
func joinSentences(sentences ...string) string {
	return strings.Join(slices.DeleteFunc(slices.Clone(sentences), func(s string) bool { return s == "" }), " ")
}

// sentenceIf returns "" unless the condition holds.
func sentenceIf(holds bool, format string, values ...any) string {
	if !holds {
		return ""
	}
	return fmt.Sprintf(format, values...)
}

func formatRepeats(n int) string {
	if n == 1 {
		return "once"
	}
	return fmt.Sprintf("%d times", n)
}

func formatShare(share float64) string { return fmt.Sprintf("%.0f%%", 100*share) }

// formatExcess says by how much a time misses its limit. It rounds down.
func formatExcess(took, limit, guidance Millis) string {
	name := "etcd's guidance"
	if limit != guidance {
		name = "the limit"
	}

	times := float64(10*took/limit) / 10
	if times >= 10 {
		times = math.Floor(times)
	}
	if times <= 1 {
		return fmt.Sprintf("more than %s of %s", name, limit)
	}
	return fmt.Sprintf("at least %g times %s of %s", times, name, limit)
}
