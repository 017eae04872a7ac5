package systemd

import (
	"os"
	"strings"
	"testing"

	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/part"
	"suffrage/snapshots"
)

const (
	// customK3s has no kubelet. Its controller manager runs, because that exits if the network is wrong.
	customK3s = "disable-agent: true\ndisable-cloud-controller: true\nflannel-backend: none\ndisable-network-policy: true\n"
	// sharedK3s is what a restore has to bring back.
	sharedK3s = "secrets-encryption: true\ncluster-cidr: 10.52.0.0/16\ndisable: [coredns, servicelb, traefik, local-storage, metrics-server]\n"
	// oldServerNode stands for the Node that a kubelet would have made.
	oldServerNode = `{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "old",
		"labels": {"node-role.kubernetes.io/control-plane": "true"},
		"annotations": {"k3s.io/node-args": "[\"server\",\"--cluster-cidr\",\"10.52.0.0/16\"]"}},
		"spec": {"podCIDR": "10.52.0.0/24"}}`
	// deadWebhook guards the deletion of Secrets, and has no pod.
	deadWebhook = `{"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration", "metadata": {"name": "dead"},
		"webhooks": [{"name": "dead.lab.invalid", "admissionReviewVersions": ["v1"], "sideEffects": "None", "timeoutSeconds": 1,
		"clientConfig": {"service": {"namespace": "default", "name": "dead"}},
		"rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["DELETE"], "resources": ["secrets"]}]}]}`
	// oldPassword keeps a reinstalled h1 from its Node.
	oldPassword = `{"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": "kube-system", "name": "h1.node-password.k3s"}}`
)

func realK3s(t *testing.T) string {
	t.Helper()
	program := os.Getenv(k3s.Variable)
	if program == "" {
		t.Skip("SKIPPED: " + k3s.Variable + " names no K3s, and the stand-in encrypts no Secrets")
	}
	return program
}

// startCustomK3s installs a server with sharedK3s, and stores a Secret.
func (m *machine) startCustomK3s(program string, flags ...string) {
	m.t.Helper()
	m.outside("install", program, m.inside("/usr/local/bin/k3s"))
	m.put(k3sConfig, "node-ip: "+m.address+"\n"+customK3s+sharedK3s)
	m.must(m.installK3s("server", "K3S_TOKEN='old-token'\n", flags...))
	m.run("k3s", "kubectl", "create", "secret", "generic", "old", "--from-literal=key=value")
}

// stageK3s installs a server that has only the settings of its host, and does not start it.
func (m *machine) stageK3s(program, settings string) {
	m.t.Helper()
	m.outside("install", program, m.inside("/usr/local/bin/k3s"))
	m.put(k3sConfig, "node-ip: "+m.address+"\n"+customK3s+settings)
	m.enableK3s("server", "")
}

func wantSaid(t *testing.T, said string, all ...string) {
	t.Helper()
	for _, words := range all {
		if !strings.Contains(strings.Join(strings.Fields(said), " "), words) {
			t.Errorf("it does not say %q:\n%s", words, said)
		}
	}
}

// K3s keeps its data in Suffrage's etcd, whose agent may not read the token. The backup comes from a voter without K3s.
func TestBundleRestoresK3sOnOwnEtcd(t *testing.T) {
	part.In(part.RealK3sBundles)
	program := realK3s(t)
	f := unset(t, "h1", "h2", "h3")
	voter, server, fresh := f.hosts["h1"], f.hosts["h2"], f.hosts["h3"]
	line := says[struct{ Next []string }](voter, "suffrage", "init").Next[0]
	server.enter(line + " --for-k3s")
	server.startCustomK3s(program)
	voter.enter("sudo suffrage snapshot key --new > /root/backup.key")
	wantSaid(t, voter.refused("sudo suffrage snapshot backup"), "token", "snapshot key --add")

	// The unit has to seal a rotated token, although the agent cannot read that.
	server.enter("sudo suffrage snapshot key --add " + strings.TrimSpace(voter.run("suffrage", "snapshot", "key")))
	server.run("k3s", "token", "rotate", "--token", "old-token", "--new-token", "new-token")
	server.must(server.installK3s("server", "K3S_TOKEN='new-token'\n"))
	if _, err := server.try("runuser", "-u", "suffrage", "--", "cat", "/var/lib/rancher/k3s/server/token"); err == nil {
		t.Fatal("the agent's user can read K3s's token")
	}
	server.run("runuser", "-u", "suffrage", "--", "systemctl", "start", "suffrage-seal")
	voter.enter("sudo suffrage snapshot backup")

	newest := strings.TrimSpace(server.run("sh", "-c", "ls /var/lib/suffrage/snapshots/copies/*.age | tail -1"))
	fresh.receive(server.inside(newest), "fleet.age")
	fresh.receive(voter.inside("/root/backup.key"), "backup.key")
	voter.switchOff()
	server.switchOff()

	const restore = "sudo suffrage init --from /root/fleet.age --key /root/backup.key"
	wantSaid(t, fresh.enter(restore+" --dry-run"), "restores only etcd", "INSTALL_K3S_VERSION=v1.")
	fresh.stageK3s(program, "")
	wantSaid(t, fresh.enter(fresh.confirmed(restore)), "cluster-cidr: 10.52.0.0/16", "h3 is ready.", "--for-k3s")
	fresh.wantOldSecretAcrossABoot()

	// Now h3 is a survivor, whose encryption settings are newer than the backup. Without a Node, K3s cannot rotate them itself.
	fresh.enter("rm /root/fleet.age && sudo suffrage snapshot save --bundle /root/fleet.age")
	fresh.run("sed", "-i", `s/"name":"/&rotated-/`, "/var/lib/rancher/k3s/server/cred/encryption-config.json")
	fresh.enter("sudo systemctl disable --now suffrage-controller suffrage-member k3s")
	wantSaid(t, fresh.enter(fresh.confirmed(restore)), "K3s starts on this host", "h3 is ready.")
	fresh.wantOldSecretAcrossABoot()
}

func (m *machine) wantOldSecretAcrossABoot() {
	m.t.Helper()
	for _, boots := range []bool{false, true} {
		if boots {
			m.reboot()
		}
		cluster{&fleet{t: m.t}}.await("K3s reads the old Secret", func() error {
			_, err := m.try("sh", "-c", "k3s kubectl get secret old -o jsonpath={.data.key} | grep dmFsdWU=")
			return err
		})
		if deployed := m.run("k3s", "kubectl", "get", "addons", "-A"); strings.Contains(deployed, "coredns") {
			m.t.Errorf("a disabled component is back:\n%s", deployed)
		}
	}
}

// A plain snapshot has no settings. The restore tells what the data show. If the owner goes on without them, it ends, says
// why K3s is not ready, and lets other hosts join.
func TestRestoreWithoutK3sSettingsEnds(t *testing.T) {
	part.In(part.RealK3sBundles)
	program := realK3s(t)
	f := unset(t, "h1", "h2", "h3")
	old := f.hosts["h1"]
	old.startCustomK3s(program, "--cluster-init", "--agent-token=for-agents")
	old.run("k3s", "kubectl", "-n", "kube-system", "delete", "secret", "--ignore-not-found", "h1.node-password.k3s")
	for _, object := range []string{oldServerNode, oldPassword, deadWebhook} {
		_, err := old.feed(object, "k3s", "kubectl", "create", "-f", "-")
		old.must(err)
	}
	cluster{&fleet{t: t}}.await("K3s has marked the data as those of its embedded etcd", func() error {
		_, err := old.try("grep", "-q", snapshots.K3sKey, "/var/lib/rancher/k3s/server/db/etcd/member/snap/db")
		return err
	})
	old.run("k3s", "etcd-snapshot", "save")
	snapshot := old.inside(strings.TrimSpace(old.run("sh", "-c", "ls /var/lib/rancher/k3s/server/db/snapshots/*")))
	f.hosts["h2"].receive(snapshot, "snapshot")
	f.hosts["h3"].receive(snapshot, "snapshot")
	old.switchOff()

	// The restore adds the encryption and the agent token, which the data prove. It only names the network.
	const restore, network = "sudo suffrage init --from /root/snapshot", "cluster-cidr: 10.52.0.0/16"
	m := f.hosts["h2"]
	m.stageK3s(program, "token: old-token\n")
	said := m.refused(m.confirmed(restore))
	t.Log(said)
	wantSaid(t, said, "restores the data itself", "gets these settings: agent-token (a file) secrets-encryption: true",
		"config.yaml: "+network, "NOT READY: K3s has exited 3 times. K3s says: failed to mark cidr", "sudo suffrage join ")
	if strings.Contains(said, "h2 is ready") {
		t.Error("h2 is called ready")
	}
	m.put(k3sConfig, "node-ip: "+m.address+"\n"+customK3s+"token: old-token\n"+network+"\n")
	m.enter(hint(t, said, `sudo systemctl restart \S+`))
	m.run("k3s", "kubectl", "get", "secret", "old")
	m.run("k3s", "kubectl", "delete", "validatingwebhookconfiguration", "dead")
	cluster{&fleet{t: t}}.await("the advised command deletes the old Node password", func() error {
		_, err := m.try("sh", "-c", hint(t, said, `k3s kubectl -n kube-system delete .*`)+" | grep h1.node-password")
		return err
	})
	m.switchOff()

	// The owner's value stays. No host could join such a K3s, so the restore stays open.
	m = f.hosts["h3"]
	m.stageK3s(program, "token: old-token\nsecrets-encryption: false\n"+network+"\n")
	const shortLife = "/etc/systemd/system/k3s.service.d/short.conf"
	m.run("mkdir", "-p", "/etc/systemd/system/k3s.service.d")
	m.put(shortLife, "[Service]\nTimeoutStartSec=1\n")
	m.run("systemctl", "daemon-reload")
	wantSaid(t, m.refused(m.confirmed(restore)), "YOUR OWN VALUES STAY", "K3s exits before its etcd runs", "To continue: "+restore)
	m.run("sh", "-c", "rm "+shortLife+" && systemctl daemon-reload")
	said = m.refused(restore)
	t.Log(said)
	wantSaid(t, said, "K3s cannot read its Secrets", "To continue: "+restore)
	m.run("sed", "-i", "s/encryption: false/encryption: true/", k3sConfig)
	m.enter(hint(t, said, `sudo systemctl restart \S+`))
	wantSaid(t, m.enter(restore), "h3 is ready.")
}
