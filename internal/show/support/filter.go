package support

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"suffrage/internal/base/config"
	"suffrage/internal/host/secret"
	"suffrage/internal/host/services"
	"suffrage/internal/service/inherit"
	"suffrage/membership/host"
	"suffrage/snapshots"
)

const hidden = "[hidden]"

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

// hideForms hides text that looks like a secret. It looks between escapes, because the n of \n is no part of a word.
func hideForms(s string) string {
	var out strings.Builder
	from := 0
	for _, at := range escape.FindAllStringIndex(s, -1) {
		out.WriteString(hideBetweenEscapes(s[from:at[0]]) + s[at[0]:at[1]])
		from = at[1]
	}
	return out.String() + hideBetweenEscapes(s[from:])
}

func hideBetweenEscapes(s string) string {
	for _, form := range forms {
		s = form.ReplaceAllString(s, "${1}"+hidden)
	}
	return base64Run.ReplaceAllStringFunc(s, func(run string) string {
		if run == strings.ToLower(run) { // a hash or a path
			return run
		}
		return hidden
	})
}

// requestField is where etcd logs a slow or failed request, with its keys and sometimes its values.
var requestField = regexp.MustCompile(`("(?:request|request content|response|value)": ?")(?:[^"\\\n]|\\.)*`)

func hideRequests(log string) string { return requestField.ReplaceAllString(log, "${1}"+hidden) }

// filter returns a function that hides secrets. It works even with an error, which says that some are unknown.
func (h Host) filter(ctx context.Context) (hide func(string) string, err error) {
	inherited := inherit.Files{Dir: h.Dir, Kept: h.Kept}
	bucket, bucketErr := inherited.Bucket(snapshots.Config{})
	own, err := secret.Load(h.Dir)
	if err == nil {
		own.Notify, err = inherited.URLs()
	}
	if err == nil {
		own.HeartbeatURL, err = inherited.HeartbeatURL()
	}
	values, files, k3sErr := h.k3sSecrets(ctx)
	err = cmp.Or(h.SettingsErr, err, bucketErr, k3sErr)
	for _, file := range slices.Concat(files, h.SecretFiles) {
		data, readErr := config.ReadFile(file)
		if file != "" && !errors.Is(readErr, fs.ErrNotExist) {
			err = cmp.Or(err, readErr)
		}
		values = append(values, strings.TrimSpace(string(data)))
	}
	for _, v := range values { // K10HASH::USER:PASSWORD also works without its start
		if parts := strings.SplitN(v, ":", 4); len(parts) == 4 && parts[1] == "" {
			values = append(values, parts[3])
		}
	}
	slices.SortFunc(values, func(a, b string) int { return cmp.Compare(len(b), len(a)) })
	var pairs []string
	for _, v := range values {
		if v != "" {
			quoted := strconv.Quote(v) // as a log has it
			pairs = append(pairs, v, hidden, quoted[1:len(quoted)-1], hidden)
		}
	}
	known := strings.NewReplacer(pairs...)
	return func(s string) string { return hideForms(known.Replace(bucket.Secrets().Redact(own.Redact(s)))) }, err
}

// k3sFlags hold secrets. With "-file" they name a file that holds one.
var k3sFlags = []string{"token", "agent-token", "vpn-auth", "etcd-s3-access-key", "etcd-s3-secret-key", "etcd-s3-session-token"}

// k3sSecrets returns the secrets in K3s's settings, and the files that hold more.
func (h Host) k3sSecrets(ctx context.Context) (values, files []string, err error) {
	if h.K3s == nil {
		return nil, nil, nil
	}
	s, err := host.ReadSettings(h.K3s.ConfigDir)
	all := []host.Settings{s}
	for _, name := range h.K3sUnits {
		if u, missing := services.ReadK3sUnit(ctx, services.LocalManager(), name); missing == nil { // a host may have only one of them
			s, unitErr := u.Settings(h.K3s.ConfigDir)
			remarks, _ := u.Remarks(h.K3s.ConfigDir) // it reads the same files
			all, err = append(all, s, remarks.IgnoredFlags), cmp.Or(err, unitErr)
		}
	}
	files = []string{filepath.Join(h.K3s.DataDir, "server", "token"), filepath.Join(h.K3s.DataDir, "server", "agent-token")}
	for _, s := range all {
		for _, flag := range k3sFlags {
			for _, v := range s[flag] {
				values = append(values, v.Value)
			}
			files = append(files, s.Last(flag+"-file").Value)
		}
	}
	return values, files, err
}
