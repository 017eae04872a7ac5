package recovery

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/base/durable"
	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/k3s/additions"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/owner/localk3s"
)

// chooseK3sToken returns the token that opens the staged snapshot: the bundle's, or one of this host. It refuses if the
// owner's settings would start K3s with another one.
func (r *restorer) chooseK3sToken(ctx context.Context, u k3sconfig.Unit, given k3sconfig.Settings) (string, error) {
	records, err := bootstrap.Read(ctx, r.snapshotFile())
	if err != nil {
		return "", err
	}
	ownFile := localk3s.TokenFile(r.s)
	onHost := bootstrap.Tokens(u, r.s.K3s.ConfigDir, ownFile)
	token := records.ChooseToken(slices.Insert(onHost, 0, backupfile.BundledToken(r.state.Bundle))...)
	if token == "" {
		return "", fmt.Errorf("no K3s token on %s or in the backup opens these data\n"+
			"  → Set the token of that time as 'token:' in %s\n  → Then run the same command again",
			r.state.Host, strings.TrimSuffix(r.s.K3s.ConfigDir, ".d"))
	}
	flag, set := "token", bootstrap.ConfiguredToken(given, ownFile)
	switch file := given.Last("token-file").Value; {
	case file == ownFile || r.isCarried(file): // installK3sToken writes these
		return token, nil
	case file != "":
		flag = "token-file"
	case set.Value == "":
		return token, nil
	}
	if k3sconfig.Password(set.Value) != k3sconfig.Password(token) {
		return "", fmt.Errorf("K3s on %s would start with a token that does not open these data\n"+
			"  → Take %s out of %s\n  → Then run the same command again",
			r.state.Host, cmp.Or(given.Last(flag).Variable, flag), given.Last(flag).From)
	}
	return token, nil
}

// readRecord returns K3s's files in the backup, if a token in the bundle or on this host opens them.
func (r *restorer) readRecord(u k3sconfig.Unit, records bootstrap.Records) map[string]bootstrap.File {
	onHost := bootstrap.Tokens(u, r.s.K3s.ConfigDir, localk3s.TokenFile(r.s))
	return records.Files(records.ChooseToken(slices.Insert(onHost, 0, backupfile.BundledToken(r.state.Bundle))...))
}

// checkAgentToken refuses if K3s would start with another agent token than its data have. It would not start a second time.
func (r *restorer) checkAgentToken(u k3sconfig.Unit, record map[string]bootstrap.File) error {
	var replaced []string
	if r.state.AddsK3sSettings {
		replaced = append(replaced, string(additions.Carried))
	}
	given, err := u.Settings(r.s.K3s.ConfigDir, replaced...)
	if err != nil {
		return err
	}
	saved, isOwn := bootstrap.AgentToken(record)
	switch set, flag := bootstrap.ConfiguredAgentToken(given); {
	case flag == "" && isOwn && !r.state.AddsK3sSettings:
		return fmt.Errorf("these data have an agent token, and K3s on %s has none\n"+
			"  → Set the agent token of that time as 'agent-token:' in %s\n  → Then run the same command again",
			r.state.Host, r.k3sConfigFile())
	case flag != "" && saved != "" && k3sconfig.Password(set) != k3sconfig.Password(saved):
		return fmt.Errorf("K3s on %s has another agent token than these data, so it would start only once\n"+
			"  → Take %s out of %s\n  → Then run the same command again",
			r.state.Host, cmp.Or(given.Last(flag).Variable, flag), given.Last(flag).From)
	}
	return nil
}

// isCarried reports whether Suffrage wrote a file when this host got its vote.
func (r *restorer) isCarried(file string) bool {
	return filepath.Dir(file) == filepath.Join(r.s.K3s.ConfigDir, "suffrage-carried")
}

// installK3sToken writes the token where K3s will read it. If K3s has run with another one, the secrets of that time
// go aside, and so does that token.
func (r *restorer) installK3sToken(token string, given k3sconfig.Settings) error {
	replace := func(file string, secrets ...string) error {
		if old := bootstrap.ReadToken(file); old != "" && k3sconfig.Password(old) != k3sconfig.Password(token) {
			if err := renameAside(append(secrets, file)...); err != nil {
				return err
			}
		}
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			return err
		}
		return durable.WriteFile(file, []byte(token+"\n"), 0o600)
	}
	ownFile := localk3s.TokenFile(r.s)
	err := replace(ownFile, filepath.Join(filepath.Dir(ownFile), "tls"), filepath.Join(filepath.Dir(ownFile), "cred"))
	if file := given.Last("token-file").Value; err == nil && r.isCarried(file) {
		return replace(file)
	}
	return err
}
