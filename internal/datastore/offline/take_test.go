package offline

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/snapshots"
)

func TestMain(m *testing.M) {
	membertest.Main()
	m.Run()
}

// A move stops a member with SIGTERM, and kills one that takes too long.
func TestTakeHasEveryAcknowledgedWrite(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		t.Run(signal.String(), func(t *testing.T) {
			cluster := membertest.New(t, membertest.Options{Size: 1})
			client := must(clientv3.New(clientv3.Config{Endpoints: cluster.Endpoints(), Logger: newSilentLogger()}))
			ctx, cancel := context.WithTimeout(t.Context(), membertest.Patience)
			defer cancel()
			lease, revisions := must(client.Grant(ctx, 3600)).ID, map[string]int64{}
			for i := range 20 {
				key := strconv.Itoa(i)
				revisions[key] = must(client.Put(ctx, key, "value", clientv3.WithLease(lease))).Header.Revision
			}
			client.Close()
			m := cluster.Members[0]
			m.Signal(signal)
			_, _ = m.Wait() // the signal is its error

			file := filepath.Join(t.TempDir(), "taken.db")
			if err := Take(t.Context(), m.Config.DataDir, file, true); err != nil {
				t.Fatal(err)
			}
			if got := must(snapshots.Verify(t.Context(), file)).StorageVersion; got != "3.6.0" {
				t.Errorf("the schema is %q, which K3s refuses", got)
			}
			all := read(t, file)
			for key, revision := range revisions {
				if got := all[key]; got.GetModRevision() != revision || got.GetLease() != int64(lease) {
					t.Errorf("the write of revision %d became %v", revision, got)
				}
			}
		})
	}
}

func TestTakeRefusesADatabaseWithoutItsLog(t *testing.T) {
	dir, out := killedMember(t), t.TempDir()
	if err := os.RemoveAll(walDir(dir)); err != nil {
		t.Fatal(err)
	}
	err := Take(t.Context(), dir, filepath.Join(out, "taken.db"), false)
	if left := must(os.ReadDir(out)); err == nil || len(left) > 0 {
		t.Errorf("the error is %v, and it left %v", err, left)
	}
}
