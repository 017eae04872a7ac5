package compat

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership"
)

// db repair needs no settings file. It also finds out whether there is room where etcd does not report its quota.
func TestRepair(t *testing.T) {
	each(t, func(t *testing.T, r release) {
		c := membertest.New(t, membertest.Options{TLS: true, Server: r.program, Quota: 8 << 20})
		until(t, c, "all well", well)
		cl := clientOf(t, c)
		db := func(fails bool, want string, args ...string) {
			t.Helper()
			cmd := exec.Command(os.Getenv("SUFFRAGE_BIN"), append(append([]string{"db"}, args...),
				"--endpoints", c.Endpoints()[0], "--cacert", c.CA, "--cert", c.Cert, "--key", c.Key, "--timeout", "20s")...)
			cmd.Dir = t.TempDir()
			out, err := cmd.CombinedOutput()
			if t.Logf("%s", out); (err != nil) != fails || !strings.Contains(string(out), want) {
				t.Fatalf("db %v: %v; want %q", args, err, want)
			}
		}
		membertest.Fill(t, cl)
		db(false, "(no prefix)", "status")
		if membership.DefragUnsafe(r.version) != "" {
			db(true, "was not defragmented", "repair", "--yes")
			return
		}
		db(false, "etcd accepts writes again", "repair", "--yes")
		for n := 0; ; n++ { // small values in order leave few free pages
			if _, err := cl.Put(patient(t), fmt.Sprintf("/live/%05d", n), strings.Repeat("x", 20<<10)); errors.Is(err, rpctypes.ErrNoSpace) {
				break
			} else if err != nil {
				t.Fatal(err)
			}
		}
		db(true, "--quota-backend-bytes=", "repair", "--yes", "--no-snapshot")
	})
}
