package datafence

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestHasWAL(t *testing.T) {
	for _, tt := range []struct {
		file        string
		want, fails bool
	}{
		{file: "member/wal/0.wal", want: true},
		{file: "member/wal/0.tmp"},
		{file: "member/snap/db"},
		{file: "member/wal", fails: true}, // not even root can list a file
	} {
		dir := filepath.Join(t.TempDir(), "etcd[1]") // a name that a glob would misread
		path := filepath.Join(dir, tt.file)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		if got, err := HasWAL(dir); got != tt.want || (err != nil) != tt.fails {
			t.Errorf("with %s: %t, %v", tt.file, got, err)
		}
	}
}
