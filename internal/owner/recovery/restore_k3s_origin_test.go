package recovery

import (
	"fmt"
	"strings"
	"testing"

	"suffrage/internal/k3s/k3srelease"
	"suffrage/internal/owner/backupfile"
	"suffrage/snapshots"
)

// Each release restores its own data, also from a snapshot that names no K3s. A refusal advises a K3s that is accepted.
func TestEachReleaseRestores(t *testing.T) {
	members := []snapshots.Member{{Name: "h1-0a1b2c3d"}}
	for _, wrote := range k3srelease.All() {
		storage := ""
		if wrote.HasEtcd("3.6") {
			storage = wrote.Etcd[:3] + ".0"
		}
		for _, named := range []string{wrote.Tag, ""} {
			o := k3sOrigin{K3sSetup: backupfile.K3sSetup{Version: named}}
			for _, installed := range k3srelease.All() {
				err := o.checkVersion(installed.Tag, storage, members)
				if canOpen := installed.Etcd[:3] >= wrote.Etcd[:3]; canOpen != (err == nil) {
					t.Fatalf("the data of %s on %s: %v", wrote.Tag, installed.Tag, err)
				}

				_, line, _ := strings.Cut(fmt.Sprint(err), "INSTALL_K3S_VERSION=")
				advised, _, _ := strings.Cut(line, " ")
				r, _ := k3srelease.Find(advised)
				if isRight := r.HasEtcd(storage) && (named == "" || advised == named); err != nil && !isRight {
					t.Fatalf("the data of %s on %s: %v", wrote.Tag, installed.Tag, err)
				}
			}
		}
	}
}
