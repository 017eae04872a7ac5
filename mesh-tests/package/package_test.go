// Package package_test looks at what `make release` and `make install` make. What happens on a
// host that gets a package, TestPackage of mesh-tests/systemd shows.
package package_test

import (
	"bytes"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// release is the folder of `make release`.
func release(t *testing.T) string {
	t.Helper()
	dir := os.Getenv("SUFFRAGE_PACKAGES")
	if dir == "" {
		t.Skip("SKIPPED: SUFFRAGE_PACKAGES is not set: run make package-test")
	}
	return dir
}

// one is a file of the release for this machine.
func one(t *testing.T, format string) string {
	t.Helper()
	found, _ := filepath.Glob(filepath.Join(release(t), "suffrage_*_"+runtime.GOARCH+"."+format))
	if len(found) != 1 {
		t.Fatalf("there are %v, want one .%s for %s", found, format, runtime.GOARCH)
	}
	return found[0]
}

func run(t *testing.T, dir string, args ...string) string {
	t.Helper()
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

// clone is this commit in a folder of another name, from a git URL.
func clone(t *testing.T) string {
	t.Helper()
	here, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	run(t, dir, "git", "clone", "--quiet", "file://"+here, "suffrage")
	return dir
}

// A Mac can run neither the Linux program nor install.sh. It still makes the same image and archive.
func TestReleaseWithoutLinux(t *testing.T) {
	want, out := []string{one(t, "oci.tar"), one(t, "tar.gz")}, t.TempDir()
	run(t, clone(t), "go", "run", "-C", "suffrage/deploy/package", ".", "-packages=false", "-out", out, "-arch", runtime.GOARCH)
	for _, file := range want {
		run(t, out, "cmp", file, filepath.Base(file))
	}
	if made, _ := filepath.Glob(filepath.Join(out, "suffrage_*")); len(made) != len(want) {
		t.Errorf("it made %v", made)
	}
}

// The second build is of another clone, and of one kind of processor only.
func TestSameBytes(t *testing.T) {
	first := release(t)
	dir := clone(t)
	run(t, dir, "make", "-C", "suffrage", "release", "ARCH="+runtime.GOARCH)
	second := filepath.Join(dir, "suffrage/bin/release")
	compared := 0
	entries, err := os.ReadDir(second)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if e.Name() == "SHA256SUMS" {
			continue
		}
		a, err := os.ReadFile(filepath.Join(first, e.Name()))
		if err != nil {
			t.Error(err)
			continue
		}
		b, err := os.ReadFile(filepath.Join(second, e.Name()))
		if err != nil || !bytes.Equal(a, b) {
			t.Errorf("%s has %d bytes, and built again %d others (%v)", e.Name(), len(a), len(b), err)
		}
		compared++
	}
	if compared != 4 {
		t.Errorf("%d files were compared, want a .deb, an .rpm, a .tar.gz and an image", compared)
	}
	run(t, first, "sha256sum", "--check", "--strict", "SHA256SUMS")
}

// The program needs nothing of the machine that it runs on: no libc, no shell, no /proc.
func TestProgramInAnEmptyRoot(t *testing.T) {
	archive := one(t, "tar.gz")
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: chroot needs root")
	}
	root := t.TempDir()
	run(t, root, "tar", "-xzf", archive, "--strip-components=1", "--wildcards", "*/suffrage")
	for _, args := range [][]string{{"version"}, {"config", "example"}, {"identity", "init", "--dir", "/keys", "--host", "h1", "--address", "10.0.0.1"}} {
		cmd := exec.Command("/suffrage", args...)
		cmd.SysProcAttr, cmd.Dir, cmd.Env = &syscall.SysProcAttr{Chroot: root}, "/", []string{}
		if out, err := cmd.CombinedOutput(); err != nil || len(out) == 0 {
			t.Errorf("suffrage %s: %v\n%s", strings.Join(args, " "), err, out)
		}
	}
}

func TestRPM(t *testing.T) {
	file := one(t, "rpm")
	if said := run(t, "/", "rpm", "-K", file); !strings.Contains(said, "digests OK") {
		t.Error(said)
	}
	scripts := run(t, "/", "rpm", "-qp", "--scripts", file)
	for _, s := range []string{"postinstall scriptlet", "preuninstall scriptlet", "postuninstall scriptlet"} {
		if !strings.Contains(scripts, s) {
			t.Errorf("it has no %s", s)
		}
	}
	// rpm writes every file into an empty root, and finds it there as it should be.
	root := t.TempDir()
	run(t, "/", "rpm", "--root", root, "--nodeps", "--noscripts", "-i", file)
	run(t, "/", "rpm", "--root", root, "--nodeps", "--noscripts", "-V", "suffrage")
	run(t, "/", "rpm", "--root", root, "--nodeps", "--noscripts", "-e", "suffrage")

	if _, err := exec.LookPath("rpmlint"); err != nil {
		t.Skip("SKIPPED: there is no rpmlint")
	}
	out, _ := exec.Command("rpmlint", file).CombinedOutput() // it ends with an error for each of these
	for line := range strings.Lines(string(out)) {
		if strings.Contains(line, ": E: ") && !slices.ContainsFunc(accepted, func(s string) bool { return strings.Contains(line, s) }) {
			t.Error(strings.TrimSpace(line))
		}
	}
}

// accepted are errors of rpmlint that are none here.
var accepted = []string{
	"no-signature",         // whoever publishes a release signs it
	"no-license",           // the project has chosen none yet
	"no-changelogname-tag", // git has it
	"no-binary",            // rpmlint does not take a static program for one
}

// `git clone URL && make -C suffrage install` installs the files of the package.
func TestMakeInstall(t *testing.T) {
	deb := one(t, "deb")
	dir := clone(t)
	run(t, dir, "make", "-C", "suffrage", "install", "DESTDIR="+dir+"/made", "PREFIX=/usr")
	run(t, dir, "dpkg-deb", "-x", deb, dir+"/package")
	files := func(root string) (out []string) {
		err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			info, err := d.Info()
			name := strings.Replace(strings.TrimPrefix(path, root), "/zsh/vendor-completions/", "/zsh/site-functions/", 1)
			out = append(out, info.Mode().String()+" "+name)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		slices.Sort(out)
		return out
	}
	if diff := cmp.Diff(files(dir+"/package"), files(dir+"/made")); diff != "" {
		t.Errorf("the package, and make install:\n%s", diff)
	}
	if said := run(t, dir, dir+"/made/usr/bin/suffrage", "version"); !strings.HasPrefix(said, "suffrage version ") {
		t.Error(said)
	}
}
