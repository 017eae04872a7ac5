package standby

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"suffrage/deploy"
	"suffrage/internal/base/identity"
	"suffrage/internal/host/standby/standbytest"
	"suffrage/internal/host/twinunit"
	"suffrage/membership/host"
)

// Before anything is laid down each thing that Prepare lays down is missing, and
// nothing else is.
func TestCheckOfABareHost(t *testing.T) {
	r := newRig(t)
	got := r.amiss()
	for _, want := range []string{"directory /var/lib/suffrage", "unit " + agentUnit, "unit " + memberUnit, "unit " + controllerUnit, "orders ", "fence "} {
		if c := got[want]; c.State != Missing || c.Help != prepareCommand.String() {
			t.Errorf("%s: %+v", want, c)
		}
		delete(got, want)
	}
	for what, c := range got {
		t.Errorf("%s: %s", what, c)
	}
}

// laid has everything in place that Prepare lays down.
func laid(t *testing.T) *rig {
	t.Helper()
	r := newRig(t)
	r.Must(os.Mkdir(r.underRoot(r.Data), 0o750))
	r.Put(r.Data+"/fence.json", "{}\n")
	for _, s := range r.shippedFiles() {
		r.Put(s.Path, s.Content)
	}
	r.Must(r.Units.Reload(t.Context()))
	r.Must(r.Units.Enable(t.Context(), agentUnit, true))
	r.Must(r.Units.Enable(t.Context(), memberUnit, true))
	return r
}

const listening = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode
   0: 04004064:094B 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 4711 1 0 100 0 0 10 0
   1: 04004064:094C 01004064:D431 01 00000000:00000000 00:00000000 00000000     0        0 4712 1 0 100 0 0 10 0
`

// Each thing that may be amiss on a host that has everything.
func TestCheck(t *testing.T) {
	if got := laid(t).amiss(); len(got) > 0 {
		t.Fatalf("a host that lacks nothing: %v", got)
	}
	for _, tt := range []struct {
		why   string
		do    func(r *rig)
		want  string // name and subject
		state State
		found string
		lacks bool // the agent tells it too
	}{
		{"settings that do not fit", func(r *rig) { r.Problems = []string{"no such host"} }, "settings ", Wrong, "no such host", false},
		{"a key of another user", func(r *rig) { r.Put("/etc/passwd", fmt.Sprintf("suffrage:x:%d:0::/:/\n", os.Getuid()+1)) }, "settings ",
			Wrong, "cannot read it", false},
		{"no program", func(r *rig) { r.Must(os.Remove(r.underRoot(byHand.program))) }, "program ", Missing, "there is no /usr", false},
		{"another version", func(r *rig) { r.Software = "v9" }, "program ", Wrong, "this is v9", false},
		{"a program of everybody's", func(r *rig) {
			r.Must(os.Remove(r.underRoot(byHand.program)))
			r.Put(byHand.program, "x")
			r.Must(os.Chmod(r.underRoot(byHand.program), 0o777))
		}, "program ", Wrong, "can be changed by others", false},
		{"a program that only root can run", func(r *rig) {
			r.Must(os.Remove(r.underRoot(byHand.program)))
			r.Put(byHand.program, "x")
			r.Must(os.Chmod(r.underRoot(byHand.program), 0o700))
		}, "program ", Wrong, "users cannot run it", false},
		{"no user", func(r *rig) { r.Put("/etc/passwd", "root:x:0:0::/:/\n") }, "user ", Missing, "no user suffrage", false},
		{"a directory of everybody's", func(r *rig) { r.Must(os.Chmod(r.underRoot(r.Data), 0o777)) }, "directory /var/lib/suffrage", Wrong,
			"mode 0777", false},
		{"a unit that somebody edited", func(r *rig) {
			r.Put(byHand.unitDir+"/"+controllerUnit, "[Unit]\n")
			r.Must(r.Units.Reload(t.Context()))
		}, "unit " + controllerUnit, Wrong, "another than this version ships", false},
		{"a unit that goes before ours", func(r *rig) {
			r.Put(dropInDir+"/"+agentUnit, deploy.SystemdFile(agentUnit))
			r.Must(r.Units.Reload(t.Context()))
		}, "unit " + agentUnit, Wrong, "goes before", false},
		{"not reloaded", func(r *rig) { r.Put(dropInDir+"/"+memberUnit+".d/mine.conf", "[Service]\n") }, "unit " + memberUnit, Wrong,
			"newer than what systemd", true},
		{"not enabled", func(r *rig) { r.Must(r.Units.Enable(t.Context(), memberUnit, false)) }, "unit " + memberUnit, Missing,
			"not enabled", true},
		{"masked", func(r *rig) { r.Must(os.Symlink("/dev/null", r.underRoot(dropInDir+"/"+memberUnit))) }, "unit " + memberUnit, Wrong,
			"masked", true},
		{"another unit, without the fence", func(r *rig) {
			r.Unit = "own.service"
			r.Put(dropInDir+"/own.service", "[Service]\nExecStart=/bin/true\n")
			r.Must(r.Units.Reload(t.Context()))
		}, "unit own.service", Wrong, "ignores the fence", true},
		{"no orders", func(r *rig) { r.Unit = "" }, "orders ", Missing, "agent.unit is not set", false},
		{"no user namespaces", func(r *rig) { r.Put("/proc/sys/user/max_user_namespaces", "0\n") }, "namespaces ", Wrong, "switched off", true},
		{"a kernel without them", func(r *rig) { r.Must(os.Remove(r.underRoot("/proc/sys/user/max_user_namespaces"))) }, "namespaces ",
			Missing, "no user namespaces", true},
		{"no polkit", func(r *rig) { r.Must(os.RemoveAll(r.underRoot("/etc/polkit-1"))) }, "orders ", Missing, "polkit is not installed", false},
		{"no fence", func(r *rig) { r.Must(os.Remove(r.underRoot(r.Data + "/fence.json"))) }, "fence ", Missing, "must not start", false},
		{"no certificate", func(r *rig) { r.Must(os.Remove(r.underRoot("/etc/suffrage/host.crt"))) }, "certificates ", Missing, "host.crt", true},
		{"a certificate for another address", func(r *rig) { r.Sign(netip.MustParseAddr("100.64.0.5"), 0) }, "certificates ", Wrong,
			"certificate-names", true},
		{"a certificate that has ended", func(r *rig) { r.Now = func() time.Time { return time.Now().Add(100 * 365 * 24 * time.Hour) } }, "certificates ", Wrong, "expired", true},
		{"a key that others may read", func(r *rig) { r.Must(os.Chmod(r.underRoot("/etc/suffrage/host.key"), 0o644)) }, "certificates ",
			Wrong, "mode 0644", true},
		{"another authority", func(r *rig) {
			r.Must(errors.Join(os.Remove(r.underRoot("/etc/suffrage/ca.key")), os.Remove(r.underRoot("/etc/suffrage/ca.crt"))))
			_, err := identity.NewAuthority(r.underRoot("/etc/suffrage"))
			r.Must(err)
		}, "certificates ", Wrong, "not accepted", true},
		{"an old datastore", func(r *rig) { r.Put(r.Datastore+"/member/wal/0.wal", "x") }, "datastore ", Wrong, "nothing runs it", false},
		{"a standby's old datastore", func(r *rig) {
			r.Put(r.Datastore+"/member/wal/0.wal", "x")
			r.Put(r.Data+"/role.json", `{"role":"standby"}`)
		}, "datastore ", Wrong, "instead of joining", false},
		{"a stranger on a port", func(r *rig) { r.Put("/proc/self/net/tcp", listening) }, "port 100.64.0.4:2379", Wrong, "another process", true},
		{"K3s's etcd behind the interface's first address", func(r *rig) {
			r.K3s, r.Source = &K3s{}, func(netip.Addr) (netip.Addr, error) { return netip.MustParseAddr("100.64.0.9"), nil }
		}, "address ", Wrong, "leave from 100.64.0.9", true},
		{"a clock that nothing sets", func(r *rig) { r.Synchronised = func() (bool, error) { return false, nil } }, "time ", Missing, "nothing sets", false},
		{"a clock away from both peers", func(r *rig) { r.Report = clocks(3600, 3600) }, "time ", Wrong, "away from h1 +3600000 ms, h2", false},
		{"a clock away from one of two", func(r *rig) { r.Report = clocks(3600, 0.002) }, "time ", Unknown, "cannot be told", false},
		{"no room", func(r *rig) { r.Quota = 1 << 60 }, "disk ", Missing, "twice the quota", false},
		{"no systemd", func(r *rig) { r.Units.Err = errors.New("there is no system bus") }, "unit " + memberUnit, Unknown, "no system bus", true},
	} {
		t.Run(tt.why, func(t *testing.T) {
			r := laid(t)
			tt.do(r)
			got := r.amiss()
			if c := got[tt.want]; c.State != tt.state || !strings.Contains(c.Found, tt.found) {
				t.Errorf("%+v, want %s of %q; all: %v", c, tt.state, tt.found, got)
			}
			lacks := r.Lacks(t.Context())
			if told := strings.Contains(strings.Join(lacks, "\n"), strings.TrimSpace(tt.want)+" is "); told != tt.lacks {
				t.Errorf("its agent tells %q", lacks)
			}
		})
	}
}

// What looks like trouble and is none.
func TestCheckOfAVoter(t *testing.T) {
	r := laid(t)
	r.Must(os.Remove(r.underRoot(r.Data + "/fence.json")))
	r.Put(r.Datastore+"/member/wal/0.wal", "x")
	r.Put("/proc/self/net/tcp", listening)
	r.Units.Running[memberUnit] = true
	r.Report = clocks(0.1, -0.2, 9)
	if got := r.amiss(); len(got) > 0 {
		t.Errorf("a voter that runs: %v", got)
	}
	r = laid(t)
	r.Must(os.Remove(r.underRoot(r.Data + "/fence.json")))
	r.Founder = true
	r.Source = func(netip.Addr) (netip.Addr, error) { return netip.MustParseAddr("100.64.0.9"), nil } // the member binds
	r.Put(dropInDir+"/"+memberUnit+".d/mine.conf", "[Service]\nNice=1\n")
	r.Must(r.Units.Reload(t.Context()))
	if got := r.amiss(); len(got) > 0 {
		t.Errorf("one of the first voters, with a drop-in of the owner's: %v", got)
	}
	if all := r.Check(t.Context()); !Ready(all) || Ready(nil) {
		t.Error("nothing amiss is ready, nothing looked at is not")
	}
}

func TestSource(t *testing.T) {
	if from, err := Source(netip.MustParseAddr("127.0.0.1")); err != nil || from.String() != "127.0.0.1" {
		t.Errorf("%v, %v", from, err)
	}
}

// Where data or the records lie elsewhere, every unit may write and is barred from the
// same things there as in the place that it names.
func TestElsewhere(t *testing.T) {
	for _, tt := range []struct {
		why, data, records string
		want               map[string]string
	}{
		{"where the units have them", shippedData, shippedData + "/decisions", map[string]string{}},
		{"records elsewhere", shippedData, "/srv/records", map[string]string{
			controllerUnit: "\nTemporaryFileSystem=/var/lib/suffrage:ro\nBindPaths=\nBindPaths=/srv/records\nBindReadOnlyPaths=\nBindReadOnlyPaths=-/var/lib/suffrage/fleet\n"}},
		{"data elsewhere", "/srv/suffrage", "/srv/suffrage/decisions", map[string]string{
			agentUnit:      "\n[Unit]\nRequiresMountsFor=/srv/suffrage\n[Service]\nReadWritePaths=/srv/suffrage\nReadOnlyPaths=-/srv/suffrage/decisions\n",
			controllerUnit: "\nTemporaryFileSystem=/srv/suffrage:ro\nBindPaths=\nBindPaths=/srv/suffrage/decisions\nBindReadOnlyPaths=\nBindReadOnlyPaths=-/srv/suffrage/fleet\n",
			memberUnit: "\nAssertPathExists=!/srv/suffrage/fence.json\nRequiresMountsFor=/srv/suffrage\n[Service]\n" +
				"ExecCondition=test ! -e /srv/suffrage/fence.json\nReadWritePaths=/srv/suffrage\n" +
				"InaccessiblePaths=-/srv/suffrage/agent -/srv/suffrage/decisions -/srv/suffrage/snapshots\nReadOnlyPaths=-/srv/suffrage/fleet\n"}},
	} {
		r := newRig(t)
		r.Data, r.Records = tt.data, tt.records
		got := map[string]string{}
		for _, s := range r.shippedFiles() {
			if filepath.Base(s.Path) == "suffrage-data.conf" {
				got[s.Unit] = s.Content
			}
		}
		for unit, want := range tt.want {
			if !strings.HasSuffix(got[unit], want) {
				t.Errorf("%s: %s has %q, want %q at its end", tt.why, unit, got[unit], want)
			}
		}
		if len(got) != len(tt.want) {
			t.Errorf("%s: drop-ins %q", tt.why, got)
		}
	}
}

// What goes by the fence waits for the filesystem that holds it: before that is mounted
// there seems to be none.
func TestFenceIsMounted(t *testing.T) {
	for _, data := range []string{shippedData, "/srv/suffrage"} {
		for flavour, want := range map[*K3s]int{nil: 1, {AgentUnit: "k3s-agent.service"}: 2} {
			r := newRig(t)
			r.Data, r.K3s = data, flavour
			if flavour != nil {
				r.Unit = "k3s.service"
			}
			units := map[string]string{}
			for _, s := range r.shippedFiles() {
				units[s.Unit] += s.Content
			}
			fenced := 0
			for unit, text := range units {
				if strings.Contains(text, "="+data+"/fence.json\n") || strings.Contains(text, "=!"+data+"/fence.json\n") {
					fenced++
					mounts := joinMountUnits(data)
					retries := hasAll(text, "\nWants="+mounts+"\n", "\nAfter="+mounts+"\n", `dir="`+data+`"`)
					if !retries && !strings.Contains(text, "\nRequiresMountsFor="+data+"\n") {
						t.Errorf("%s does not wait for %s", unit, data)
					}
				}
			}
			if fenced != want {
				t.Errorf("%d units go by the fence in %s, want %d", fenced, data, want)
			}
		}
	}
}

// Every file of deploy/systemd is laid down on a host of one flavour or the other,
// but for two that are for some hosts only: the socket of the endpoint, and the authority, which suffrage
// init lays down.
func TestEveryFileIsShipped(t *testing.T) {
	laid := map[string]bool{deploy.SystemdFile("suffrage-endpoint.socket"): true, deploy.SystemdFile("suffrage-authority.service"): true}
	r := newRig(t)
	r.Reboot, r.Address = true, true
	for _, s := range r.shippedFiles() {
		laid[s.Content] = true
	}
	r.Unit, r.K3s = "k3s.service", &K3s{AgentUnit: "k3s-agent.service", DataDir: "/var/lib/rancher/k3s", ConfigDir: "/etc/rancher/k3s/config.yaml.d"}
	r.Put(dropInDir+"/k3s.service", standbytest.RenderK3sUnit("k3s.service", "server"))
	for _, s := range r.shippedFiles() {
		laid[s.Content] = true
	}
	requires := host.Properties{"Requires": {"srv.mount", "a.service"}, "After": {"a.service"}}
	body, _, _ := twinunit.Pair{}.Render(requires, nil, []string{"k3s", "agent"}, nil, nil)
	for _, name := range []string{"k3s/require-mount.part", "k3s/require-unit.part"} {
		laid[deploy.SystemdFile(name)] = strings.Count(body, "ExecStartPre=") == 2
	}
	laid[deploy.SystemdFile("k3s/twin.conf")] = strings.Contains(r.twin().Content, MarkerName)
	laid[deploy.SystemdFile("k3s/marker-last.conf")] = laid[r.FillK3sTemplate("marker-last.conf")]
	for _, name := range []string{"lacks-disk", "require-marker"} {
		part := deploy.SystemdFile("k3s/" + name + ".part")
		laid[part] = strings.Contains(r.twin().Content, strings.TrimSpace(part))
	}
	// A leave fills these in. TestRoleOutlastsPlaybooksAndRestores and TestLeftServerFoundsNoCluster run them.
	for _, name := range []string{"other", "other-last", "server", "marker"} {
		laid[deploy.SystemdFile("k3s/left-"+name+".conf")] = true
	}
	// TestAgentsUninstallScriptSparesAVoter runs these.
	for _, name := range []string{UninstallGuardUnit, UninstallGuardWatcher, "guard-uninstall.conf", "guard-uninstall.sh"} {
		begin, _, _ := strings.Cut(deploy.SystemdFile("k3s/"+name), "@")
		laid[deploy.SystemdFile("k3s/"+name)] = slices.ContainsFunc(r.renderUninstallGuard(""), func(f ShippedFile) bool {
			return strings.HasPrefix(f.Content, begin)
		})
	}
	files := 0
	r.Must(fs.WalkDir(deploy.Systemd, "systemd", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		files++
		if !laid[deploy.SystemdFile(strings.TrimPrefix(path, "systemd/"))] {
			t.Errorf("%s is laid down nowhere", path)
		}
		return nil
	}))
	if files < 9 {
		t.Errorf("only %d files", files)
	}
}
