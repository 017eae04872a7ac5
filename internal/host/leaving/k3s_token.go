package leaving

import (
	"context"
	"crypto/sha256"
	_ "embed"
	"fmt"
	"path"
	"strings"

	"suffrage/internal/datastore/bootstrap"
	"suffrage/internal/host/standby"
	"suffrage/internal/k3s/k3sconfig"
)

// A server keeps Suffrage's token-file if the owner's token would not start it. K3s prefers that key to any token, and a
// rotation rewrites the file on only one server. So a script lets the owner's next token win, if that opens the datastore.
const (
	tokenScript = uninstalledDir + "/suffrage-token.sh"

	// runsTokenScript is for the drop-in of the server's unit.
	runsTokenScript = "# This script lets a new token of yours win over Suffrage's token-file. K3s's uninstall script deletes it.\n" +
		"[Service]\nExecStartPre=-+sh -c 'test ! -e " + tokenScript + " || exec sh " + tokenScript + " %n'\n"
)

//go:embed files/suffrage-token.sh
var tokenScriptText string

// renderTokenScript returns that script, or nil if no token-file stays.
func (h Host) renderTokenScript(ctx context.Context, d Departure) ([]standby.ShippedFile, error) {
	if !h.staysServer(d) {
		return nil, nil
	}
	place := h.planRelease(ctx, d).TokenPlace
	if place == "" {
		return nil, nil
	}

	u, err := h.ReadK3sUnit(ctx, h.ServerUnit())
	if err != nil {
		return nil, err
	}
	in, err := u.ReadAdditions(h.K3s.ConfigDir)
	if err != nil {
		return nil, err
	}
	var tokens []string
	for _, v := range in.Owner["token"] {
		tokens = append(tokens, v.Text)
	}
	for _, v := range in.Owner["token-file"] {
		tokens = append(tokens, bootstrap.ReadToken(h.underRoot(v.Text)))
	}

	var digests []string
	for _, token := range tokens {
		digests = append(digests, fmt.Sprintf("%x", sha256.Sum256([]byte(k3sconfig.Password(token)))))
	}
	values := strings.NewReplacer("@CONFIG@", h.K3sConfigFile(), "@OURS@", path.Join(h.K3s.ConfigDir, string(place)),
		"@DATABASE@", path.Join(h.K3s.DataDir, "server/db/etcd/member/snap/db"), "@EARLIER@", strings.Join(digests, " "))
	return []standby.ShippedFile{{Path: tokenScript, Content: values.Replace(tokenScriptText)}}, nil
}
