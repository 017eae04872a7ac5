package systemd

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"suffrage/mesh-tests/part"
)

// The folder that docs/7-background/authority.md says to back up has the CA. Restored on a fresh
// host, it never founds a second cluster.
func TestAuthorityBackup(t *testing.T) {
	part.In(part.HostsOperate)
	if ranBeside(t) {
		return
	}
	f := unset(t, "h1", "h2")
	first, fresh := f.hosts["h1"], f.hosts["h2"]
	page, err := os.ReadFile("../../docs/7-background/authority.md")
	first.must(err)
	row := regexp.MustCompile("(?m)^\\| `(\\S+)`.*the CA's folder").FindSubmatch(page)
	if row == nil {
		t.Fatal("docs/7-background/authority.md names no folder to back up")
	}
	folder := string(row[1])
	first.run("suffrage", "init", "--voters", "3")
	first.run("tar", "-cf", "/root/backup.tar", folder)
	fresh.receive(first.inside("/root/backup.tar"), "backup.tar")
	fresh.run("tar", "-C", "/", "-xf", "/root/backup.tar")
	for _, name := range []string{"ca.key", "ca.crt", "hosts.signed"} {
		fresh.run("test", "-s", folder+"/"+name)
	}

	_, err = fresh.try("suffrage", "init", "--name", "h1")
	if err == nil || !strings.Contains(err.Error(), "has files of an existing fleet") {
		t.Fatalf("init with a restored CA: %v", err)
	}
	t.Log(err)
	fresh.run("test", "!", "-e", "/var/lib/suffrage/etcd")

	// The error's advice for a new fleet works.
	_, aside, _ := strings.Cut(err.Error(), "again:")
	for _, dir := range regexp.MustCompile(`/[\w/-]+`).FindAllString(aside, -1) {
		fresh.run("mv", dir, dir+".old")
	}
	fresh.run("suffrage", "init", "--voters", "3")
}
