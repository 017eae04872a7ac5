package bootstrap

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"golang.org/x/sys/unix"
)

// BenchmarkColdRead reports how many times faster a database of 64 MiB is read with MAP_POPULATE, if no page of it is cached.
func BenchmarkColdRead(b *testing.B) {
	database := filepath.Join(b.TempDir(), "db")
	fillDatabase(b, database)

	took := map[int]time.Duration{}
	for b.Loop() {
		for _, flags := range []int{0, unix.MAP_POPULATE} {
			dropFromCache(b, database)

			start := time.Now()
			if _, err := readMapped(b.Context(), database, flags); err != nil {
				b.Fatal(err)
			}
			took[flags] += time.Since(start)
		}
	}
	b.ReportMetric(float64(took[0])/float64(took[unix.MAP_POPULATE]), "speedup")
}

func fillDatabase(b *testing.B, path string) {
	db, err := bbolt.Open(path, 0o600, nil)
	if err != nil {
		b.Fatal(err)
	}

	err = db.Update(func(tx *bbolt.Tx) error {
		bucket, err := tx.CreateBucket(schema.Key.Name())
		for i := 0; i < 32<<10 && err == nil; i++ {
			err = bucket.Put(fmt.Appendf(nil, "%017d", i), make([]byte, 1500))
		}
		return err
	})
	if err := errors.Join(err, db.Close()); err != nil {
		b.Fatal(err)
	}
}

func dropFromCache(b *testing.B, path string) {
	f, err := os.Open(path)
	if err != nil {
		b.Fatal(err)
	}

	if err := errors.Join(unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED), f.Close()); err != nil {
		b.Fatal(err)
	}
}
