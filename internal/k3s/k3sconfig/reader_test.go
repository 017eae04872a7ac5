package k3sconfig

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/mesh-tests/part"
)

var rewrite = flag.Bool("rewrite", false, "record the answers of the K3s that K3S_BIN names")

// recorded compares our answers with those of a real K3s. They are in a file, one line each. With
// K3S_BIN it asks that K3s instead.
func recorded(t *testing.T, file string, questions []string, ask func(k3s string, i int) string, check func(i int, answer string)) {
	k3s, lines := os.Getenv("K3S_BIN"), ""
	text, err := os.ReadFile(file)
	if err != nil && k3s == "" {
		t.Fatal(err)
	}
	answers := map[string]string{}
	for line := range strings.Lines(string(text)) {
		question, answer, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "  =>  ")
		answers[question] = answer
	}
	for i, question := range questions {
		if k3s != "" {
			answers[question] = ask(k3s, i)
		}
		if answers[question] == "" {
			t.Fatalf("%s has no answer to %s: run this test as root, with K3S_BIN and -rewrite", file, question)
		}
		check(i, answers[question])
		lines += question + "  =>  " + answers[question] + "\n"
	}
	if *rewrite {
		if err := os.WriteFile(file, []byte(lines), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// A real K3s never gets far here: it has no network, and no folder for its data. Its error shows what it has read.
func TestReadsAsK3s(t *testing.T) {
	part.In(part.RealK3sSettings)
	cases, varLib := startCases(), t.TempDir()
	var questions []string
	for _, c := range cases {
		questions = append(questions, c.String())
	}
	recorded(t, "testdata/k3s-starts.txt", questions,
		func(k3s string, i int) string { return startK3s(t, k3s, cases[i], varLib) },
		func(i int, answer string) {
			if got := firstComplaint(cases[i].unit(t)); got != answer {
				t.Errorf("%s\n\twe read: %s\n\tK3s: %s", cases[i], got, answer)
			}
		})
}

func (c startCase) unit(t *testing.T) Unit {
	files := map[string]string{"/etc/hostname": "h1"}
	for name, text := range c.files {
		files["/etc/rancher/k3s/"+name] = text
	}
	u := unitWith(t, files, append([]string{"k3s"}, c.words()...)...)
	u.Environment = strings.Fields(c.env)
	return u
}

// firstComplaint predicts K3s's error from what the reader says, in K3s's order (run in pkg/cli/server).
func firstComplaint(u Unit) string {
	r, err := u.readAllSources(configDir)
	if err == nil && r.settings.Last("config").Value != "" {
		r, err = u.readAllSources(r.settings.Last("config").Value + ".d")
	}
	if err != nil || len(r.rejected) > 0 || slices.ContainsFunc(r.Unknown, func(f UnknownFlag) bool { return f.Fatal }) {
		return "rejected"
	}
	s := r.settings
	on := func(flag string) bool { is, _ := s.On(flag); return is }
	items := func(flag string) (out []string) {
		for _, v := range s[flag] {
			out = append(out, strings.Split(v.Value, ",")...)
		}
		return out
	}
	interval, _ := time.ParseDuration(cmp.Or(s.Last("etcd-snapshot-reconcile-interval").Value, "10m"))
	switch {
	case interval <= 0:
		return "interval must be greater than 0s"
	case on("disable-etcd") && s.Last("server").Value == "":
		return "server is required"
	case on(DisableAPI) && s.Last("datastore-endpoint").Value != "":
		return "cannot use --disable-apiserver"
	case len(s["node-ip"]) == 0 && s.Last("flannel-iface").Value != "":
		return "interface " + s.Last("flannel-iface").Value + " does not"
	case len(s["node-ip"]) == 0:
		return "no default routes"
	}
	for _, ip := range items("node-ip") {
		if net.ParseIP(ip) == nil {
			return "invalid ip format '" + ip + "'"
		}
	}
	for _, network := range items("cluster-cidr") {
		if _, _, err := net.ParseCIDR(network); err != nil {
			return "invalid cluster-cidr " + network + ":"
		}
	}
	return "can not mkdir " + cmp.Or(s.Last("data-dir").Value, "/var/lib/rancher/k3s") + "/server"
}

var (
	rejection = regexp.MustCompile(`Incorrect Usage|two forms of the same flag|could not parse|yaml: `)
	complaint = regexp.MustCompile(`interval must be greater than 0s|server is required|cannot use --disable-apiserver|interface .*? does not|no default routes|` +
		`invalid ip format '.*?'|invalid cluster-cidr .*?(: invalid)|can not mkdir \S*/server`)
)

// startK3s runs K3s with a network, an /etc and a /var/lib of its own, and returns the core of its error.
func startK3s(t *testing.T, k3s string, c startCase, varLib string) string {
	for _, dir := range []string{"rancher/k3s", "a", "b", "c"} { // a file is in the way of each data folder
		dir = filepath.Join(varLib, dir)
		if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, "server"), nil, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	const isolate = `mount --bind "$1" /etc && mount --bind "$2" /var/lib && shift 2 && exec "$@"`
	cmd := exec.CommandContext(ctx, "sh", append([]string{"-c", isolate, "sh", c.unit(t).underRoot("/etc"), varLib, k3s}, c.words()...)...)
	cmd.Env = append(strings.Fields(c.env), "PATH="+os.Getenv("PATH"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	said, err := cmd.CombinedOutput()
	if rejection.Match(said) {
		return "rejected"
	}
	if !complaint.Match(said) {
		t.Fatalf("%s: %v\n%s", c, err, said)
	}
	return strings.TrimSuffix(string(complaint.Find(said)), " invalid")
}

// Every flag has the type, the short name and the variable that K3s gives it. K3s's help omits the last two of a hidden flag.
func TestFlagsAsK3s(t *testing.T) {
	part.In(part.RealK3sSettings)
	flags := slices.DeleteFunc(slices.Sorted(slices.Values(knownFlags)), func(flag string) bool { return flag == agentOnlyFlag })
	recorded(t, "testdata/k3s-flags.txt", flags,
		func(k3s string, i int) string { return askFlag(t, k3s, flags[i]) },
		func(i int, answer string) {
			flag := flags[i]
			got := string(flagTypeOf(flag))
			if strings.HasSuffix(answer, " hidden") {
				got = strings.Replace(got, "list", "text", 1) + " hidden"
			} else {
				for _, alias := range slices.Sorted(maps.Keys(longNames)) {
					if longNames[alias] == flag {
						got += " -" + alias
					}
				}
				got = strings.TrimSpace(got + " " + cmp.Or(flagVariables[flag], map[string]string{"config": configVariable}[flag]))
			}
			if got != answer {
				t.Errorf("%s: we have %q, K3s has %q", flag, got, answer)
			}
		})
}

// askFlag gives K3s a command line that it rejects. It then prints the reason and its help.
func askFlag(t *testing.T, k3s, flag string) string {
	cmd := exec.CommandContext(t.Context(), k3s, "server", "--help", "--"+flag+"=5m", "--"+flag+"=7", "--"+flag)
	cmd.Env = []string{configVariable + "=" + os.DevNull}
	output, _ := cmd.CombinedOutput()
	said, answer := string(output), "absent"
	for reason, is := range map[string]flagType{"invalid boolean value": switchFlag, `invalid value "5m"`: numberFlag, `invalid value "7"`: durationFlag, "needs an argument": textFlag} {
		if strings.Contains(said, reason) {
			answer = string(is)
		}
	}
	for _, listed := range regexp.MustCompile(`(?m)^ +--?([\w-]+)`).FindAllStringSubmatch(said, -1) {
		if !IsKnownFlag(listed[1]) && !slices.Contains(newerFlags, listed[1]) && listed[1] != "help" {
			t.Fatalf("K3s has the new flag %s: add it to flags.go and grammar.go", listed[1])
		}
	}
	m := regexp.MustCompile(`(?m)^ +--?` + flag + `(?: \w+)?(?:, (-\w)(?: \w+)?)?( \[ -.*? \])?  .*?(?:\[\$(\w+)\])?$`).FindStringSubmatch(said)
	if m == nil {
		return answer + " hidden"
	}
	if m[2] != "" {
		answer = string(listFlag)
	}
	return strings.Join(strings.Fields(answer+" "+m[1]+" "+m[3]), " ")
}

// The answers of a real K3s come from K3S_BIN, or from a script that prints them.
func TestK3sHasFlag(t *testing.T) {
	part.In(part.RealK3sSettings)
	for _, tt := range []struct{ flag, says, want string }{
		{"kublet-arg", "Incorrect Usage: flag provided but not defined: -kublet-arg", "false"},
		{"disable-etcd", `Incorrect Usage: invalid boolean value "x" for -disable-etcd: parse error`, "true"},
		{"supervisor-port", `Incorrect Usage: invalid value "x" for flag -supervisor-port: parse error`, "true"},
		{"kube-controller-arg", "Incorrect Usage: flag needs an argument: -kube-controller-arg", "true"},
		{"node-ip", "OPTIONS:\n   --node-ip value, -i value", "true"},
		{"a b", "", "no name of a flag"},
	} {
		k3s := cmp.Or(os.Getenv("K3S_BIN"), filepath.Join(t.TempDir(), "k3s"))
		if k3s != os.Getenv("K3S_BIN") {
			if err := os.WriteFile(k3s, []byte("#!/bin/sh\necho '"+tt.says+"'\nexit 1\n"), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		has, err := HasFlag(t.Context(), k3s, tt.flag)
		got := fmt.Sprint(has)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, tt.want) {
			t.Errorf("%s: %s, want %s", tt.flag, got, tt.want)
		}
	}
	if _, err := HasFlag(t.Context(), "true", "newer"); err == nil {
		t.Error("a program that says nothing gave an answer")
	}
}

func TestRemarks(t *testing.T) {
	for _, tt := range []struct{ args, env, config, want string }{
		{"server --secrets-encryption --disable traefik", "K3S_TOKEN=a", "token: a\n---\n", ""},
		{"server --etcd-expose-metrics true --cluster-domain a -t hunter2", "", "",
			"the word true after --etcd-expose-metrics in k3s.service, and every flag after it: --cluster-domain, --token write --etcd-expose-metrics=true"},
		{"server --token= hunter2", "", "", "a stray word after --token in k3s.service remove that word"},
		{"server server --disable traefik", "", "", "a stray word on the command line of k3s.service, and every flag after it: --disable"},
		{"-d /data server", "", "", "-d in k3s.service, because it comes before the word server"},
		{"server -config /etc/a.yaml", "", "", "--config in k3s.service, and reads " + ownersConfig},
		{"server", "", "config: /etc/a.yaml", "config in " + ownersConfig + ", and reads"},
		{"server", "", "<<: {disable: a, token: hunter2, debug: true}\ndebug: true", "the merge key << in " + ownersConfig + ", and so disable, token "},
		{"server", "", "debug: true\n---\ntoken: hunter2", "everything after the line ---"},
		{"server", "", "token hunter2: a", "a key with an invalid name"},
		{"server", "K3S_NODE_IP=10.0.0.1", "", "K3S_NODE_IP in k3s.service, because it has no such variable set node-ip"},
		{"server --node-label a=${K3S_NODE_IP}", "K3S_NODE_IP=10.0.0.1", "", ""},
		{"server --newer", "", "kublet-arg: a", "{kublet-arg kublet-arg in " + ownersConfig + " false} {newer --newer in k3s.service true}"},
	} {
		u := startCase{tt.args, tt.env, map[string]string{"config.yaml": tt.config}}.unit(t)
		r, err := u.Remarks(configDir)
		got := strings.ReplaceAll(fmt.Sprint(r.Ignored, r.Unknown), u.Root, "")
		if err != nil || (got == "[] []") != (tt.want == "") || !strings.Contains(got, tt.want) || strings.Contains(got, "hunter2") {
			t.Errorf("%+v: %s, %v", tt, got, err)
		}
	}
}

// K3s does not start with such a drop-in.
func TestDropInThatLeadsNowhere(t *testing.T) {
	u := unitWith(t, map[string]string{configDir + "/a.yaml": ""})
	if err := os.Symlink("none", u.underRoot(configDir+"/b.yaml")); err != nil {
		t.Fatal(err)
	}
	if got := conflictsOf(t, u); !strings.Contains(got, "b.yaml is a link") {
		t.Error(got)
	}
}

// An empty entry would name the working directory.
func TestK3sPathBeginsWithSystemds(t *testing.T) {
	for own, end := range map[string]string{"": "", "/opt/bin": ":/opt/bin"} {
		t.Setenv("PATH", own)
		if got, want := SearchPath(), "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin"+end; got != want {
			t.Errorf("with PATH=%s it is %s, want %s", own, got, want)
		}
	}
}
