package host

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"suffrage/internal/base/redact"
	"suffrage/internal/base/text"
)

const (
	// joinWatchTime is how long after an order to start the agent looks for K3s's errors.
	joinWatchTime = time.Hour
	// logInterval is the time between two reads of the log of one process.
	logInterval = 10 * time.Second
	// logTimeout keeps a slow journal from delaying the server's facts.
	logTimeout = 2 * time.Second
	// maxJoinError is in bytes. The text goes into the operation's record.
	maxJoinError = 240
)

// Log returns the newest lines that the unit has logged since a time, the oldest first.
func (u Systemd) Log(ctx context.Context, since time.Time) (string, error) {
	// Without --reverse, journalctl counts its lines forwards from --since.
	out, err := exec.CommandContext(ctx, "journalctl", "--quiet", "--output=cat", "--reverse", "--lines=500",
		"--unit="+u.Name, fmt.Sprintf("--since=@%d", since.Unix())).Output()
	if err != nil {
		return "", fmt.Errorf("host: read the log of %s: %w", u.Name, err)
	}

	lines := slices.Collect(strings.Lines(string(out)))
	slices.Reverse(lines)
	return strings.Join(lines, ""), nil
}

// joinErrorCache caches K3s's last error, because Facts runs several times a second.
type joinErrorCache struct {
	mu          sync.Mutex
	since, read time.Time
	unit        UnitState
	text        string
}

// readJoinError returns the last error that K3s has logged since the order to start, without secrets.
// It is empty if there is none, or if the log cannot be read.
func (s *Server) readJoinError(ctx context.Context, since time.Time, unit UnitState) string {
	k, w := s.options.K3s, &s.joinErrorCache
	if k.Log == nil || time.Since(since) > joinWatchTime {
		return ""
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.since.Equal(since) && w.unit == unit && time.Since(w.read) < logInterval {
		return w.text
	}
	w.since, w.unit, w.read, w.text = since, unit, time.Now(), ""
	ctx, cancel := context.WithTimeout(ctx, logTimeout)
	defer cancel()
	settings, err := k.readSettings(ctx)
	if err != nil {
		return "" // its secrets are unknown
	}
	if log, err := k.Log(ctx, since); err == nil {
		w.text = settings.LastError(log)
	}
	return w.text
}

// LastError returns the last reason in K3s's log for which it exited, or else the last error. The result is one short
// line, without the secrets of these settings, and without what looks like a secret.
func (s Settings) LastError(log string) string {
	return text.CutMiddle(redact.LogLine(findLastError(log), s.RedactSecrets), maxJoinError/4, maxJoinError)
}

// errorLine matches an error of K3s itself, which logs with logrus. Of the embedded Kubernetes it matches only the error that
// ends the controller manager, and so K3s. A network that does not fit the Nodes leaves no other reason.
var errorLine = regexp.MustCompile(`(?m)(\blevel=(?:fatal|error) msg|"Error building controllers" err)=("(?:[^"\\\n]|\\.)*"|\S+)`)

// shutdownPrefix begins the error with which newer releases give up (K3s's pkg/signals). The errors after it only say
// that something was canceled.
const shutdownPrefix = "Shutdown request received: "

// findLastError returns the last reason in a log for which K3s exited, or else the last error.
func findLastError(log string) string {
	var exit, other string
	for _, m := range errorLine.FindAllStringSubmatch(log, -1) {
		message, shutsDown := strings.CutPrefix(unquote(m[2]), shutdownPrefix)
		message = unquote(message)
		if isFatal := m[1] != "level=error msg"; shutsDown || isFatal && !strings.HasSuffix(message, context.Canceled.Error()) {
			exit = message
		}
		other = message
	}
	return strings.Join(strings.Fields(cmp.Or(exit, other)), " ")
}

// unquote removes Go's quotes from a text, if it has any.
func unquote(s string) string {
	if unquoted, err := strconv.Unquote(s); err == nil {
		return unquoted
	}
	return s
}

// secretPatterns match a full token of K3s, a key of Tailscale, and the password in a URL.
var secretPatterns = regexp.MustCompile(`K10[0-9a-f]{64}\S*|\btskey-\S+|joinKey=[^\s,]+|[^\s/:]+:[^\s/]+@`)

// RedactSecrets removes K3s's secrets from a message.
func (s Settings) RedactSecrets(message string) string {
	const hidden = "[secret]"
	for _, flag := range []string{"token", "agent-token", "vpn-auth", "etcd-s3-secret-key", "etcd-s3-session-token"} {
		for _, v := range s[flag] {
			secrets := []string{v.Value}
			if _, password, is := strings.Cut(v.Value, "::server:"); is {
				secrets = append(secrets, password)
			}
			for _, secret := range secrets {
				if secret != "" {
					message = strings.ReplaceAll(message, secret, hidden)
				}
			}
		}
	}
	for _, flag := range []string{"token-file", "agent-token-file", "vpn-auth-file"} {
		data, _ := readSmallFile(s.Last(flag).Value) // what root cannot read, K3s cannot log
		if secret := strings.TrimSpace(string(data)); secret != "" {
			message = strings.ReplaceAll(message, secret, hidden)
		}
	}
	return secretPatterns.ReplaceAllLiteralString(message, hidden)
}
