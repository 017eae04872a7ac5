// Package redact hides what looks like a secret in text that others wrote.
package redact

import (
	"regexp"
	"strings"

	"suffrage/internal/base/text"
)

// Hidden stands in the place of a secret.
const Hidden = "[hidden]"

// secretName ends the name of a flag, variable or field that holds a secret.
const secretName = `(?:password|passwd|token|secret|(?:secret|access|private|join|api)[_-]?key)`

// forms find secrets that this host does not know, such as those of other hosts. The first group stays.
// No form takes a quote, so JSON stays valid.
var forms = []*regexp.Regexp{
	regexp.MustCompile(`()\bAGE-SECRET-KEY-[\w-]+`),                                       // a backup key
	regexp.MustCompile(`()\bK10[0-9a-f]{64}[^\s"\\]*`),                                    // a token of K3s
	regexp.MustCompile(`()\b[a-z0-9]{6}\.[a-z0-9]{16}\b`),                                 // a bootstrap token
	regexp.MustCompile(`()\beyJ[\w-]+\.[\w-]+\.[\w-]+`),                                   // a token of Kubernetes
	regexp.MustCompile(`()\btskey-[\w-]+`),                                                // a key of Tailscale
	regexp.MustCompile(`()\b[a-z2-7]{56}\b`),                                              // a join code
	regexp.MustCompile(`(\b(?:Basic|Bearer) )[\w.+/=-]{8,}`),                              // an HTTP login
	regexp.MustCompile(`(://)[^\s/"\\]+@`),                                                // a login in a URL
	regexp.MustCompile(`(?i)(` + secretName + `(?:=|\\?": ?)\\?")[^"\\\n:,}\]][^"\\\n]*`), // name="value", "name": "value"
	regexp.MustCompile(`(?i)(` + secretName + `=|--[\w-]*` + secretName + ` )[^\s"\\]+`),
}

// base64Run is as long as a line of a private key in PEM. A fingerprint is shorter.
var base64Run = regexp.MustCompile(`[A-Za-z0-9+/]{48,}`)

// escape is one of JSON or of a quoted log value, such as \n. Quotes are left to the forms.
var escape = regexp.MustCompile(`\\(?:u[0-9a-f]{4}|[^"])`)

// Secrets hides text that looks like a secret. It looks between escapes, because the n of \n is no part of a word.
func Secrets(s string) string {
	var out strings.Builder
	from := 0
	for _, at := range escape.FindAllStringIndex(s, -1) {
		out.WriteString(hideBetweenEscapes(s[from:at[0]]) + s[at[0]:at[1]])
		from = at[1]
	}
	return out.String() + hideBetweenEscapes(s[from:])
}

// storedValue matches an object as a request to K3s's datastore has it, in etcd's form and in SQL's. It may be a Secret.
var storedValue = regexp.MustCompile(`\bvalue:"(?:[^"\\]|\\.)*"?|\[\d+(?: \d+){7,}\]?`)

// LogLine prepares a message of K3s's log to leave its host. The result is one line of plain text. hideOwn removes the secrets that
// this host knows, and may be nil.
func LogLine(message string, hideOwn func(string) string) string {
	if hideOwn != nil {
		message = hideOwn(message)
	}
	message = text.Line(storedValue.ReplaceAllLiteralString(message, Hidden))
	return Secrets(strings.Join(strings.Fields(message), " "))
}

func hideBetweenEscapes(s string) string {
	for _, form := range forms {
		s = form.ReplaceAllString(s, "${1}"+Hidden)
	}
	return base64Run.ReplaceAllStringFunc(s, func(run string) string {
		if run == strings.ToLower(run) { // a hash or a path
			return run
		}
		return Hidden
	})
}
