package bootstrap

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"suffrage/internal/k3s/k3sconfig"
)

func TestTokensIncludeOverriddenVariables(t *testing.T) {
	dir := t.TempDir()
	for name, content := range map[string]string{
		"config.yaml": "token: setting", "token": "own\n", "other": "file\n", "env": "K3S_TOKEN=variable\nK3S_TOKEN_FILE=" + dir + "/other\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	u := k3sconfig.Unit{Program: []string{"k3s", "server"}, EnvironmentFiles: []string{dir + "/env"}}
	got := Tokens(u, dir+"/config.yaml.d", dir+"/token")
	all := slices.Compact(slices.Sorted(slices.Values(got)))
	if got[0] != "file" || !slices.Equal(all, []string{"file", "own", "setting", "variable"}) {
		t.Errorf("the tokens are %q", got)
	}
}
