package leaving

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"suffrage/internal/datastore/bootstrap"
)

var tokenJournal = regexp.MustCompile(`^(Suffrage's script changes .*\n)?$`)

// startWithToken runs the server's lines before a start, and reports whether K3s then gets Suffrage's token-file.
func (r *rig) startWithToken(variables ...string) bool {
	r.T.Helper()
	if script, err := os.ReadFile(r.Path(tokenScript)); err == nil {
		r.Put(tokenScript, r.moveBelowTop(string(script)))
		defer r.Put(tokenScript, string(script))
	}
	if _, journal := r.runLines(serverUnit, "ExecStartPre=-+", variables...); !tokenJournal.MatchString(journal) {
		r.T.Errorf("the journal has:\n%s", journal)
	}

	s, err := r.K3sServerSettings(r.T.Context())
	r.Must(err)
	return strings.Contains(s.Last("token-file").From, "suffrage")
}

const ownersServer = "server: https://100.64.0.1:6443\n"

func TestLeaveKeepsATokenFileOnlyIfNeeded(t *testing.T) {
	for owners, stays := range map[string]bool{
		ownersServer: true, ownersServer + "token: agents\n": true, ownersServer + "token: servers\n": false, "": false,
	} {
		r := swappedRig(t, "agent", "server")
		addServersToken(r, owners)
		said := r.leave()
		if info, err := os.Stat(r.Path(tokenScript)); (err == nil) != stays || stays && info.Mode().Perm() != 0o600 {
			t.Errorf("the owner has %q, and the script is %v, %v", owners, info, err)
		}
		if r.startWithToken() != stays || strings.Contains(said, "token-file") {
			t.Errorf("the owner has %q, and K3s should get Suffrage's token: %t\n%s", owners, stays, said)
		}
	}
}

// K3s prefers token-file to token. After a rotation on another server, that file has the old token.
func TestRotatedTokenWinsAfterALeave(t *testing.T) {
	const earlier = "token: agents\n"
	r := swappedRig(t, "agent", "server")
	addServersToken(r, ownersServer+earlier)
	r.leave()
	database := r.K3s.DataDir + "/server/db/etcd/member/snap/db"
	r.Put(database, "\x00"+bootstrap.Key("agents")+"\x00"+bootstrap.Key("rotated"))
	r.Put("/new-token", "rotated\n")
	r.Put("/old-token", "agents\n")

	for _, tt := range []struct {
		config, dropIn, variable string
		wins                     bool
	}{
		{config: "token: rotated\n", wins: true},
		{config: "token: \"K10ab::server:rotated\" # new\r\n", wins: true},
		{config: earlier, dropIn: "token: 'rotated'", wins: true},
		{config: earlier + "token-file: " + r.Path("/new-token"), wins: true},
		{variable: "K3S_TOKEN=rotated", wins: true},
		{config: earlier, variable: "K3S_TOKEN_FILE=" + r.Path("/new-token"), wins: true},
		{config: earlier, variable: "SHOWS={ argv[]=k3s server --token rotated --debug ; }", wins: true},
		{variable: "SHOWS={ argv[]=k3s server -t=rotated ; }", wins: true},
		{variable: "SHOWS={ argv[]=k3s server --token ${SUFFRAGE_SECRET_3} ; }", wins: true},

		{},
		{config: "token: a-new-password-for-agents\n"},
		{config: "token: 'agents' # as before\r\n"},
		{config: "token: K10cd::server:agents\n"},
		{config: "token: >-\n  agents\n"},
		{config: "token: K10ab::node:other\n"},
		{config: "token: K10ab::abcdef.0123456789abcdef\n"},
		{config: earlier + "agent-token: other\n#token: rotated\n"},
		{config: "token: other\ntoken-file: " + r.Path("/old-token")},
		{config: earlier, variable: "K3S_TOKEN=hidden"},
		{variable: "K3S_TOKEN=agents"},
		{variable: "SHOWS={ argv[]=k3s server --token $TOKEN --agent-token other ; }"},
	} {
		r.Put(r.K3sConfigFile(), ownersServer+tt.config)
		r.Put(r.K3s.ConfigDir+"/10-own.yml", tt.dropIn)
		if keepsOurs := r.startWithToken(tt.variable, "SUFFRAGE_SECRET_3=rotated"); keepsOurs == tt.wins {
			t.Errorf("%+v: K3s gets Suffrage's token: %t", tt, keepsOurs)
		}

		r.Put(r.K3sConfigFile(), ownersServer+earlier)
		r.Put(r.K3s.ConfigDir+"/10-own.yml", "")
		if !r.startWithToken() {
			t.Errorf("%+v: a playbook has written the agents' token back, and K3s gets that", tt)
		}
	}

	r.Put(r.K3sConfigFile(), ownersServer+"token: rotated\n")
	r.startWithToken()
	r.Must(os.Remove(r.Path(database)))
	if r.startWithToken() {
		t.Error("without its datastore K3s would join with the old token")
	}
}
