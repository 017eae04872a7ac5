package incident

import (
	"strconv"
	"strings"
)

// This file takes lines apart. It runs for each line of two days, so it uses no regular expression.

// cutLogrus takes apart a line in K3s's own format: time="…" level=info msg="…" key=value.
func cutLogrus(line string) (level, message string, isValid bool) {
	_, rest, hasLevel := strings.Cut(line, `" level=`)
	level, rest, hasMessage := strings.Cut(rest, " msg=")
	if !hasLevel || !hasMessage {
		return "", "", false
	}

	if quoted := findQuoted(rest); quoted != "" {
		return level, unquote(quoted), true
	}
	message, _, _ = strings.Cut(rest, " ")
	return level, message, true
}

// findQuoted returns the quoted text with which s begins, or "".
func findQuoted(s string) string {
	if !strings.HasPrefix(s, `"`) {
		return ""
	}
	for i := 1; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
		case '"':
			return s[:i+1]
		}
	}
	return ""
}

// unquote removes Go's quotes from a text, if it has any.
func unquote(s string) string {
	unquoted, err := strconv.Unquote(s)
	if err != nil {
		return s
	}
	return unquoted
}

// cutKlog takes apart a line in the format of Kubernetes: E0103 03:12:00.000000     812 file.go:1] message.
func cutKlog(line string) (level byte, message string, isValid bool) {
	head, message, hasEnd := strings.Cut(line, "] ")
	const dateLength = len("E0103 03:12:00")
	if !hasEnd || len(head) < dateLength || !strings.Contains("IWEF", head[:1]) {
		return 0, "", false
	}

	file := strings.TrimLeft(head[1:], "0123456789:. ")
	return head[0], message, len(head)-len(file) >= dateLength && !strings.Contains(file, " ")
}

// dropFigures removes what differs between two repeats of one error: ports, times and IDs. Those are hexadecimal, and have a digit.
func dropFigures(s string) string {
	var kept strings.Builder
	kept.Grow(len(s))
	for i := 0; i < len(s); {
		end, hasDigit := i, false
		for ; end < len(s) && ('0' <= s[end] && s[end] <= '9' || 'a' <= s[end] && s[end] <= 'f'); end++ {
			hasDigit = hasDigit || s[end] <= '9'
		}

		if end = max(end, i+1); !hasDigit {
			kept.WriteString(s[i:end])
		}
		i = end
	}
	return kept.String()
}
