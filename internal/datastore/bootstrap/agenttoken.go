package bootstrap

import (
	"bytes"
	"encoding/csv"
	"path/filepath"

	"suffrage/internal/k3s/k3sconfig"
)

// Files returns the files in the record that a token opens, by K3s's names for them. It returns nil if there is none.
func (r Records) Files(token string) map[string]File {
	files, err := Open(token, r[Key(token)])
	if err != nil {
		return nil
	}
	return files
}

// AgentToken returns the password of K3s's agents in a record's files. isOwn is false if they use the token of the servers.
// The password is empty if the files do not tell.
//
// A server writes its agent token into cred/passwd, but never back into the datastore. So one with another agent token
// starts once, and then exits because that file is newer (genUsers in K3s's source).
func AgentToken(files map[string]File) (password string, isOwn bool) {
	table := csv.NewReader(bytes.NewReader(files["PasswdFile"].Content))
	table.FieldsPerRecord = -1
	rows, err := table.ReadAll()
	if err != nil {
		return "", false
	}
	passwords := map[string]string{}
	for _, row := range rows {
		if len(row) >= 2 {
			passwords[row[1]] = row[0]
		}
	}
	return passwords["node"], passwords["node"] != "" && passwords["node"] != passwords["server"]
}

// ConfiguredAgentToken returns the agent token in K3s's settings, and the flag that gives it. The flag is empty if none does.
func ConfiguredAgentToken(given k3sconfig.Settings) (token, flag string) {
	if file := given.Last("agent-token-file").Value; file != "" {
		return ReadToken(filepath.Join("/", file)), "agent-token-file"
	}
	if token := given.Last("agent-token").Value; token != "" {
		return token, "agent-token"
	}
	return "", ""
}
