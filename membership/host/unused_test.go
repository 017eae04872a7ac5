package host

import (
	"path/filepath"
	"testing"

	"suffrage/internal/base/durable"
)

func TestFenceUnused(t *testing.T) {
	for _, ordered := range []bool{false, true} {
		data := t.TempDir()
		if ordered {
			if err := (durable.Folder{Path: data}).WriteJSON(roleFile, roleRecord{Role: Voter}); err != nil {
				t.Fatal(err)
			}
		}
		err := FenceUnused(t.Context(), data, filepath.Join(data, "etcd"))
		if fenced := Fenced(data) != nil; fenced == ordered || (err != nil) != ordered {
			t.Errorf("ordered %t: fenced %t, %v", ordered, fenced, err)
		}
	}
}
