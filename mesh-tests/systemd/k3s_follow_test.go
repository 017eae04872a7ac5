package systemd

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"suffrage/internal/host/standby"
	"suffrage/mesh-tests/part"
)

// installersUnit has the lines of K3s's installer that the lab's unit lacks. k3s-ansible runs that installer too.
const installersUnit = `[Unit]
Description=Lightweight Kubernetes
Documentation=https://k3s.io
Wants=network-online.target
[Service]
User=root
LimitNOFILE=1048576
LimitNPROC=infinity
LimitCORE=infinity
TasksMax=infinity
ExecStartPre=-/sbin/modprobe br_netfilter
ExecStartPre=-/sbin/modprobe overlay
`

// sampleValues has values for each type that systemd lists for its directives. It ignores those that it cannot parse.
var sampleValues = map[string][]string{
	"BOOLEAN": {"yes", "no"}, "SECONDS": {"7s", "3min"}, "NANOSECONDS": {"7ms"}, "INTEGER": {"7"}, "UNSIGNED": {"7"}, "SIZE": {"512M"},
	"LIMIT": {"4096", "infinity"}, "MODE": {"0750"}, "STRING": {"word", "%N"}, "PATH": {"/srv/%N"}, "PATH [...]": {"/srv/a /srv/b"},
	"FILE": {"/srv/%n.env", "-/srv/b.env"}, "SIGNAL": {"SIGINT"}, "WEIGHT": {"200"}, "NICE": {"-5"}, "OOMSCOREADJUST": {"-500"},
	"ENVIRON": {`A=1 "B=two words"`, `K3S_TOKEN=hunter2 C=3`, `'HTTPS_PROXY=http://me:hunter2@proxy' NO_PROXY=0.0.0.0/0`},
	"OUTPUT":  {"null", "append:/var/log/k3s.log"}, "CONDITION": {"/etc/hostname", "|!/srv/none"}, "UNIT [...]": {"tied.service"},
	"PATH [ARGUMENT [...]]": {`-/bin/echo "two words" %n %N $$HOME`, "/bin/true \\\n# a comment\n  more"},
}

// otherValues are for all other types.
var otherValues = []string{"yes", "7", "512M", "full", "tied.service", "/srv/other",
	"CAP_NET_ADMIN CAP_SYS_ADMIN", "~@mount", "AF_UNIX AF_INET"}

// tiesOfOthers are lines of another unit. The value says whether our unit can follow.
var tiesOfOthers = map[string]bool{
	"[Unit]\nBefore=UNIT": true, "[Unit]\nAfter=UNIT": true, "[Unit]\nConflicts=UNIT": true, "[Unit]\nPropagatesReloadTo=UNIT": true,
	"[Unit]\nBefore=UNIT\n[Install]\nRequiredBy=UNIT": true, "[Install]\nWantedBy=UNIT": true,
	"[Unit]\nRequires=UNIT": false, "[Unit]\nPartOf=UNIT": false, "[Unit]\nBindsTo=UNIT": false, "[Unit]\nWants=UNIT": false,
}

// listDirectives asks the host's systemd for all directives of a service, each as "[SECTION]\nKEY=VALUE" with a random value.
func (m *machine) listDirectives(random *rand.Rand) (all []string) {
	// These would change the command line, the unit's name, or the host. Suffrage's checks of K3s's settings need its files.
	left := regexp.MustCompile(`^(ExecStart|Type|BusName|Sockets|Slice|SourcePath|.*Action|RootDirectory|RootImage)$`)
	section := ""
	for line := range strings.Lines(m.run("/lib/systemd/systemd", "--dump-configuration-items")) {
		key, kind, isDirective := strings.Cut(strings.TrimSpace(line), "=")
		if !isDirective {
			section = cmp.Or(key, section)
			continue
		}
		values := sampleValues[kind]
		if values == nil {
			values = otherValues
		}
		if (section == "[Unit]" || section == "[Service]") && !left.MatchString(key) {
			all = append(all, section+"\n"+key+"="+values[random.IntN(len(values))])
		}
	}
	return all
}

// showAll returns the words of each property that systemctl shows.
func (m *machine) showAll(unit string) map[string][]string {
	lastRun := regexp.MustCompile(` ; start_time=.*`)
	all := map[string][]string{}
	for line := range strings.Lines(m.run("systemctl", "show", "--all", unit)) {
		name, value, _ := strings.Cut(lastRun.ReplaceAllString(line, ""), "=")
		all[name] = append(all[name], strings.Fields(value)...)
	}
	return all
}

// findUnitDifference returns what standby check says about the difference between K3s's units, or "".
func (m *machine) findUnitDifference() string {
	said, _ := m.try("suffrage", "standby", "check", "-o", "json") // it fails for the lab's clock
	return regexp.MustCompile(`[^"]*( differs from | cannot follow |would not start at a boot)[^"]*`).FindString(said)
}

// The owner's unit gets random directives in random files, and another unit ties itself to it. Whatever that changes in
// systemd's view has to appear in our unit, or the host has to be refused. SEED and ROUNDS draw other changes.
func TestOurUnitFollowsOrIsRefused(t *testing.T) {
	part.In(part.HostsFollow)
	if ranBeside(t) {
		return
	}
	seed, _ := strconv.ParseUint(cmp.Or(os.Getenv("SEED"), "1"), 10, 64) // 0 is a seed too
	rounds, err := strconv.Atoi(cmp.Or(os.Getenv("ROUNDS"), "25"))
	if err != nil {
		t.Fatal(err)
	}
	for i, role := range []string{"agent", "server"} {
		t.Run(role, func(t *testing.T) { changeUnitAtRandom(t, role, rand.New(rand.NewPCG(seed, uint64(i))), rounds) })
	}
}

func changeUnitAtRandom(t *testing.T, role string, random *rand.Rand, rounds int) {
	f := bootFleet(t, []string{"h1"}, nil)
	h := f.hosts["h1"]
	t.Log(h.run("systemctl", "--version"))
	owners, ours := "k3s-agent.service", "k3s.service"
	h.put("/usr/local/bin/k3s", k3sProgram)
	h.run("chmod", "0755", "/usr/local/bin/k3s")
	h.put("/etc/rancher/k3s/config.yaml", "node-ip: "+h.address+"\n")
	if role == "server" {
		owners, ours = ours, owners
		h.put(k3sData+"/server/db/etcd/member/wal/0.wal", "")
	}
	h.enableK3s(role, "K3S_TOKEN='secret'\nK3S_URL='https://"+absentServer+":6443'\n", "--token", "hunter2", "'--node-label'", "'a=100%% b'")
	file := "/etc/systemd/system/" + owners
	ordinary := h.run("cat", file) + installersUnit
	h.put(file, ordinary)
	h.run("sh", "-ec", "systemctl daemon-reload; systemctl start "+owners)
	f.k3sInstalled() // it requires that the check passes
	t.Log(h.run("cat", "/usr/local/lib/systemd/system/"+ours))
	h.run("systemctl", "stop", owners, agentUnit) // some directives would end a running K3s

	const tied = "/etc/systemd/system/tied.service"
	places := []string{file, file + ".d/a.conf", file + ".d/zz.conf", "/run/systemd/system/" + owners + ".d/b.conf",
		"/lib/systemd/system/" + owners + ".d/c.conf", "/etc/systemd/system.control/" + owners + ".d/50-d.conf"}
	ties, before := slices.Sorted(maps.Keys(tiesOfOthers)), h.showAll(owners)
	followed, refused := 0, 0
	for round := range rounds {
		directives, tie := h.listDirectives(random), ties[random.IntN(len(ties))]
		texts, drawn := map[string]string{file: ordinary}, ""
		for range 12 {
			directive := directives[random.IntN(len(directives))] + "\n"
			texts[places[random.IntN(len(places))]] += directive
			drawn += directive
		}
		h.run("sh", "-c", "systemctl -q disable tied.service; rm -f "+strings.Join(places, " "))
		for place, text := range texts {
			_, err := h.feed(text, "install", "-D", "-m", "0644", "/dev/stdin", place)
			h.must(err)
		}
		h.put(tied, "[Service]\nExecStart=true\n[Install]\nWantedBy=multi-user.target\n"+strings.ReplaceAll(tie, "UNIT", owners)+"\n")
		h.run("sh", "-ec", "systemctl -q enable tied.service; systemctl daemon-reload")
		if h.show(owners, "LoadState") != "loaded" || h.show(owners, "NeedDaemonReload") == "yes" { // systemd rejects them
			continue
		}

		h.run("sh", "-ec", "systemctl reset-failed; systemctl start suffrage-follow.service")
		what := fmt.Sprintf("round %d, with\n%sand in another unit\n%s\n", round, drawn, tie)
		if text := h.run("cat", "/usr/local/lib/systemd/system/"+ours); strings.Contains(text, "hunter2") {
			t.Errorf("%sour unit has a secret:\n%s", what, text)
		}
		if state := h.show(ours, "LoadState"); state != "loaded" {
			t.Errorf("%sour unit is %s", what, state)
		}
		difference := h.findUnitDifference()
		_, noRejection := h.try("test", "-e", standby.RejectedTwinPath(ours))
		canFollow := tiesOfOthers[tie] && noRejection != nil && !strings.Contains(drawn, "\nSetCredential=")
		switch {
		case difference != "" && canFollow:
			t.Errorf("%sit does not follow: %s", what, difference)
		case difference != "":
			refused++
			t.Logf("round %d: %s", round, difference)
		case !tiesOfOthers[tie]:
			t.Errorf("%sthe host is not refused", what)
		default:
			followed++
			if lost := findLostWords(before, h.showAll(owners), h.showAll(ours)); len(lost) > 0 {
				t.Errorf("%sthe check passes, and our unit lacks %q", what, lost)
			}
		}
	}
	if t.Logf("it followed %d times, and was refused %d times", followed, refused); followed == 0 || refused == 0 {
		t.Error("both have to happen")
	}
}

// findLostWords returns the words that the owner's properties have gained, and that ours lack.
func findLostWords(before, owners, ours map[string][]string) (lost []string) {
	// Our unit has these in another form, or they are no settings.
	exempt := regexp.MustCompile(`^(DropInPaths|Effective.*|.*Timestamp.*|Memory(Available|Peak|SwapPeak)|CPUUsageNSec|ConflictedBy|Can.*|` +
		`WatchdogUSec)$`)
	isRewritten := regexp.MustCompile(`hunter2|^\(ignore_errors=no\)$|^k3s(-agent)?\.service$`)
	for name, words := range owners {
		for _, word := range words {
			isKept := slices.Contains(before[name], word) || slices.Contains(ours[name], word) ||
				name == "Requires" && slices.Contains(ours["Wants"], word) // with a check before the start
			if !isKept && !exempt.MatchString(name) && !isRewritten.MatchString(word) {
				lost = append(lost, name+"="+word)
			}
		}
	}
	return lost
}
