package k3sconfig

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// startCase is one start of K3s. Its files are below /etc/rancher/k3s. In args, _ is an empty word and ~ a space.
type startCase struct {
	args, env string
	files     map[string]string
}

func (c startCase) String() string {
	text := strings.Join(strings.Fields(c.env+" k3s "+c.args), " ")
	for _, name := range slices.Sorted(maps.Keys(c.files)) {
		text += fmt.Sprintf(" | %s %q", name, c.files[name])
	}
	return text
}

func (c startCase) words() (out []string) {
	for _, word := range strings.Fields(c.args) {
		out = append(out, strings.ReplaceAll(strings.TrimPrefix(word, "_"), "~", " "))
	}
	return out
}

// startCases set the flags whose values K3s quotes or checks first: see firstComplaint.
func startCases() (all []startCase) {
	const addressed, dropIn = "server --node-ip 10.0.0.1", "config.yaml.d/10.yaml"
	add := func(args, env string, files ...string) {
		c := startCase{args, env, map[string]string{}}
		for pair := range slices.Chunk(files, 2) {
			if pair[1] != "" {
				c.files[pair[0]] = pair[1]
			}
		}
		all = append(all, c)
	}
	each := func(list string) []string { return strings.Split(list, " | ") }

	// Values in a file.
	for _, v := range each(`eth9 | "eth9" | ' eth9 ' | eth9 # c | eth9#c |  | "" | ~ | null | Null | yes | No | on | OFF | y | n | "yes" | True | tRue | ` +
		`0644 | "0644" | 0o644 | 0x1F | 0b11 | 089 | 1_000 | +12 | 1.10 | 1e3 | 12345678901234567890123 | 1234e56 | .5 | .inf | 1:30 | 2026-01-31 | ` +
		`!!timestamp 2026-01-31 | !!str 0644 | !!binary ZXRoOQ== | !secret eth9 | [a, b] | [] | [[a, b]] | [a, []] | [a, ~] | {a: b} | {} | a=b | a,b | a: b | *none | ` +
		">-\n  a\n  b | |\n  eth9 | \n- a\n- b | \n  a: b") {
		add("server", "", "config.yaml", "flannel-iface: "+v)
	}
	for _, v := range each(`true | "true" | yes | "yes" | on | y | 1 | 0 | 2 | t | F | TRUE | false | off |  | "" | [true, false] | [maybe, true] | [] | enabled`) {
		add("server", "", "config.yaml", "disable-etcd: "+v)
	}
	for _, v := range each(`7443 | "7443" | 0x1d13 | 7_443 | "7_443" | 7443.0 | 7443.5 | 1e9 | -1 |  | many | true`) {
		add("server", "", "config.yaml", "https-listen-port: "+v)
	}
	for _, v := range each(`5m | 0 | 0s | -1h | 300 | 1d | 1h30m | `) {
		add("server", "", "config.yaml", "etcd-snapshot-reconcile-interval: "+v)
	}

	// A list in two files, and on the command line.
	for _, first := range each(` | cluster-cidr: first | cluster-cidr: [10.1.0.0/16] | cluster-cidr: | cluster-cidr: "" | cluster-cidr: [] | cluster-cidr: [~] | cluster-cidr+: first`) {
		for _, second := range each(`cluster-cidr: second | cluster-cidr: [] | cluster-cidr: | cluster-cidr+: second | cluster-cidr+: ["fd00::/56", second] | cluster-cidr+: | cluster-cidr+: 5`) {
			add(addressed, "", "config.yaml", first, dropIn, second)
		}
		add(addressed+" --cluster-cidr third", "", "config.yaml", first)
	}

	// Spellings of a flag, and what stands before it.
	for _, flag := range each("--flannel-iface eth9 | --flannel-iface=eth9 | -flannel-iface eth9 | ---flannel-iface eth9 | --flannel-iface~eth9 | --flannel-iface= eth9 | --flannel-iface") {
		for _, before := range each(" | --debug | --etcd-expose-metrics true | --selinux=false | --node-name | --flannel-iface eth8 | server | --") {
			add("server "+before+" "+flag, "")
		}
	}
	for _, before := range each("- | _ | --disable traefik servicelb | --disable traefik, servicelb | --kubelet-arg --max-pods=9 | --token -x | -v 2 | -v | " +
		"--no-deploy traefik | --Debug | --debug=maybe | --debug= | --disable-etcd false | --disable-etcd=false | --disable-etcd --disable-etcd=0 | " +
		"--etcd-s3-timeout 5 | –disable traefik | --=x | -i=nowhere | -i ~10.0.0.1,nowhere | -i 10.0.0.1 --node-ip fd00::1") {
		add("server "+before+" --flannel-iface eth9", "")
	}

	// Variable, file and command line, with short and long names.
	for _, env := range each(" | K3S_DATA_DIR=/var/lib/a") {
		for _, file := range each(" | data-dir: /var/lib/b | d: /var/lib/b | data-dir:") {
			for _, args := range each("server | server --data-dir /var/lib/c | server -d /var/lib/c | -d /var/lib/c server") {
				add(args+" --node-ip 10.0.0.1", env, "config.yaml", file)
			}
		}
	}
	for _, env := range each(" | K3S_URL=https://127.0.0.1:1 | K3S_URL= | K3S_SERVER=https://127.0.0.1:1") {
		for _, file := range each(` | server: "" | server: [] | s: https://127.0.0.1:1`) {
			add("server --disable-etcd", env, "config.yaml", file)
		}
	}
	for _, env := range each("K3S_CLUSTER_INIT= | K3S_CLUSTER_INIT=yes | K3S_DEBUG=1 | K3S_DEBUG=on | K3S_SELINUX=T | K3S_SUPERVISOR_PORT= | K3S_APISERVER_PORT=x | " +
		"K3S_LB_SERVER_PORT=0x10 | K3S_FLANNEL_IFACE=eth9 | K3S_NODE_IP=nowhere | K3S_DATASTORE_ENDPOINT=x") {
		add("server --disable-apiserver", env)
	}
	add("server --selinux", "K3S_SELINUX=yes")

	// Which file K3s reads.
	const a, b = "/etc/rancher/k3s/a.yaml", "/etc/rancher/k3s/b.yaml"
	for _, env := range each(" | K3S_CONFIG_FILE=" + b) {
		for _, args := range each(" | --config A | --config=A | -c A | -c=A | -config A | --c A | --config A --config B | -c A --config A | stray --config A | --config /none.yaml") {
			add("server "+strings.NewReplacer("A", a, "B", b).Replace(args), env,
				"config.yaml", "flannel-iface: usual", "a.yaml", "flannel-iface: a", "b.yaml.d/1.yaml", "flannel-iface: b")
		}
	}
	add("server", "", "config.yaml", "config: "+a, "a.yaml", "flannel-iface: a")
	add("server -c "+a, "", "a.yaml", "config: "+a)
	for _, name := range each("config.yml | config.yaml.d/a.yml | config.yaml.d/a.YAML | config.yaml.d/.a.yaml | config.yaml.d/a.conf | config.yaml.d/a.yaml.bak | " +
		"config.yaml.d/sub.yaml/a.yaml | config.yaml.d/9.yaml | config.yaml.d/09.yaml") {
		add("server", "", dropIn, "flannel-iface: ten", name, "flannel-iface: other")
	}

	// Whole files.
	for _, file := range []string{
		"# nothing", "---", "~", "words", "- flannel-iface: a", "flannel-iface=a", "flannel-iface:a", "flannel-iface : a", `"flannel-iface ": a`, "Flannel-Iface: a",
		"flannel_iface: a", "--flannel-iface: a", "-i: nowhere", "--nothing: a", "flannel-iface=a: b", "flannel-iface: a\nflannel-iface: b", "flannel-iface: a\nflannel-iface+: b",
		"flannel-iface++: a", "i: nowhere", "i: 10.0.0.1\nnode-ip: fd00::1", "i: []\nnode-ip: nowhere", `{"flannel-iface": "a"}`, "\ufeffflannel-iface: a",
		"debug: false\r\nflannel-iface: a\r\n", "\tflannel-iface: a", "  flannel-iface: a\n  debug: false", "---\nflannel-iface: a\n...", "debug: false\n---\nflannel-iface: a",
		"flannel-iface: a\n---\nb: [", "x: &x a\nflannel-iface: *x", "x: &x {flannel-iface: a}\n<<: *x", "flannel-iface: b\n<<: {flannel-iface: a}", "<<: a", "server:\n  flannel-iface: a",
		"1: a\ntrue: b\n~: c", "? [flannel-iface]\n: a", "disable-apiserver-lb: maybe",
	} {
		add("server", "", "config.yaml", file)
	}
	add("--debug server", "", "config.yaml", "flannel-iface: a")
	add("--debug server", "", "config.yaml", "nothing: a")

	// Mistakes that people have reported.
	add(addressed, "", "config.yaml", "tls-san: [' a.lan']\ncluster-cidr: 10.8.0.0/16\ncluster-cidr-ipv6: wrong\nflannel-backend-type: vxlan\nno-deploy: [traefik]")
	add(addressed, "", "config.yaml", "kublet-arg: max-pods=9\nwrite-kubeconfig-mode: 644\nnoflag : true\nnoflag : true\ntoken: 12345")
	add(addressed, "", "config.yaml", "kubelet-arg: max-pods=9\ntoken=12345")
	add(addressed+" --node-label a=b --etcd-expose-metrics true --cluster-cidr wrong", "")
	add(addressed+" -c "+a, "", "a.yaml", "disable-kube-proxy: true\ncluster-cidr: 10.8.0.0/16, fd00::/56")
	return all
}
