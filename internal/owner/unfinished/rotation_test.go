package unfinished

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
)

func TestStatusOmitsARotationThatHasEnded(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	path := filepath.Join(dir, "config.yaml")
	must(os.WriteFile(path, fmt.Appendf(nil, "host: h1\ndir: %s\ndata: %[1]s/data\n", dir), 0o600))
	s, err := settings.Read(path)
	must(err)
	must(os.Mkdir(string(Journal(s)), 0o700))
	must(os.MkdirAll(filepath.Dir(s.HostList().List), 0o700))
	ca, err := identity.NewAuthority(dir)
	must(err)
	key, at := ca.Key().Fingerprint(), netip.MustParseAddrPort("127.0.0.1:1")
	for _, c := range []struct {
		done     string
		retiring []identity.Retiring
		lines    int
	}{
		{"without", nil, 1},
		{RotationBegin, []identity.Retiring{{CA: key}}, 1},
		{RotationBegin, nil, 0},
	} {
		hosts := []identity.RosterHost{{Name: "h1", Address: at.Addr(), Fingerprint: key}}
		list, err := ca.SignList(identity.List{Number: 1, Authority: at, Hosts: hosts, Retiring: c.retiring})
		must(err)
		must(s.HostList().Write(list))
		entry := fmt.Appendf(nil, `{"name": %q, "done": [%q]}`, RotationName, c.done)
		must(os.WriteFile(Journal(s).File(RotationName), entry, 0o600))
		if got := DescribeInterrupted(path); len(got) != c.lines {
			t.Errorf("after %s, with %d retiring CAs, status says %q", c.done, len(c.retiring), got)
		}
	}
}
