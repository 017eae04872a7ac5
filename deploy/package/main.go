// This program makes a release of the commit that is checked out: for each kind of
// processor a .deb, an .rpm, a .tar.gz and an OCI image, and SHA256SUMS of them all.
// `make release` runs it. The .deb and the .rpm need Linux, because the program itself writes their manual pages.
//
// It is a module of its own, so that nfpm and what that needs stay out of the product's go.mod.
//
// The same commit gives the same bytes, with the same version of Go. So it builds from a
// clone without tags, in which nothing depends on this machine, and every time in a package
// is that of the commit.
package main

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

func main() {
	out := flag.String("out", "bin/release", "the folder for the release; what is in it is deleted")
	archs := flag.String("arch", "amd64,arm64", "kinds of processors, as GOARCH names them")
	withPackages := flag.Bool("packages", runtime.GOOS == "linux", "make the .deb and the .rpm too, which needs Linux")
	flag.Parse()
	if err := release(*out, strings.Split(*archs, ","), *withPackages); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// commit is what a release is made of.
type commit struct {
	tree string // its files
	at   time.Time
	// build is what the program calls itself.
	build struct{ Version, Commit string }
}

// name is the version in the names of files, and packaged that in a package. Between two
// releases the latter also has the time of the commit, so that a newer commit upgrades an
// older one. "~" comes before everything, also the end: 0.2.0~dev is older than 0.2.0.
func (c commit) name() string { return c.build.Version }

func (c commit) packaged() string {
	version, before, is := strings.Cut(c.build.Version, "-")
	if !is {
		return version
	}
	version += "~" + strings.ReplaceAll(before, "-", ".")
	if before == "dev" {
		version += "." + c.at.Format("20060102150405") + "." + c.build.Commit[:7]
	}
	return version
}

func release(out string, archs []string, withPackages bool) error {
	work, err := os.MkdirTemp("", "suffrage-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	c, err := checkOut(filepath.Join(work, "suffrage"))
	if err != nil {
		return err
	}
	here := filepath.Join(work, "here") // writes the manual pages and the completions
	if err := c.compile(runtime.GOARCH, here); err != nil {
		return err
	}
	said, err := run(c.tree, nil, "go", "run", "./deploy/version", "-program", here)
	if err != nil {
		return err
	}
	if err := json.Unmarshal([]byte(said), &c.build); err != nil {
		return fmt.Errorf("read the version of %s: %w", here, err)
	}
	if next, dev := strings.CutSuffix(c.build.Version, "-dev"); dev {
		if made, err := run("", nil, "git", "tag", "--list", "v"+next); err != nil || made != "" {
			return cmp.Or(err, fmt.Errorf("version %s was released already: raise Next in internal/base/version/version.go", next))
		}
	}
	if err := os.RemoveAll(out); err != nil {
		return err
	}
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	for _, arch := range archs {
		program, root := here, filepath.Join(work, arch+".root")
		if arch != runtime.GOARCH {
			program = filepath.Join(work, arch)
			if err := c.compile(arch, program); err != nil {
				return err
			}
		}
		name := filepath.Join(out, fmt.Sprintf("suffrage_%s_%s", c.name(), arch))
		if err := errors.Join(c.archive(program, name+".tar.gz"), c.image(arch, program, name+".oci.tar")); err != nil {
			return err
		}
		if !withPackages {
			continue
		}
		lay := filepath.Join(c.tree, "deploy/package/install.sh")
		if _, err := run(work, []string{"DESTDIR=" + root, "PREFIX=/usr", "RUN=" + here}, lay, program); err != nil {
			return err
		}
		if err := c.packages(arch, root, name); err != nil {
			return err
		}
	}
	if !withPackages {
		fmt.Println("Made the images and the .tar.gz files. For a .deb or an .rpm, run this on Linux.")
	}
	fmt.Printf("suffrage %s, commit %s, is in %s\n", c.build.Version, c.build.Commit, out)
	return sums(out)
}

// checkOut clones the commit that is checked out here. Of all tags only its own comes along:
// Go would write the nearest one into the program, and not every clone has that.
func checkOut(tree string) (c commit, err error) {
	c.tree = tree
	if changed, err := run("", nil, "git", "status", "--porcelain"); err != nil {
		return c, err
	} else if changed != "" {
		return c, fmt.Errorf("a release is made of one commit, and these files have changes that are in none; commit them first:\n%s", changed)
	}
	top, err := run("", nil, "git", "rev-parse", "--show-toplevel")
	if err != nil {
		return c, err
	}
	if _, err := run("", nil, "git", "clone", "--quiet", "--no-tags", "file://"+top, tree); err != nil {
		return c, err
	}
	tags, err := run("", nil, "git", "tag", "--points-at", "HEAD", "--sort=-version:refname", "v*")
	if err != nil {
		return c, err
	}
	if tag, _, _ := strings.Cut(tags, "\n"); tag != "" {
		if _, err := run(tree, nil, "git", "tag", tag); err != nil {
			return c, err
		}
	}
	seconds, err := run(tree, nil, "git", "log", "-1", "--format=%ct")
	if err != nil {
		return c, err
	}
	at, err := strconv.ParseInt(seconds, 10, 64)
	c.at = time.Unix(at, 0).UTC()
	return c, err
}

// compile builds a static program. All that could change its bytes is set here.
// It leaves out the tables for a debugger, as the Makefile does, so the two share Go's cache.
func (c commit) compile(arch, program string) error {
	env := []string{"CGO_ENABLED=0", "GOOS=linux", "GOARCH=" + arch, "GOAMD64=v1", "GOARM64=v8.0", "GOFLAGS=", "GOEXPERIMENT=", "GOFIPS140=off", "GOWORK=off"}
	_, err := run(c.tree, env, "go", "build", "-trimpath", "-buildvcs=true", "-gcflags=all=-dwarf=false", "-ldflags=-s -w",
		"-o", program, "./cmd/suffrage")
	return err
}

// image makes the OCI image. Its packer is in the product's module, because tests use it too.
func (c commit) image(arch, program, name string) error {
	name, err := filepath.Abs(name)
	if err == nil {
		_, err = run(c.tree, nil, "go", "run", "./deploy/image", "-program", program, "-arch", arch,
			"-version", c.name(), "-created", strconv.FormatInt(c.at.Unix(), 10), "-out", name)
	}
	return err
}

// sums writes SHA256SUMS, which `sha256sum -c` reads.
func sums(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var text bytes.Buffer
	for _, e := range entries {
		f, err := os.Open(filepath.Join(dir, e.Name()))
		if err != nil {
			return err
		}
		h := sha256.New()
		_, err = io.Copy(h, f)
		if err := cmp.Or(err, f.Close()); err != nil {
			return err
		}
		fmt.Fprintf(&text, "%x  %s\n", h.Sum(nil), e.Name())
	}
	return os.WriteFile(filepath.Join(dir, "SHA256SUMS"), text.Bytes(), 0o644)
}

// run gives what a program prints, without the last line's end.
func run(dir string, env []string, args ...string) (string, error) {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir, cmd.Env = dir, slices.Concat(os.Environ(), env)
	var errs bytes.Buffer
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", strings.Join(args, " "), err, errs.String())
	}
	return strings.TrimSuffix(string(out), "\n"), nil
}
