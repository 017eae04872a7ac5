package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/datastore/bundle"
	"suffrage/internal/datastore/member"
	"suffrage/snapshots"
)

// serveBucket serves each folder of root as an S3 bucket that can only be read.
func serveBucket(t *testing.T, root string) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		entries, err := os.ReadDir(filepath.Join(root, r.URL.Path))
		switch {
		case r.URL.Query().Has("location"):
			fmt.Fprint(w, "<LocationConstraint/>")
		case err != nil:
			http.ServeFile(w, r, filepath.Join(root, r.URL.Path))
		default:
			fmt.Fprint(w, "<ListBucketResult>")
			for _, e := range entries {
				if info, err := e.Info(); err == nil {
					fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size></Contents>", e.Name(), info.Size())
				}
			}
			fmt.Fprint(w, "</ListBucketResult>")
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestSnapshotCommandsReadEveryBackup(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	root := t.TempDir()
	do := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	do(member.Create(root+"/etcd", "h1", map[string]string{"h1": "http://127.0.0.1:2380"}, "old"))
	saved, err1 := snapshots.Copy(t.Context(), root+"/etcd", "h1", root+"/saved")
	plain, err2 := os.ReadFile(saved.Path)
	private, public, err3 := bundle.NewKey()
	var packed, encrypted bytes.Buffer
	w := gzip.NewWriter(&packed)
	_, err4 := w.Write(plain)
	do(err1, err2, err3, err4, w.Close(), bundle.Write(&encrypted, bundle.Recipients{public}, bundle.Content{}, bytes.NewReader(plain), saved.Size))
	for name, data := range map[string]string{
		"key": private, "secrets.yaml": "s3_access_key: SOMEKEY123\ns3_secret_key: SOMESECRET123\n",
		"good/nightly.gz": packed.String(), "good/README": "text", "bare/db": string(plain[:len(plain)-32]), "none/README": "text",
		"good/snapshot.sha256": "0a", "good/.keep": "", "empty/monday.gz": packed.String(), "empty/nightly.gz": "",
		"error/monday.gz": packed.String(), "error/nightly.gz": "Error: timeout", "sealed/monday.gz": packed.String(), "sealed/nightly.enc": "Salted__",
		"locked/nightly.gz": packed.String(), "locked/fleet.age": encrypted.String(),
		"cut/nightly.gz": packed.String()[:packed.Len()/2], "cut/fleet.age": encrypted.String()[:encrypted.Len()/2],
	} {
		do(os.MkdirAll(filepath.Dir(root+"/"+name), 0o700), os.WriteFile(root+"/"+name, []byte(data), 0o600))
	}
	const restore = "restore --name h1 --peer-url http://127.0.0.1:2380 --to NEW "
	for _, place := range []string{root, serveBucket(t, root)} {
		for _, tt := range []struct {
			command string
			code    int
			says    string
		}{
			{"verify AT/good/nightly.gz", 0, "is intact"},
			{"verify AT/cut/nightly.gz", exitFailed, "AT/cut/nightly.gz: it is a gzip file that is damaged"},
			{"verify --drill AT/bare/db", 0, "warning: This backup has no checksum"},
			{restore + "AT/good/nightly.gz", 0, "restored"},
			{restore + "AT/locked/fleet.age --key KEY", 0, "restored"},
			{restore + "AT/bare/db", exitUsage, `add --confirm "no checksum"`},
			{restore + "AT/bare/db --confirm yes", exitFailed, "not confirmed"},
			{restore + "AT/bare/db --confirm no_checksum", 0, "restored"},
			{"list --verify --dir AT/good", 0, " now "},
			{"list --verify --dir AT/bare", 0, " no checksum "},
			{"list --verify --dir AT/none", exitFailed, "not checked: no backup was read"},
			{"list --verify --dir AT/empty", exitFailed, "BAD      nightly.gz"},
			{"list --verify --dir AT/error", exitFailed, "BAD      nightly.gz"},
			{"list --verify --dir AT/sealed", exitFailed, "not checked: nightly.enc"},
			{"list --verify --dir AT/locked", exitFailed, "not checked: fleet.age\n  it is encrypted: add --key FILE"},
			{"list --verify --dir AT/locked --key KEY", 0, "now      fleet.age"},
			{"list --verify --dir AT/cut --key KEY", exitFailed, "BAD      fleet.age"},
		} {
			to := filepath.Join(t.TempDir(), "new")
			names := strings.NewReplacer("AT", place, "KEY", root+"/key", "NEW", to, "no_checksum", "no checksum")
			args := []string{"--config", root + "/suffrage.yaml"}
			for word := range strings.FieldsSeq(tt.command) {
				args = append(args, names.Replace(word))
			}
			stdout, stderr, code := snapshotRun(t, args...)
			if code != tt.code || !strings.Contains(stdout+stderr, names.Replace(tt.says)) {
				t.Errorf("%v: exit %d, want %d and %q:\n%s%s", args, code, tt.code, tt.says, stdout, stderr)
			}
			if left, _ := os.ReadDir(filepath.Dir(to)); (len(left) == 1) != (tt.says == "restored") || len(left) > 1 {
				t.Errorf("%v left %v", args, left)
			}
		}
	}
}
