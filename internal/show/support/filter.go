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
	"suffrage/internal/base/redact"
	"suffrage/internal/host/secret"
	"suffrage/internal/host/services"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/service/inherit"
	"suffrage/snapshots"
)

const hidden = redact.Hidden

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
	return func(s string) string { return redact.Secrets(known.Replace(bucket.Secrets().Redact(own.Redact(s)))) }, err
}

// k3sFlags hold secrets. With "-file" they name a file that holds one.
var k3sFlags = []string{"token", "agent-token", "vpn-auth", "etcd-s3-access-key", "etcd-s3-secret-key", "etcd-s3-session-token"}

// k3sSecrets returns the secrets in K3s's settings, and the files that hold more.
func (h Host) k3sSecrets(ctx context.Context) (values, files []string, err error) {
	if h.K3s == nil {
		return nil, nil, nil
	}
	s, err := k3sconfig.ReadSettings(h.K3s.ConfigDir)
	all := []k3sconfig.Settings{s}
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
