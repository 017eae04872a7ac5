package compat

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership"
)

// db repair needs no settings file. It also finds out whether there is room where etcd does not report its quota.
func TestRepair(t *testing.T) {
	each(t, func(t *testing.T, r release) {
		c := membertest.New(t, membertest.Options{TLS: true, Server: r.program, Quota: 8 << 20})
		until(t, c, "all well", well)
		cl := clientOf(t, c)
		run := func(args ...string) (string, error) {
			cmd := exec.Command(os.Getenv("SUFFRAGE_BIN"), append(append([]string{"db"}, args...),
				"--endpoints", c.Endpoints()[0], "--cacert", c.CA, "--cert", c.Cert, "--key", c.Key, "--timeout", "20s")...)
			cmd.Dir = t.TempDir()
			out, err := cmd.CombinedOutput()
			t.Logf("%s", out)
			return string(out), err
		}
		db := func(fails bool, want string, args ...string) {
			t.Helper()
			if out, err := run(args...); (err != nil) != fails || !strings.Contains(out, want) {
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
		// A database of live keys has free pages too, and more of them on a slow machine. So a repair may still make room.
		for round := range 4 {
			fillWithLiveKeys(t, cl, fmt.Sprint("/live/", round))
			if out, err := run("repair", "--yes", "--no-snapshot"); err != nil {
				if !strings.Contains(out, "--quota-backend-bytes=") {
					t.Errorf("db repair: %v; want the advice to raise the quota", err)
				}
				return
			}
		}
		t.Error("db repair still finds room in a database that is full of live keys")
	})
}

// fillWithLiveKeys writes new keys until the database is full. Small values in order leave few free pages.
func fillWithLiveKeys(t *testing.T, cl *clientv3.Client, prefix string) {
	for n := 0; ; n++ {
		if _, err := cl.Put(patient(t), fmt.Sprintf("%s/%05d", prefix, n), strings.Repeat("x", 20<<10)); errors.Is(err, rpctypes.ErrNoSpace) {
			return
		} else if err != nil {
			t.Fatal(err)
		}
	}
}
