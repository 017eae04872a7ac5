package pages

import (
	"slices"
	"strings"
)

// Tests that take their commands from the pages.
const (
	Run        = "TestDocsRun"        // mesh-tests/loopback, in make fleet: on a fleet of the demo's
	Install    = "TestDocsInstall"    // cmd/suffrage, in make fleet: on four directories
	Hosts      = "TestPages"          // mesh-tests/systemd: on booted hosts
	Kubernetes = "TestKubernetesPage" // cmd/suffrage, in make kube-test: with a real API server
	Go         = "TestDocsGo"         // mesh-tests/loopback, in make fleet
	Packages   = "TestPackage"        // mesh-tests/systemd, in make package-test: on booted hosts
)

// Rollouts goes through three booted hosts with the package, in make package-test.
const Rollouts = "TestPackageRollouts"

// K3s follows the pages for a K3s owner on four booted hosts, in make systemd.
const K3s = "TestK3sPages"

// Tailnet uses the web UI and the API through a real tailscaled, in make tailscale-test.
const Tailnet = "TestProvenNames"

// Stage is a command that the gate or a part gives as it stands.
const Stage = ".ci/run"

// no begins the reason why nothing runs a command.
const no = "not: "

// byPage says who runs all that a page shows, but for what byCommand says.
var byPage = map[string]string{
	"docs/1-start/tutorial.md":         Run,
	"docs/4-operate/reboot.md":         Run,
	"docs/4-operate/upgrade.md":        Run,
	"docs/4-operate/votes.md":          Run,
	"docs/5-trouble/restore.md":        Run,
	"docs/reference/backups.md":        Run,
	"docs/reference/inputs.md":         Run,
	"docs/3-activate/report.md":        Run,
	"docs/4-operate/snapshots.md":      Run,
	"docs/7-background/leader.md":      Run,
	"docs/6-other/by-hand.md":          Install,
	"docs/6-other/endpoint.md":         Hosts,
	"docs/6-other/by-hand-recovery.md": Hosts,
	"docs/3-activate/observability.md": Hosts,
	"docs/4-operate/web-ui.md":         Hosts,
	"docs/4-operate/api.md":            Tailnet,
	"docs/4-operate/kubernetes.md":     Kubernetes,
	"docs/6-other/kubernetes-setup.md": Kubernetes,
	"docs/4-operate/shared-lease.md":   "TestKubernetesSharedLease",
	"docs/4-operate/hosts.md":          "TestOneLineAHost",
	"docs/5-trouble/lost-host.md":      "TestFirstHostLost",
	"docs/5-trouble/lost-quorum.md":    "TestK3sRestore",
	"docs/4-operate/database.md":       "TestFullDatabase",
	"docs/4-operate/shutdown.md":       "TestRealK3sRecipes",
	"docs/4-operate/no-spare.md":       "TestRealK3sRecipes",
	"docs/4-operate/notify.md":         "TestNotifyCommands",
	"docs/2-install/k3s.md":            K3s,
	"docs/2-install/uninstall.md":      K3s,
	"docs/3-activate/status.md":        K3s,
	"docs/3-activate/marks.md":         K3s,
	"docs/3-activate/mode.md":          K3s,
	"docs/2-install/ansible.md":        "TestAnsibleK3s",
	"docs/2-install/firewall.md":       "TestFirewall",
	"docs/2-install/docker.md":         "TestContainerVoter",
	"docs/4-operate/settings.md":       "TestSettingsAreKeptOnce",

	"deploy/examples/playbook/README.md":       "TestPlaybookFleet",
	"deploy/examples/three-plus-two/README.md": Kubernetes,
	"docs/reference/commands.md":               no + "it is the program's own --help, whose examples are parsed",
}

const (
	putsInPlace = Hosts // as root, on hosts that are thrown away
	fromHost    = Install + " " + Hosts
)

// byCommand says it of single commands, wherever they are shown.
var byCommand = map[string]string{
	"make demo":         Stage,
	"make test":         Stage,
	"make bench":        no + "it only prints figures",
	"make package-test": Stage,
	"make ansible-test": Stage,
	"make release":      Packages,
	"scp bin/release/suffrage_*_amd64.deb h1:":    Packages,
	"sudo apt-get install ./suffrage_*_amd64.deb": Packages,
	"sudo apt-get remove suffrage":                Packages,
	"make page-test":                              Stage,
	"make prometheus":                             Stage,
	"make kube-test":                              Stage,
	"make k3s-test":                               Stage,
	"make observe-test":                           Stage,
	"make kernel-test":                            Stage,
	"make compat":                                 Stage,
	"make tailscale-test":                         Stage,
	"make upgrade-test":                           Stage,
	"make systemd":                                Stage,
	"make mesh":                                   Stage,
	"make mesh RUN=TestSlowLink":                  "TestSlowLink",
	"systemctl enable --now suffrage-address":     "TestSandbox",
	"K3S_BIN=/usr/local/bin/k3s make k3s-test":    no + "there is no K3s here",
	"make bench-swap":                             no + "it only prints figures",
	"make bench-lead":                             Stage,
	"make bench-writes":                           Stage,
	"make life CLOCK= PLAN=mesh-tests/life/plans/gate/slow-voter.life":                    "TestLife",
	"make life SEED=42 LIVES=2 STEPS=8":                                                   "TestLife",
	"make bench-limits":                                                                   Stage,
	"go test ./mesh-tests/record -run TestJudge -v -args DIRECTORY":                       Go,
	"go test ./mesh-tests/history -run TestJudge -v -args FILE":                           Go,
	"tc qdisc add dev eth0 root netem delay 600ms; sleep 900; tc qdisc del dev eth0 root": no + "this kernel has no netem",

	"ansible-playbook --forks=1 -i inventory.yml -i live-roles/inventory.yml " +
		"live-roles/before.yml playbooks/site.yml live-roles/after.yml": "TestRealK3sAnsible",

	// Another release of etcd.
	"mkdir /tmp/old && cp mesh-tests/tools/etcd35/main.go /tmp/old && cd /tmp/old": otherRelease,
	"go mod init old && go get go.etcd.io/etcd/server/v3/etcdmain@v3.5.21":         otherRelease,
	"go build -o /tmp/etcd-3.5.21 . && cd -":                                       otherRelease,
	"SUFFRAGE_ETCD_35=/tmp/etcd-3.5.21 go test -count=1 -v ./mesh-tests/compat":    otherRelease,

	// Any etcd.
	"go build -o suffrage ./cmd/suffrage": Run,
	"suffrage observe --endpoints https://10.0.0.1:2379 --cacert ca.crt --cert client.crt --key client.key": Run,
	"suffrage observe --endpoints http://127.0.0.1:2379 --for 10s":                                          Run,
	"sudo suffrage observe --endpoints https://127.0.0.1:2379 --cacert /etc/kubernetes/pki/etcd/ca.crt --cert /etc/kubernetes/pki/etcd/healthcheck-client.crt --key /etc/kubernetes/pki/etcd/healthcheck-client.key": Run,
	"sudo ./suffrage observe --k3s": "TestObserveAnswers",

	// The fleet that the tutorial's commands are given to.
	"./suffrage demo --dir /tmp/fleet --until stopped --mode dry-run":      "newOwnersFleet",
	`suffrage() { ./suffrage "$@" --config /tmp/fleet/h1/suffrage.yaml; }`: "typed",
	`sudo suffrage target 5 --any-mode --reason "room for two failures"`:   "TestGrowth",
	"suffrage remove-dead h3":            "TestFleetLosesAHost",
	"sudo suffrage qualify h4 --for 24h": "TestFleetInTrouble",

	"sudo suffrage status":                                        Run,
	"sudo suffrage host eligible h1 h2 h3":                        Run + " " + Hosts,
	`sudo suffrage host pin h1 --reason "the server in the rack"`: Run,

	`sudo suffrage pause --reason "work on the network"`: K3s,

	"sudo suffrage operations undo": "TestLife",

	// Within runbooks.
	"suffrage operations undo":                 "TestUndoCommand",
	"suffrage pause":                           "TestOwnersCommands",
	"suffrage remove-dead HOST":                "TestFleetLosesAHost",
	"suffrage target 3":                        "TestFleetLosesAHost",
	"suffrage operations stop ID":              "TestFleet",
	"suffrage swap HOST OTHER":                 "TestSwapAskedFor",
	"curl -s http://ADDRESS:7402/livez":        Run,
	"systemctl enable --now systemd-timesyncd": no + "the booted hosts share one clock, and have no such package",
	"etcdctl member list":                      noEtcdctl,

	// What makes a fleet.
	"sudo suffrage init --voters 3":                        "TestOneLineAHost",
	"sudo suffrage init --voters 3 --for-k3s":              "TestNewK3s",
	"sudo suffrage init":                                   "TestK3sOneLineAHost",
	"sudo suffrage host invite":                            "TestOneLineAHost",
	"sudo suffrage leave":                                  "TestK3sOneLineAHost",
	"sudo suffrage cluster adopt":                          "TestPodsAdopted",
	"sudo suffrage cluster adopt --undo":                   "TestPodsAdopted",
	"sudo suffrage cluster release":                        "TestPodsAdopted",
	"sudo suffrage cluster readdress":                      "TestNewAddresses",
	"sudo suffrage snapshot backup":                        "TestBackupsLeaveTheHost",
	"sudo suffrage snapshot save --bundle fleet.age":       "TestAllHostsLost",
	"sudo suffrage init --from fleet.age --key backup.key": "TestAllHostsLost",

	// Rollouts, and what they need.
	"sudo suffrage rollout run upgrade-k3s --to v1.36.4+k3s1":                                           Rollouts,
	"sudo suffrage rollout run upgrade-suffrage --no-drain":                                             Rollouts,
	"sudo suffrage rollout run upgrade-packages":                                                        Rollouts,
	"sudo suffrage rollout restart":                                                                     Rollouts,
	"sudo suffrage rollout reboot --when-required":                                                      Rollouts,
	`sudo suffrage config set maintenance.window "Sun 03:00-05:00" maintenance.time_zone Europe/Berlin`: Rollouts,
	"sudo suffrage config set --local agent.reboot true":                                                "TestSettingsAreKeptOnce",

	"sudo systemctl set-property system.slice CPUWeight=1000": "TestKernelPriority",

	// The laptops give their votes away.
	"docker compose exec suffrage suffrage host eligible l1 l2 l3 h1 h2 h3": "TestPodsLaptops",
	"docker compose exec suffrage suffrage mode active --placement best":    "TestPodsLaptops",

	"docker compose exec suffrage suffrage config set --local notify -": "listenForMessages",

	// Former servers give their pods away.
	"kubectl cordon h1 h2 h3":                                  "freeLaptops",
	"kubectl -n kube-system scale deploy coredns --replicas=2": "freeLaptops",
	"kubectl -n kube-system rollout status deploy coredns":     "freeLaptops",
	"kubectl -n kube-system label pod coredns-7c9 k8s-app-":    "freeLaptops",
	"sleep 10": "freeLaptops",
	"kubectl drain h1 h2 h3 --ignore-daemonsets --delete-emptydir-data --force --timeout=2m": "freeLaptops",

	// A lost quorum in Docker.
	"(umask 077 && docker compose exec suffrage suffrage snapshot key --new > backup.key)": "TestContainerRestore",
	"docker compose exec suffrage suffrage snapshot save --bundle fleet.age":               "TestContainerRestore",
	"docker compose exec suffrage suffrage cluster reset":                                  "TestContainerRestore",
	"docker compose exec suffrage suffrage container service stop k3s":                     "TestContainerRestore",
	"docker compose exec suffrage suffrage init --from fleet.age":                          "TestContainerRestore",

	// What changes the host.
	"sudo suffrage config set --local address.ip 192.168.50.10/24 address.serves 6443": "TestSettingsAreKeptOnce",

	"sudo suffrage standby prepare":                                    putsInPlace + " TestStandby",
	"sudo suffrage standby check":                                      putsInPlace + " TestStandby",
	"systemctl daemon-reload":                                          putsInPlace,
	"sudo systemctl enable --now suffrage-agent":                       fromHost,
	"sudo systemctl enable --now suffrage-member suffrage-controller":  fromHost,
	"sudo systemctl try-restart suffrage-member":                       putsInPlace,
	"ln -s $(which suffrage) /usr/local/bin/kubectl-suffrage":          putsInPlace,
	"ln -s $(which suffrage) /usr/local/bin/kubectl_complete-suffrage": putsInPlace,
	"for u in agent member controller; do\ninstall -D -m 0644 tailscale.conf /etc/systemd/system/suffrage-$u.service.d/tailscale.conf\ndone": putsInPlace,

	// The web UI on a Tailscale address.
	"sudo suffrage config set --local controller.page.tailscale.listen 100.64.0.1:7403":            Tailnet,
	"sudo suffrage config set --local controller.page.tailscale.viewers tag:wall":                  Tailnet,
	"sudo suffrage config set --local controller.page.tailscale.operators anna@example.com,tag:ci": Tailnet,

	// The booted hosts have no jq.
	`sudo journalctl -u suffrage-controller --since -24h -o cat | jq -cR 'fromjson? | select(.msg == "plan") | ` +
		`{time, out, in, write_now_seconds, write_then_seconds, reason}'`: "TestFirstWeekWithoutTheCommand",

	// kube-prometheus-stack.
	"sudo suffrage config set agent.expose_metrics true":                                                "TestKubePrometheus",
	"sudo suffrage config unset agent.expose_metrics":                                                   "TestKubePrometheus",
	"sudo kubectl apply -k /usr/share/doc/suffrage/deploy/kube-prometheus":                              "TestKubePrometheus",
	"sudo kubectl delete -k /usr/share/doc/suffrage/deploy/kube-prometheus":                             "TestKubePrometheus",
	"sudo kubectl label -n suffrage scrapeconfigs,prometheusrules --all --overwrite release=monitoring": "TestKubePrometheus",

	"promtool check config /etc/prometheus/prometheus.yml": "TestPromtool",
	"ssh -L 7403:127.0.0.1:7403 h1":                        no + "the hosts here have no ssh server; the page behind it is what make page-test looks at",
	"k3s server --token=SECRET --datastore-endpoint=https://127.0.0.1:2379 --datastore-cafile=/etc/suffrage/datastore-ca.crt --datastore-certfile=/etc/suffrage/datastore.crt --datastore-keyfile=/etc/suffrage/datastore.key": noK3s,
	"export ETCDCTL_ENDPOINTS=https://100.64.0.1:2379,https://100.64.0.2:2379,https://100.64.0.3:2379":                                                                                                                         noEtcdctl,
	"export ETCDCTL_CACERT=/etc/suffrage/ca.crt ETCDCTL_CERT=/etc/suffrage/host.crt ETCDCTL_KEY=/etc/suffrage/host.key":                                                                                                        noEtcdctl,
	"etcdctl endpoint status --cluster -w table": noEtcdctl,
}

const (
	noK3s        = no + "there is no K3s here; tests read its files, and have the flags that suffrage prints"
	noEtcdctl    = no + "etcdctl is no part of this"
	otherRelease = no + "the same is done for the releases of etcd that are tested: mesh-tests/tools/etcd.sh"
)

// By says who runs a command: the name of one test or more, a stage of CI, or the
// reason why nobody does; nothing where nobody has said.
func By(c Command) string {
	if by := byCommand[c.Text]; by != "" {
		return by
	}
	if by := byPage[c.Page]; by != "" {
		return by
	}
	if strings.HasPrefix(c.Page, "docs/runbooks/") {
		if strings.HasPrefix(c.Text, "suffrage ") {
			return Run
		}
		return Hosts
	}
	return ""
}

// RunBy reports whether a test is one of those that run a command.
func (c Command) RunBy(test string) bool { return slices.Contains(strings.Fields(By(c)), test) }

// Not gives the reason why a command is not run.
func Not(c Command) (reason string, is bool) { return strings.CutPrefix(By(c), no) }

// Named are all commands that byCommand has.
func Named() map[string]string { return byCommand }
