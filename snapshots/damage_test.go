package snapshots

import (
	"archive/zip"
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"
)

func noise(size int) []byte {
	data := make([]byte, size)
	must(rand.NewChaCha8([32]byte{}).Read(data))
	return data
}

func firstHalf(data []byte) []byte { return data[:len(data)/2] }

func withoutEnd(data []byte) []byte { return data[:len(data)-5] }

func nestedTooDeeply(t testing.TB, data []byte) []byte {
	for range searchBudget.layers + 1 {
		data = gzipped(t, data)
	}
	return data
}

func zippedWithPassword(t testing.TB, name string) []byte {
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	must(must(w.CreateRaw(&zip.FileHeader{Name: name, Flags: zipEncrypted, CompressedSize64: 100})).Write(noise(100)))
	check(t, w.Close())
	return b.Bytes()
}

// inEachContainer runs a test with the files in a folder and in several archives.
func inEachContainer(t *testing.T, name string, all files, test func(t *testing.T, backup string)) {
	file := func(data []byte) string { return write(t, t.TempDir(), "backup", data) }
	for container, backup := range map[string]string{
		"folder": all.folder(t), "tar.gz": file(gzipped(t, tarred(t, all))), "zip": file(zipped(t, all)),
	} {
		t.Run(name+" in a "+container, func(t *testing.T) { test(t, backup) })
	}
}

func TestUnrelatedDamageIsIgnored(t *testing.T) {
	plain, log := oldSnapshot(t), noise(9000)
	for name, damaged := range map[string][]byte{
		"gzip":                     firstHalf(gzipped(t, log)),
		"gzip's header":            gzipped(t, log)[:5],
		"zstd":                     firstHalf(zstded(t, log)),
		"lz4":                      firstHalf(lz4ed(t, log)),
		"xz":                       append([]byte("\xfd7zXZ\x00"), log...),
		"bzip2":                    []byte("BZh is how this text begins"),
		"tar":                      tarred(t, files{"a": log})[:4000],
		"tar.gz":                   firstHalf(gzipped(t, tarred(t, files{"a": noise(300_000)}))),
		"zip":                      firstHalf(zipped(t, files{"a": log})),
		"zip's header":             []byte("PK\x03\x04"),
		"zip with a password":      zippedWithPassword(t, "a"),
		"gzip in a sound zip":      zipped(t, files{"a.gz": firstHalf(gzipped(t, log))}),
		"too deep a nesting":       nestedTooDeeply(t, log),
		"another program's, whole": withoutEnd(gzipped(t, otherDatabase(t))),
	} {
		inEachContainer(t, name, files{"a/x": damaged, "m.db": plain, "z/x": damaged}, func(t *testing.T, backup string) {
			if facts, err := Verify(t.Context(), backup); err != nil || facts.Entry != "m.db" {
				t.Errorf("it chose %q, %v", facts.Entry, err)
			}
		})
		inEachContainer(t, name+" alone", files{"a/x": damaged}, func(t *testing.T, backup string) {
			_, err := Verify(t.Context(), backup)
			if !errors.Is(err, ErrBad) || errors.Is(err, ErrNoDatabase) || !strings.Contains(err.Error(), "a/x") {
				t.Errorf("the damage is not named: %v", err)
			}
		})
	}
}

func TestDamagedDatabaseIsNeverPassedOver(t *testing.T) {
	plain, datastore := oldSnapshot(t), oldDatastore(t, "")
	logFirst := tarred(t, files{oldLog: noise(9000), "z": noise(9000)})
	for name, tt := range map[string]struct {
		file string
		data []byte
	}{
		"gzip":                     {"x", firstHalf(gzipped(t, plain))},
		"gzip without its sum":     {"x", withoutEnd(gzipped(t, plain))},
		"LZW":                      {"x", firstHalf(lzwed(t, plain))},
		"tar":                      {"x", firstHalf(tarred(t, files{"a": plain}))},
		"tar, in the first page":   {"x", tarred(t, files{"a": plain})[:1060]},
		"tar, behind the database": {"x", withoutEnd(gzipped(t, tarred(t, files{"a": plain, "b": noise(9000)})))},
		"zip":                      {"x", firstHalf(zipped(t, files{"a": plain}))},
		"zip, stored":              {"x", firstHalf(zippedWith(t, zip.Store, files{"a": plain}))},
		"zip with zstd":            {"x", withoutEnd(zippedWith(t, zstd.ZipMethodWinZip, files{"a": plain}))},
		"zip in a cut-off tar":     {"x", tarred(t, files{"a": zippedWith(t, zip.Store, files{"a": plain})})[:9000]},
		"a datastore's log":        {"x", withoutEnd(must(os.ReadFile(oldDatastoreFile)))},
		"a datastore in a zip":     {"x", withoutEnd(zipped(t, datastore))},
		"only the log was reached": {"x", logFirst[:5000]},

		"no byte comes out":  {"x-snapshot.db.lz4", lz4ed(t, plain)[:100]},
		"a password":         {"x", zippedWithPassword(t, "on-demand-h1-1")},
		"too deep a nesting": {"x-etcd.gz", nestedTooDeeply(t, plain)},
	} {
		inEachContainer(t, name+" alone", files{tt.file: tt.data}, func(t *testing.T, backup string) {
			if _, err := Verify(t.Context(), backup); !errors.Is(err, ErrBad) || errors.Is(err, ErrNoDatabase) {
				t.Errorf("got %v", err)
			}
		})
		inEachContainer(t, name, files{"older.db": plain, tt.file: tt.data}, func(t *testing.T, backup string) {
			_, err := Verify(t.Context(), backup)
			if err == nil || strings.Count(err.Error(), "\n") != 2 {
				t.Fatalf("it does not offer two choices: %v", err)
			}
			for _, line := range strings.Split(err.Error(), "\n")[1:] {
				choice, isDamaged := strings.CutSuffix(line, " (cannot be unpacked)")
				_, err := Verify(t.Context(), strings.Trim(choice, " '"))
				if errors.Is(err, ErrBad) != isDamaged || (err == nil) != strings.Contains(choice, "older.db") {
					t.Errorf("%s: %v", line, err)
				}
			}
		})
	}
}

// The damage is in the middle of an unrelated packing, which must not take the blame.
func TestDamageOfTheOuterArchiveIsBad(t *testing.T) {
	inner := gzipped(t, tarred(t, files{"a": noise(300_000)}))
	all := files{"a.db": oldSnapshot(t), "b.gz": inner}
	stored := zippedWith(t, zip.Store, all)
	changed := slices.Clone(stored)
	changed[bytes.Index(stored, inner)+10] |= 6 // a kind of block that deflate does not have
	for want, data := range map[string][]byte{
		"it is a tar archive that is damaged": tarred(t, all)[:len(all["a.db"])+200_000],
		"it is a gzip file that is damaged":   gzipped(t, tarred(t, all))[:200_000],
		"it is a zip archive that is damaged": changed,
		"it is a zip archive with a password": zippedWithPassword(t, "a"),
	} {
		if _, err := Verify(t.Context(), write(t, t.TempDir(), "x", data)); !errors.Is(err, ErrBad) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestInnerPackingDoesNotHideTheBudget(t *testing.T) {
	inner := zipped(t, files{"a": gzipped(t, tarred(t, files{"a": make([]byte, 1<<20), "b": nil}))})
	path := write(t, t.TempDir(), "x", tarred(t, files{"inner": inner}))
	for _, left := range []budget{{8, 4, 1 << 30}, {8, 100, 1 << 19}} {
		s := search{ctx: t.Context(), backup: path, work: &workDir{parent: t.TempDir()}, left: left}
		if err := s.run(); !errors.Is(err, errOverBudget) {
			t.Errorf("%+v: %v", left, err)
		}
	}
}
