package k3sconfig

import (
	"cmp"
	"context"
	"regexp"
	"strconv"
	"strings"

	"suffrage/internal/base/redact"
	"suffrage/internal/base/text"
)

// maxErrorLine is in bytes. The text goes into an operation's record.
const maxErrorLine = 240

// LastError returns the last reason in K3s's log for which it exited, or else the last error. The result is one short
// line, without the secrets of these settings, and without what looks like a secret.
func (s Settings) LastError(log string) string {
	return text.CutMiddle(redact.LogLine(findLastError(log), s.RedactSecrets), maxErrorLine/4, maxErrorLine)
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
