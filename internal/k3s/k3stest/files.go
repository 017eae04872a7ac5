// Package k3stest has K3s's files for tests.
package k3stest

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/k3s/k3sconfig"
)

// Files is K3s's installation on one host. In texts, ROOT stands for its folder.
type Files struct {
	T    *testing.T
	Root string
	// Flags and Environment are those of the unit.
	Flags       string
	Environment []string
}

// Manifests is the folder whose manifests K3s applies.
const Manifests = "k3s/server/manifests/"

// NewFiles takes paths and their contents in turn.
func NewFiles(t *testing.T, files ...string) *Files {
	return (&Files{T: t, Root: t.TempDir()}).
		Put("k3s/server/tls/server-ca.key", "the cluster's key", "k3s/server/db/etcd/member/wal", "", "k3s/server/db/etcd/name", "h1").
		Put(files...)
}

// Path returns the path of a file of the installation.
func (h *Files) Path(name string) string { return filepath.Join(h.Root, name) }

// Put writes files. It takes paths and their contents in turn.
func (h *Files) Put(files ...string) *Files {
	h.T.Helper()
	for pair := range slices.Chunk(files, 2) {
		path := h.Path(pair[0])
		h.Must(os.MkdirAll(filepath.Dir(path), 0o700))
		h.Must(os.WriteFile(path, []byte(strings.ReplaceAll(pair[1], "ROOT", h.Root)), 0o600))
	}
	return h
}

// Must ends the test after an error.
func (h *Files) Must(err error) {
	h.T.Helper()
	if err != nil {
		h.T.Fatal(err)
	}
}

// Unit returns the server's unit.
func (h *Files) Unit() k3sconfig.Unit {
	return k3sconfig.Unit{Name: "k3s.service", Program: strings.Fields("k3s server " + h.Flags),
		Environment: h.Environment, EnvironmentFiles: []string{h.Path("config.yaml.d/suffrage-carried.env")}}
}

// Bundle returns what this server would send.
func (h *Files) Bundle() k3sconfig.Bundle {
	h.T.Helper()
	b, err := h.Unit().Bundle(h.Path("config.yaml.d"), h.Path("k3s"))
	h.Must(err)
	return b
}

// Keys lists the bundle's keys. Those that cannot travel end in "!".
func (h *Files) Keys() string {
	var keys []string
	for key, item := range h.Bundle().Items {
		if item.Manual {
			key += "!"
		}
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return strings.Join(keys, " ")
}
