package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/internal/host/container"
	"suffrage/probes"
)

func untar(t *testing.T, archive []byte) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	for r := tar.NewReader(bytes.NewReader(archive)); ; {
		h, err := r.Next()
		if err == io.EOF {
			return files
		}
		if err == nil {
			files[h.Name], err = io.ReadAll(r)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestContainerVoter loads the image by manifest.json. This test follows the OCI index to the program.
func TestIndexLeadsToTheProgram(t *testing.T) {
	i := image{[]byte("program"), "arm64", "1.2.3+x", time.Unix(1e9, 0).UTC()}
	archive, err := i.archive()
	if again, _ := i.archive(); err != nil || !bytes.Equal(archive, again) {
		t.Fatalf("two builds differ, or: %v", err)
	}
	files := untar(t, archive)
	type descriptor struct {
		Digest      string
		Size        int
		Annotations map[string]string
	}
	follow := func(d descriptor) []byte {
		content := files["blobs/sha256/"+strings.TrimPrefix(d.Digest, "sha256:")]
		if digest(content) != d.Digest || len(content) != d.Size {
			t.Fatalf("no blob fits %+v", d)
		}
		return content
	}
	decode := func(text []byte, v any) {
		if err := json.Unmarshal(text, v); err != nil {
			t.Fatal(err)
		}
	}
	var index struct{ Manifests []descriptor }
	decode(files["index.json"], &index)
	if name := index.Manifests[0].Annotations["io.containerd.image.name"]; name != "localhost/suffrage:1.2.3_x" {
		t.Errorf("the name is %s", name)
	}
	var manifest struct {
		Config descriptor
		Layers []descriptor
	}
	decode(follow(index.Manifests[0]), &manifest)
	var config struct {
		Architecture string
		Config       struct{ Entrypoint []string }
		RootFS       struct {
			DiffIDs []string `json:"diff_ids"`
		}
	}
	decode(follow(manifest.Config), &config)
	zip, err := gzip.NewReader(bytes.NewReader(follow(manifest.Layers[0])))
	if err != nil {
		t.Fatal(err)
	}
	layer, err := io.ReadAll(zip)
	if err != nil || config.RootFS.DiffIDs[0] != digest(layer) || config.Architecture != "arm64" {
		t.Errorf("the configuration %+v does not fit its layer: %v", config, err)
	}
	if got := untar(t, layer)[config.Config.Entrypoint[0][1:]]; string(got) != "program" {
		t.Errorf("the entry point is %q", got)
	}
}

// By this name 'cluster adopt' on other hosts knows that a host is a container.
func TestAgentInTheImageReportsAContainer(t *testing.T) {
	root := t.TempDir()
	err := errors.Join(os.Symlink("/proc", filepath.Join(root, "proc")), os.Mkdir(filepath.Join(root, "etc"), 0o755),
		os.WriteFile(filepath.Join(root, "etc/os-release"), []byte(osRelease), 0o644))
	if err != nil {
		t.Fatal(err)
	}
	if s, err := probes.ReadSystem(t.Context(), root); err != nil || s.OS != container.OS {
		t.Errorf("the system is %q, want %q: %v", s.OS, container.OS, err)
	}
}
