package fleet

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"testing"
	"time"

	"suffrage/internal/fleet/settings"
)

func TestEtcdStartOfARelease(t *testing.T) {
	stored, err := os.ReadFile(startFile(settings.Settings{Data: "../../mesh-tests/formats/testdata/stored/37b5dc20/data"}))
	if err != nil {
		t.Fatal(err)
	}
	// The file counts only in the boot that wrote it.
	stored = regexp.MustCompile(`"boot":"[^"]+"`).ReplaceAllLiteral(stored, fmt.Appendf(nil, `"boot":%q`, bootID()))
	s := settings.Settings{Data: t.TempDir()}
	if err := os.WriteFile(startFile(s), stored, 0o600); err != nil {
		t.Fatal(err)
	}
	r, noon := loadStart(s), time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	if r == nil || !r.NoCluster || !r.LastWrite.Equal(noon) || r.Uptime == 0 || r.Datastore != "data/etcd" ||
		!slices.Equal(r.Members, []string{"h1"}) {
		t.Errorf("read %+v from %s", r, stored)
	}
}
