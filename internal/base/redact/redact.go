// Package redact hides what looks like a secret in text that others wrote.
package redact

import (
	"regexp"
	"slices"
	"strings"

	"suffrage/internal/base/text"
)

// Hidden stands in the place of a secret.
const Hidden = "[hidden]"

// secretName ends the name of a flag, variable or field that holds a secret.
const secretName = `(?:password|passwd|token|secret|(?:secret|access|private|join|api)[_-]?key)`

// form finds one kind of secret. The first group of its pattern stays.
type form struct {
	pattern *regexp.Regexp
	// mayMatch gets the text in upper case. It is far faster than the pattern, and spares most lines of a log.
	mayMatch func(string) bool
}

// forms find secrets that this host does not know, such as those of other hosts. No form takes a quote, so JSON stays valid.
var forms = []form{
	{regexp.MustCompile(`()\bAGE-SECRET-KEY-[\w-]+`), has("SECRET")},                     // a backup key
	{regexp.MustCompile(`()\bK10[0-9a-f]{64}[^\s"\\]*`), has("K10")},                     // a token of K3s
	{regexp.MustCompile(`()\b[a-z0-9]{6}\.[a-z0-9]{16}\b`), hasRunOf(16)},                // a bootstrap token
	{regexp.MustCompile(`()\beyJ[\w-]+\.[\w-]+\.[\w-]+`), has("EYJ")},                    // a token of Kubernetes
	{regexp.MustCompile(`()\btskey-[\w-]+`), has("TSKEY")},                               // a key of Tailscale
	{regexp.MustCompile(`()\b[a-z2-7]{56}\b`), hasRunOf(56)},                             // a join code
	{regexp.MustCompile(`(\b(?:Basic|Bearer) )[\w.+/=-]{8,}`), has("BASIC ", "BEARER ")}, // an HTTP login
	{regexp.MustCompile(`(://)[^\s/"\\]+@`), has("@")},                                   // a login in a URL
	// name="value", "name": "value"
	{regexp.MustCompile(`(?i)(` + secretName + `(?:=|\\?": ?)\\?")[^"\\\n:,}\]][^"\\\n]*`), hasSecretName},
	{regexp.MustCompile(`(?i)(` + secretName + `=|--[\w-]*` + secretName + ` )[^\s"\\]+`), hasSecretName},
}

// hasSecretName also knows the sign for kelvin, which (?i) takes as a K.
var hasSecretName = has("PASSW", "SECRET", "TOKEN", "KEY", "\u212a")

func has(words ...string) func(string) bool {
	return func(s string) bool {
		return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(s, word) })
	}
}

// hasRunOf looks for so many characters of base64 in a row.
func hasRunOf(length int) func(string) bool {
	return func(s string) bool {
		run := 0
		for i := 0; i < len(s) && run < length; i++ {
			run++
			if !isUpperBase64(s[i]) {
				run = 0
			}
		}
		return run == length
	}
}

func isUpperBase64(c byte) bool {
	isUpper, isDigit := 'A' <= c && c <= 'Z', '0' <= c && c <= '9'
	return isUpper || isDigit || c == '+' || c == '/'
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
	upper := strings.ToUpper(s) // hiding a secret makes no new one
	for _, form := range forms {
		if form.mayMatch(upper) {
			s = form.pattern.ReplaceAllString(s, "${1}"+Hidden)
		}
	}
	if !hasRunOf(48)(upper) {
		return s
	}
	return base64Run.ReplaceAllStringFunc(s, func(run string) string {
		if run == strings.ToLower(run) { // a hash or a path
			return run
		}
		return Hidden
	})
}
