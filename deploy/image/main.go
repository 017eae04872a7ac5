// This program packs Suffrage's program into an OCI image, which `docker load` reads. It needs no Docker,
// and the same arguments give the same bytes. `make release` runs it.
package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime"
	"strings"
	"time"
)

// repository is the image's name. With localhost in it, Docker never pulls somebody else's image instead.
const repository = "localhost/suffrage"

// osRelease names the system that the agent reports.
const osRelease = "ID=container\n"

// image is what an image is made of.
type image struct {
	program       []byte
	arch, version string
	created       time.Time
}

func main() {
	program := flag.String("program", "bin/suffrage", "the static program")
	arch := flag.String("arch", runtime.GOARCH, "its kind of processor, as GOARCH names it")
	version := flag.String("version", "dev", "its version")
	created := flag.Int64("created", 0, "the time of the image and its files, in seconds since 1970")
	out := flag.String("out", "bin/suffrage.oci.tar", "the file for the image")
	flag.Parse()
	content, err := os.ReadFile(*program)
	if err == nil {
		content, err = image{content, *arch, *version, time.Unix(*created, 0).UTC()}.archive()
	}
	if err == nil {
		err = os.WriteFile(*out, content, 0o644)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

// file is a folder if its name ends with a slash.
type file struct {
	name    string
	mode    int64
	content []byte
}

type object = map[string]any

// archive returns an OCI image layout as a tar file.
func (i image) archive() ([]byte, error) {
	layer, err := i.tar([]file{
		{"etc/", 0o755, nil},
		{"etc/group", 0o644, []byte("root:x:0:\n")},
		{"etc/os-release", 0o644, []byte(osRelease)},
		{"etc/passwd", 0o644, []byte("root:x:0:0:root:/:\n")},
		{"tmp/", 0o1777, nil},
		{"usr/", 0o755, nil},
		{"usr/bin/", 0o755, nil},
		{"usr/bin/suffrage", 0o755, i.program},
	})
	if err != nil {
		return nil, err
	}
	var zipped bytes.Buffer
	zip := gzip.NewWriter(&zipped)
	_, err = zip.Write(layer)
	if err := errors.Join(err, zip.Close()); err != nil {
		return nil, err
	}
	config := marshal(object{
		"os": "linux", "architecture": i.arch, "created": i.created,
		"rootfs": object{"type": "layers", "diff_ids": []string{digest(layer)}},
		"config": object{
			"Entrypoint": []string{"/usr/bin/suffrage"},
			"Cmd":        []string{"container", "services"},
			"Env":        []string{"PATH=/usr/bin", "SUFFRAGE_CONTAINER=1"},
			"Labels":     object{"org.opencontainers.image.title": "suffrage", "org.opencontainers.image.version": i.version},
		},
	})
	manifest := marshal(object{
		"schemaVersion": 2, "mediaType": mediaType + "manifest.v1+json",
		"config": describe("config.v1+json", config), "layers": []object{describe("layer.v1.tar+gzip", zipped.Bytes())},
	})
	var names []string
	var manifests []object
	for _, tag := range []string{strings.ReplaceAll(i.version, "+", "_"), "latest"} {
		d := describe("manifest.v1+json", manifest)
		d["annotations"] = object{"io.containerd.image.name": repository + ":" + tag, "org.opencontainers.image.ref.name": tag}
		names, manifests = append(names, repository+":"+tag), append(manifests, d)
	}
	configFile, layerFile := blob(config), blob(zipped.Bytes())
	return i.tar([]file{
		{"oci-layout", 0o644, marshal(object{"imageLayoutVersion": "1.0.0"})},
		{"index.json", 0o644, marshal(object{"schemaVersion": 2, "mediaType": mediaType + "index.v1+json", "manifests": manifests})},
		// Docker reads only this one, unless it keeps its images in containerd.
		{"manifest.json", 0o644, marshal([]object{{"Config": configFile.name, "RepoTags": names, "Layers": []string{layerFile.name}}})},
		{"blobs/", 0o755, nil}, {"blobs/sha256/", 0o755, nil}, blob(manifest), configFile, layerFile,
	})
}

const mediaType = "application/vnd.oci.image."

func digest(content []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(content)) }

func describe(kind string, content []byte) object {
	return object{"mediaType": mediaType + kind, "digest": digest(content), "size": len(content)}
}

func blob(content []byte) file {
	return file{"blobs/" + strings.Replace(digest(content), ":", "/", 1), 0o644, content}
}

func marshal(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err) // the values are those above
	}
	return text
}

func (i image) tar(files []file) ([]byte, error) {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, f := range files {
		if err := w.WriteHeader(&tar.Header{Name: f.name, Mode: f.mode, Size: int64(len(f.content)), ModTime: i.created, Format: tar.FormatUSTAR}); err != nil {
			return nil, err
		}
		if _, err := w.Write(f.content); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return out.Bytes(), err
}
