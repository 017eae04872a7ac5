package systemd

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/service/backup/s3test"
	"suffrage/membership/etcd"
	"suffrage/mesh-tests/part"
	"suffrage/snapshots"
)

// TestBackupsLeaveTheHost has the sandboxed agent send a scheduled bundle to another host and to a real S3 server,
// and prove it. Then a survivor restores one copy, and a fresh machine the other.
func TestBackupsLeaveTheHost(t *testing.T) {
	part.In(part.HostsOperate)
	if ranBeside(t) {
		return
	}
	weed := s3test.Program(t, "make systemd")
	f := unset(t, "h1", "h2", "h3", "h4")
	h1, h2, h3, h4 := f.hosts["h1"], f.hosts["h2"], f.hosts["h3"], f.hosts["h4"]
	h4.receive(weed, "weed")
	h4.put("/root/s3/s3.json", s3test.Users)
	args, server := s3test.Args(h4.address, "/root/s3")
	h4.run(append([]string{"systemd-run", "/root/weed"}, args...)...)
	bucket := "http://" + server + "/" + s3test.Bucket + "/fleet"
	threeVoters(f)
	s3test.CreateBucket(t, server, h4.dial)
	acknowledged, stop := numberedWrites(t, h1.etcdClient(ownTLS...))
	stop()

	h1.refuses("sudo suffrage snapshot backup", "snapshot key --new")
	h1.enter("sudo suffrage snapshot key --new > /root/backup.key")
	setSecrets := func(m *machine, key string) {
		m.put("/root/secrets.yaml", fmt.Sprintf("s3_access_key: %s\ns3_secret_key: %s\n", s3test.AccessKey, key))
		m.run("install", "-D", "-m", "0640", "-g", "suffrage", "/root/secrets.yaml", "/etc/suffrage/secrets.yaml")
	}
	setSecrets(h1, "wrong-key")
	h1.put("/etc/suffrage/suffrage.yaml", h1.run("cat", "/etc/suffrage/suffrage.yaml")+fmt.Sprintf("snapshots: {s3: %q, jitter: 0s, at: [%q]}\n",
		bucket, time.Now().UTC().Add(75*time.Second).Format("15:04")))
	h1.run("systemctl", "restart", "suffrage-agent")
	status := func() string {
		out, _ := h3.try("suffrage", "status")
		return strings.Join(strings.Fields(out), " ")
	}
	polltest.Until(t, 3*lasting, "the bucket refuses the scheduled bundle", func() bool { return strings.Contains(status(), "BACKUP FAILED on h1: not sent to "+bucket) })
	failed := status()
	t.Log(failed)
	hint(t, failed, `proven \d+ \w+ ago; h1 sent it to h2`)
	setSecrets(h1, s3test.SecretKey)
	h1.enter(hint(t, failed, "sudo suffrage snapshot backup"))
	if now := status(); strings.Contains(now, "FAILED") || !strings.Contains(now, "sent it to h2 and "+bucket) {
		t.Errorf("status: %s", now)
	}
	if b := says[struct{ Backup struct{ Sent time.Time } }](h3, "suffrage", "status").Backup; b.Sent.IsZero() {
		t.Error("etcd does not know that backups are due, so nobody would notice their end")
	}
	if said := failed + h1.run("journalctl", "-u", "suffrage-agent"); strings.Contains(said, s3test.AccessKey) || strings.Contains(said, "wrong-key") {
		t.Errorf("credentials are in: %s", said)
	}

	h1.enter("sudo suffrage snapshot list")
	copies := map[string]string{}
	for _, file := range says[[]snapshots.File](h1, "suffrage", "snapshot", "list", "--verify") {
		copies[file.Place] = file.Path
	}
	for _, m := range []*machine{h3, h4} {
		m.receive(h1.inside("/root/backup.key"), "backup.key")
	}
	h1.enter("sudo suffrage snapshot verify --key /root/backup.key " + copies[bucket])
	h1.switchOff()
	h2.run("systemctl", "stop", "suffrage-member")
	h3.enter(h3.confirmed("sudo suffrage init --voters 1 --key /root/backup.key --from " + copies["h2"]))
	hasWrites(t, h3.etcdClient(ownTLS...), acknowledged.Load())

	h2.switchOff()
	h3.switchOff()
	h4.refuses("sudo suffrage init --from "+copies["h2"], "Copy the file from there")
	h4.refuses("sudo suffrage snapshot list --dir "+bucket, "/etc/suffrage/secrets.yaml")
	setSecrets(h4, s3test.SecretKey)
	name := hint(t, h4.enter("sudo suffrage snapshot list --dir "+bucket), `\S+\.age`)
	h4.enter(h4.confirmed("sudo suffrage init --voters 1 --key /root/backup.key --from " + bucket + "/" + name))
	hasWrites(t, h4.etcdClient(ownTLS...), acknowledged.Load())
}

// The controller compares a big database only after two compactions, so the save itself has to ask the other agents.
func TestBigDamagedVoterIsSuspect(t *testing.T) {
	part.In(part.HostsOperate)
	if ranBeside(t) {
		return
	}
	f := unset(t, "h1", "h2", "h3")
	h1, h2 := f.hosts["h1"], f.hosts["h2"]
	threeVoters(f)
	client := h1.etcdClient(ownTLS...)
	_, err := client.Put(t.Context(), "account", "the balance is 100")
	h1.must(err)
	for i := range etcd.SmallDatabase>>20 + 2 {
		_, err := client.Put(t.Context(), fmt.Sprint("big", i), strings.Repeat("x", 1<<20))
		h1.must(err)
	}
	h1.enter("sudo suffrage snapshot key --new > /root/backup.key")
	h1.enter("sudo suffrage snapshot backup")

	membertest.Damage(t, h1.inside("/var/lib/suffrage/etcd"), "the balance is 100", "the balance is 900")
	h1.refuses("sudo suffrage snapshot backup", "not proven")
	for host, want := range map[string]snapshots.Doubt{"h1": snapshots.DataDiffer, "h2": ""} {
		if got := says[snapshots.Saved](h2, "suffrage", "snapshot", "save", "--from", host).Doubt; got != want {
			t.Errorf("the snapshot of %s has the doubt %q, want %q", host, got, want)
		}
	}
}

// backsUpBesideK3s checks that a server's agent can send a bundle with the token, and finds K3s's own snapshots.
// The server has /root/backup.key.
func (m *machine) backsUpBesideK3s(to *machine) {
	m.t.Helper()
	m.enter("sudo suffrage snapshot backup")
	files := says[[]snapshots.File](m, "suffrage", "snapshot", "list")
	sent := files[len(files)-1]
	if said := m.enter("sudo suffrage snapshot verify --key /root/backup.key " + sent.Path); sent.Place != to.name || !strings.Contains(said, "k3s-token") {
		m.t.Errorf("the copy is %+v", sent)
	}
	const own = "etcd-snapshot-h2-1766577600"
	m.run("install", "-D", files[0].Path, "/var/lib/rancher/k3s/server/db/snapshots/"+own)
	m.enter("sudo suffrage snapshot verify " + hint(m.t, m.enter("sudo suffrage snapshot list"), own))
}
