package systemd

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"suffrage/mesh-tests/k3s"
	"suffrage/mesh-tests/part"
)

// fillWithKeys writes new keys until etcd refuses.
func fillWithKeys(t *testing.T, client *clientv3.Client) {
	t.Helper()
	eventually(t, "the database is full", func() bool {
		for {
			if _, err := client.Put(t.Context(), fmt.Sprint("/app/blobs/", time.Now().UnixNano()), strings.Repeat("x", 256<<10)); err != nil {
				return errors.Is(err, rpctypes.ErrNoSpace)
			}
		}
	})
}

// raiseQuota fills the database until a repair finds no room. It types what that printed on one voter after the
// other, and repairs again.
func (f *fleet) raiseQuota(h1 *machine, client *clientv3.Client) (said string) {
	f.t.Helper()
	for err := error(nil); err == nil; f.t.Log(said) { // the first repairs still find free pages
		fillWithKeys(f.t, client)
		said, err = h1.typing("/", "exec 2>&1; "+h1.statusHint(`suffrage db repair`)+" --yes")
	}
	commands := regexp.MustCompile(`(?m)(^    .*\n)+`).FindString(said)
	if !strings.Contains(said, "/app/blobs/") || commands == "" {
		f.t.Fatal("the repair does not say what fills the database, and how to raise the quota")
	}
	keepsRestarting := strings.Contains(strings.Join(strings.Fields(said), " "), "K3s may keep restarting")
	for _, name := range []string{"h1", "h2", "h3"} {
		f.hosts[name].enter("set -e\n" + commands)
		eventually(f.t, name+" has the new quota", func() bool {
			out, _ := h1.try("suffrage", "db", "status", "--top", "0")
			othersAnswer := !strings.Contains(out, "does not answer") || keepsRestarting && name != "h3"
			return othersAnswer && regexp.MustCompile(`(?m)^`+name+`\b.* [1-6]\d %$`).MatchString(out)
		})
	}
	return h1.enter(hint(f.t, said, `suffrage db repair`) + " --yes")
}

// The keys themselves fill the quota. The printed commands raise it while the alarm stands.
func TestRaiseQuota(t *testing.T) {
	part.In(part.HostsOperate)
	if ranBeside(t) {
		return
	}
	f := quickFleet(t, "h1", "h2", "h3")
	h1 := f.hosts["h1"]
	h1.enter("suffrage config set member.quota 32MiB && suffrage rollout restart --soak 0s --yes")
	h1.enter(hint(t, f.raiseQuota(h1, h1.etcdClient(ownTLS...)), `suffrage config set member.quota .*`))
	h1.waitHealthy(3)
}

func TestK3sRaiseQuota(t *testing.T) {
	part.In(part.RealK3sHosts)
	if os.Getenv(k3s.Variable) == "" {
		t.Skip("SKIPPED: it needs a real K3s: set " + k3s.Variable)
	}
	f := bootK3s(t, "h1", "h2", "h3")
	h1 := f.hosts["h1"]
	for _, name := range []string{"h1", "h2", "h3"} {
		f.hosts[name].enter("mkdir -p /etc/rancher/k3s/config.yaml.d && echo 'etcd-arg+: [quota-backend-bytes=33554432]' > /etc/rancher/k3s/config.yaml.d/own.yaml && systemctl restart k3s")
		eventually(t, "etcd serves on "+name, func() bool {
			out, _ := f.hosts[name].try("suffrage", "db", "status", "--k3s", "--top", "0")
			return strings.Count(out, " %\n") == 3
		})
	}
	for i, line := range joinLines.FindAllString(h1.enter("sudo suffrage init"), 2) {
		f.hosts[fmt.Sprint("h", i+2)].enter(line)
	}
	h1.waitHealthy(3)
	f.raiseQuota(h1, h1.etcdClient(k3sTLS...))
	h1.waitHealthy(3)
}
