package systemd

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netns"

	"suffrage/mesh-tests/life"
	"suffrage/mesh-tests/scripted"
)

// TestLife runs stored plans, or draws lives from a seed. `make life` sets its variables.
func TestLife(t *testing.T) {
	if os.Getenv("SUFFRAGE_LIFE_PROGRAM") == "" {
		t.Skip("SKIPPED: SUFFRAGE_LIFE_PROGRAM is not set: run make life")
	}
	if lab.why != "" {
		t.Fatal(lab.why)
	}
	released := os.Getenv("SUFFRAGE_RELEASED")
	packages := map[bool]string{
		false: stagePackage(t, os.Getenv("SUFFRAGE_LIFE_TREE"), os.Getenv("SUFFRAGE_LIFE_PROGRAM")),
		true:  stagePackage(t, filepath.Join(released, "tree"), filepath.Join(released, "suffrage")),
	}
	tried := life.NewCoverage()
	run := func(name string, p life.Plan) {
		var ran life.Plan
		t.Run(name, func(t *testing.T) { life.Run(t, newLifeLab(t, packages), p, &ran) })
		tried.Add(ran)
		t.Logf("%s: %d of %d steps were carried out", name, len(ran.Steps), len(p.Steps))
	}
	defer func() { t.Log(tried) }()

	if files := strings.Fields(os.Getenv("SUFFRAGE_LIFE_PLANS")); len(files) > 0 {
		plans := make([]life.Plan, len(files))
		for i, file := range files {
			plans[i] = readPlan(t, file)
		}
		for i, p := range plans {
			run(filepath.Base(files[i]), p)
		}
		return
	}
	// The drawing counts plans and not runs, so that the same variables always give the same plans.
	drawn := life.NewCoverage()
	seed, steps := lifeNumber(t, "SEED"), lifeNumber(t, "STEPS")
	for i := range lifeNumber(t, "LIVES") {
		p := life.Draw(uint64(seed+i), steps, drawn)
		drawn.Add(p)
		run(fmt.Sprintf("seed-%d-life-%d", seed, i+1), p)
	}
}

func lifeNumber(t *testing.T, name string) int {
	text := os.Getenv("SUFFRAGE_LIFE_" + name)
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		t.Fatalf("%s=%s: give a number above 0", name, text)
	}
	return n
}

func readPlan(t *testing.T, file string) life.Plan {
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	p, err := life.Parse(file, string(text))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// stagePackage lays out a package's files as `make release` does, and returns their folder. That takes a second, and
// works for a tree with uncommitted changes.
func stagePackage(t *testing.T, tree, program string) string {
	dir := t.TempDir()
	const script = `DESTDIR=$0/files PREFIX=/usr "$1/deploy/package/install.sh" "$2" && cp "$1/deploy/package/after-install.sh" "$0"`
	if out, err := exec.Command("sh", "-c", script, dir, tree, program).CombinedOutput(); err != nil {
		t.Fatalf("lay out the package of %s: %v: %s", tree, err, out)
	}
	return dir
}

func newLifeLab(t *testing.T, packages map[bool]string) life.Lab {
	dir, err := os.MkdirTemp("", "suffrage-life-")
	if err != nil {
		t.Fatal(err)
	}
	// Only the lab program follows the script. A released one measures.
	if lab.script, err = scripted.Create(filepath.Join(lab.dir, "release", scriptDir), scripted.Script{}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		lab.script = nil
		if !t.Failed() && os.Getenv("SUFFRAGE_LIFE_KEEP") == "" {
			_ = os.RemoveAll(dir)
		}
	})
	return life.Lab{
		Dir: dir, Address: mesh + "1",
		Boot: func(number int) life.Machine {
			h := &lifeHost{m: assemble(t, fmt.Sprint("h", number), fmt.Sprint(mesh, 10+number))}
			t.Cleanup(h.SwitchOff) // the life has saved the journals that matter
			h.SwitchOn()
			return h
		},
		Install: func(host life.Machine, released bool) {
			m := host.(*lifeHost).m
			m.outside("cp", "-r", "--remove-destination", packages[released]+"/files/.", host.Path("/"))
			m.receive(packages[released]+"/after-install.sh", "after-install.sh")
			m.run("/root/after-install.sh", "configure")
		},
	}
}

// lifeHost is a machine that comes up again by itself when it reboots.
type lifeHost struct {
	m        *machine
	power    sync.Mutex
	on       bool
	leader   atomic.Int64 // its first process while it runs, else 0
	boots    atomic.Int64
	sessions sync.Map // of shells that were signalled
}

func (h *lifeHost) Name() string            { return h.m.name }
func (h *lifeHost) Address() string         { return h.m.address }
func (h *lifeHost) Running() bool           { return h.leader.Load() != 0 }
func (h *lifeHost) Boots() int              { return int(h.boots.Load()) }
func (h *lifeHost) Path(file string) string { return filepath.Join(h.m.dir, "root", file) }

func (h *lifeHost) SwitchOn() {
	h.power.Lock()
	defer h.power.Unlock()
	if !h.on {
		h.on = true
		h.boot()
	}
}

func (h *lifeHost) boot() {
	h.m.power()
	h.leader.Store(int64(h.m.leader))
	boots, exited := h.boots.Add(1), h.m.exited
	go func() {
		<-exited
		h.power.Lock()
		defer h.power.Unlock()
		if h.on && h.boots.Load() == boots {
			h.leader.Store(0)
			h.boot()
		}
	}()
}

func (h *lifeHost) SwitchOff() {
	h.power.Lock()
	defer h.power.Unlock()
	if h.on {
		h.on = false
		h.leader.Store(0)
		h.m.switchOff()
	}
}

func (h *lifeHost) Wipe() {
	h.m.outside("umount", "--recursive", h.Path("/"))
	h.m.must(os.RemoveAll(h.m.dir))
	h.m.newDisk()
}

func (h *lifeHost) Shell(script string) *exec.Cmd {
	leader := h.leader.Load()
	if leader == 0 {
		return exec.Command("false")
	}
	// A test in the background inherits ignored signals, and a terminal has none.
	cmd := exec.Command("nsenter", "-t", fmt.Sprint(leader), "-a", "--", "env", "--default-signal", "setsid", "bash", "-c", script)
	cmd.Dir, cmd.Env = "/", []string{"PATH=/usr/sbin:/usr/bin", "LANG=C.UTF-8", "SYSTEMD_COLORS=0"}
	return cmd
}

func (h *lifeHost) Signal(shell *exec.Cmd, s syscall.Signal) bool {
	session, _ := h.sessions.LoadOrStore(shell, childOf(shell.Process.Pid))
	return session != 0 && syscall.Kill(-session.(int), s) == nil
}

func (h *lifeHost) Dial(ctx context.Context, address string) (net.Conn, error) {
	return h.m.dial(ctx, address)
}

func (h *lifeHost) Listens(port int) bool {
	var sockets []byte
	var thread sync.WaitGroup
	thread.Go(func() {
		runtime.LockOSThread() // the thread ends with this goroutine
		if ns, err := netns.GetFromName(name(h.m.name)); err == nil {
			defer ns.Close()
			if netns.Set(ns) == nil {
				sockets, _ = os.ReadFile("/proc/thread-self/net/tcp")
			}
		}
	})
	thread.Wait()
	return strings.Contains(string(sockets), fmt.Sprintf(":%04X 00000000:0000 0A", port))
}

func (h *lifeHost) cgroup() string {
	groups := cgroups()
	return filepath.Join(groups[len(groups)-1], name(h.m.name))
}

func (h *lifeHost) Freeze() (end func()) {
	set := func(to string) { h.m.must(os.WriteFile(filepath.Join(h.cgroup(), "cgroup.freeze"), []byte(to), 0)) }
	set("1")
	return func() { set("0") }
}

// CutLink takes the host off the bridge. Its own interface stays up, so its packets vanish.
func (h *lifeHost) CutLink() (end func()) {
	h.m.outside("ip", "link", "set", name(h.m.name), "nomaster")
	return func() { h.m.outside("ip", "link", "set", name(h.m.name), "master", name("")) }
}

func (h *lifeHost) Delay(oneWay time.Duration) (end func()) {
	script(h.m.t, func(s *scripted.Script) { s.Hosts[h.m.name] = scripted.Host{Delay: 2 * oneWay} })
	endDelay := h.m.delay(oneWay)
	return func() {
		endDelay()
		script(h.m.t, func(s *scripted.Script) { delete(s.Hosts, h.m.name) })
	}
}
