package main

import (
	"archive/tar"
	"compress/gzip"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
	_ "github.com/goreleaser/nfpm/v2/rpm"
)

const (
	summary     = "Moves etcd's leader and etcd's votes to the healthiest hosts"
	description = `Suffrage measures the hosts of a small etcd or K3s fleet. It moves etcd's
leader and etcd's votes to the hosts that do the job best, and says why. By
default it moves no vote.`
)

// pages is where install.sh puts README.md, CHANGELOG.md, docs, and the files for Prometheus and Grafana.
const pages = "/share/doc/suffrage/"

// packages makes the .deb and the .rpm of what install.sh has put below root.
func (c commit) packages(arch, root, name string) error {
	var contents files.Contents
	err := filepath.WalkDir(root, func(p string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		f := &files.Content{Source: p, Destination: strings.TrimPrefix(p, root),
			FileInfo: &files.ContentFileInfo{Owner: "root", Group: "root", Mode: info.Mode().Perm(), MTime: c.at}}
		if d.IsDir() {
			if !strings.Contains(p+"/", pages) && !strings.HasPrefix(f.Destination, "/etc/needrestart") {
				return nil // another package has it
			}
			f.Source, f.Type = "", files.TypeDir // else rpm leaves it behind
		} else if strings.HasPrefix(f.Destination, "/etc/") {
			f.Type = files.TypeConfigNoReplace
		}
		contents = append(contents, f)
		return nil
	})
	if err != nil {
		return err
	}
	script := func(name string) string { return filepath.Join(c.tree, "deploy/package", name) }
	for _, format := range []string{"deb", "rpm"} {
		info := &nfpm.Info{
			Name: "suffrage", Arch: arch, Platform: "linux", Version: c.packaged(), VersionSchema: "none", MTime: c.at,
			Section: "admin", Priority: "optional", Maintainer: "The Suffrage authors", Description: summary + "\n" + description, DisableGlobbing: true,
			Overridables: nfpm.Overridables{
				Recommends: []string{"polkitd (>= 0.106)"}, // an agent needs it to start and stop suffrage-member
				Scripts: nfpm.Scripts{PreInstall: script("before-install.sh"), PostInstall: script("after-install.sh"),
					PreRemove: script("before-remove.sh"), PostRemove: script("after-remove.sh")},
			},
		}
		for _, f := range contents {
			own := *f
			if format == "deb" { // Debian's zsh looks elsewhere
				own.Destination = strings.Replace(own.Destination, "/zsh/site-functions/", "/zsh/vendor-completions/", 1)
			} else if own.Type == "" && (strings.Contains(own.Destination, "/man/") || strings.Contains(own.Destination, pages)) {
				own.Type = files.TypeRPMDoc
			}
			info.Contents = append(info.Contents, &own)
		}
		if format == "rpm" {
			info.Release, info.Recommends, info.Description = "1", []string{"polkit >= 0.106"}, description
			info.RPM = nfpm.RPM{Summary: summary, Group: "System Environment/Daemons", BuildHost: "localhost"}
		}
		info = nfpm.WithDefaults(info)
		if err := nfpm.PrepareForPackager(info, format); err != nil {
			return err
		}
		packager, err := nfpm.Get(format)
		if err != nil {
			return err
		}
		if err := write(name+"."+format, func(w io.Writer) error { return packager.Package(info, w) }); err != nil {
			return err
		}
	}
	return nil
}

// archive makes the .tar.gz for every other system: the program, and install.sh with what it
// needs.
func (c commit) archive(program, name string) error {
	top := strings.TrimSuffix(path.Base(name), ".tar.gz")
	units, err := filepath.Glob(filepath.Join(c.tree, "deploy/systemd/suffrage*"))
	if err != nil {
		return err
	}
	content := [][2]string{{program, "suffrage"}}
	for _, f := range units {
		content = append(content, [2]string{f, "systemd/" + filepath.Base(f)})
	}
	for _, f := range []string{"before-install.sh", "after-install.sh", "install.sh", "needrestart.conf", "suffrage.sysusers"} {
		content = append(content, [2]string{filepath.Join(c.tree, "deploy/package", f), f})
	}
	for _, of := range []string{"README.md", "CHANGELOG.md", "docs", "deploy/grafana", "deploy/kube-prometheus", "deploy/prometheus"} {
		err := filepath.WalkDir(filepath.Join(c.tree, of), func(p string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() && !strings.HasSuffix(p, ".go") && !strings.HasSuffix(p, ".test.yml") {
				content = append(content, [2]string{p, strings.TrimPrefix(p, c.tree+"/")})
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return write(name, func(w io.Writer) error {
		zip := gzip.NewWriter(w)
		out := tar.NewWriter(zip)
		for _, f := range content {
			text, err := os.ReadFile(f[0])
			if err != nil {
				return err
			}
			mode := int64(0o644)
			if f[0] == program || strings.HasSuffix(f[0], ".sh") {
				mode = 0o755
			}
			if err := out.WriteHeader(&tar.Header{Name: path.Join(top, f[1]), Mode: mode, Size: int64(len(text)), ModTime: c.at, Format: tar.FormatUSTAR}); err != nil {
				return err
			}
			if _, err := out.Write(text); err != nil {
				return err
			}
		}
		if err := out.Close(); err != nil {
			return err
		}
		return zip.Close()
	})
}

func write(name string, content func(io.Writer) error) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := content(f); err != nil {
		return err
	}
	return f.Close()
}
