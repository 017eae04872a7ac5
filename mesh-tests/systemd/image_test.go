package systemd

import (
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"suffrage/mesh-tests/scripted"
)

// imageVariable gives a test that runs beside others the directory of the prepared image.
const imageVariable = "SUFFRAGE_IMAGE"

// byHand installs the program as the first release had it done.
var byHand = []string{
	"sudo install -m 0755 suffrage /usr/local/bin/suffrage",
	"sudo useradd --system --home /var/lib/suffrage --shell /usr/sbin/nologin suffrage",
	"sudo install -d -o suffrage -g suffrage -m 0750 /etc/suffrage",
}

var imageOnce sync.Once

// prepareImage returns a layer over the lab's root: the disk of a host that has booted once, and has the lab
// program installed by hand. All hosts that boot from it share one copy of the program in memory.
func prepareImage(t *testing.T) string {
	t.Helper()
	image := filepath.Join(lab.dir, "image")
	imageOnce.Do(func() {
		m := &machine{t: t, name: "img", dir: filepath.Join(lab.dir, "img"), root: lab.root}
		defer m.destroy()
		m.newDisk()
		m.network()
		m.power()
		m.installByHand()
		m.outside("install", os.Getenv(scripted.ProgramVariable), m.inside("/usr/local/bin/suffrage"))
		m.must(os.Mkdir(image, 0o755))
		m.outside("cp", "-a", filepath.Join(m.dir, "up/etc"), filepath.Join(m.dir, "up/usr"), image)
	})
	return image
}

// bootInstalled boots a host that has the program and its user.
func bootInstalled(t *testing.T, host, address string, more ...string) *machine {
	t.Helper()
	image := os.Getenv(imageVariable)
	if image == "" {
		m := boot(t, host, address, more...)
		m.installByHand()
		return m
	}
	m := assembleFrom(t, image+":"+lab.root, host, address, more...)
	m.root = lab.root // a reinstalled host has no program
	m.power()
	return m
}

func (m *machine) installByHand() {
	m.t.Helper()
	m.installByHandFrom(source)
}

func (m *machine) installByHandFrom(folder string) {
	m.t.Helper()
	m.run("bash", "-c", words+"cd "+folder+"\n"+strings.Join(byHand, "\n"))
}
