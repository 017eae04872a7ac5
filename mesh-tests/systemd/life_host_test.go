package systemd

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"suffrage/mesh-tests/scripted"
)

// lifeHost is a machine that comes up again by itself when it reboots.
type lifeHost struct {
	m        *machine
	lab      *lifeLab
	address  atomic.Value // m.address, for the goroutines of the clients
	sockets  *os.File     // the TCP sockets of its network
	reading  sync.Mutex   // guards sockets
	power    sync.Mutex
	on       bool
	leader   atomic.Int64 // its first process while it runs, else 0
	boots    atomic.Int64
	sessions sync.Map // of shells that were signalled
}

func (h *lifeHost) Name() string            { return h.m.name }
func (h *lifeHost) Address() string         { return h.address.Load().(string) }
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
	h.watch()
}

// watch notes that the host has come up, and boots it again when it has shut down by itself.
func (h *lifeHost) watch() {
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
	for _, part := range []string{"up", "work"} {
		h.m.must(os.RemoveAll(filepath.Join(h.m.dir, part)))
	}
	h.m.newDisk()
	h.prepareDisk()
}

func (h *lifeHost) Shell(script string) *exec.Cmd {
	leader := h.leader.Load()
	if leader == 0 {
		return exec.Command("false")
	}
	// A test in the background inherits ignored signals, and a terminal has none.
	cmd := exec.Command("nsenter", "-t", fmt.Sprint(leader), "-a", "--", "env", "--default-signal", "setsid", "bash", "-c", script)
	cmd.Dir, cmd.Env = "/", []string{"PATH=/usr/sbin:/usr/bin", "LANG=C.UTF-8", "SYSTEMD_COLORS=0", "GOMAXPROCS=1", h.clockSetting()}
	return cmd
}

func (h *lifeHost) Signal(shell *exec.Cmd, s syscall.Signal) bool {
	session, _ := h.sessions.LoadOrStore(shell, childOf(shell.Process.Pid))
	return session != 0 && syscall.Kill(-session.(int), s) == nil
}

func (h *lifeHost) Dial(ctx context.Context, address string) (net.Conn, error) {
	return h.m.dial(ctx, address)
}

// Listens reads only the listening sockets, which come first. For the others Linux searches a table of the whole machine.
func (h *lifeHost) Listens(port int) bool {
	const lineLength = 150
	h.reading.Lock()
	defer h.reading.Unlock()
	lines := bufio.NewReaderSize(io.NewSectionReader(h.sockets, 0, math.MaxInt64), lineLength)
	_, _ = lines.ReadString('\n') // the heading
	for {
		line, _ := lines.ReadString('\n')
		local, _, listens := strings.Cut(line, " 00000000:0000 0A")
		if !listens || strings.HasSuffix(local, fmt.Sprintf(":%04X", port)) {
			return listens
		}
	}
}

func (h *lifeHost) Freeze() (end func()) { return h.m.freeze() }

func (m *machine) freeze() (end func()) {
	groups := cgroups()
	file := filepath.Join(groups[len(groups)-1], name(m.name), "cgroup.freeze")
	set := func(to string) { m.must(os.WriteFile(file, []byte(to), 0)) }
	set("1")
	return func() { set("0") }
}

func (h *lifeHost) CutLink() (end func()) { return h.m.cutLink() }

func (h *lifeHost) Delay(oneWay time.Duration) (end func()) {
	h.ReportDelay(2 * oneWay)
	endDelay := h.m.delay(oneWay)
	return func() {
		endDelay()
		h.ReportDelay(0)
	}
}

func (h *lifeHost) ReportDelay(roundTrip time.Duration) {
	h.report(func(s *scripted.Host) { s.Delay = roundTrip })
}

// report changes the host's scripted samples.
func (h *lifeHost) report(edit func(*scripted.Host)) {
	script(h.m.t, func(s *scripted.Script) {
		own := s.Hosts[h.m.name]
		edit(&own)
		s.Hosts[h.m.name] = own
	})
}

func (h *lifeHost) SetMemory(total, available int64) {
	h.report(func(s *scripted.Host) { s.MemoryTotal, s.MemoryAvailable = total, available })
}

func (h *lifeHost) SetAddress(address string) {
	h.m.readdress(address)
	h.address.Store(address)
	if h.m.kubelet { // the route went with the old address
		h.m.outside("ip", "-n", name(h.m.name), "route", "replace", "default", "via", mesh+"254")
	}
}

// FillDisk shrinks the disk first, because the filler takes this machine's memory.
func (h *lifeHost) FillDisk() (end func()) {
	var disk syscall.Statfs_t
	h.m.must(syscall.Statfs(h.m.dir, &disk))
	used := int64(disk.Blocks-disk.Bfree) * disk.Bsize
	h.m.outside("mount", "-o", fmt.Sprint("remount,size=", used+80<<20), h.m.dir)
	filler, err := os.Create(filepath.Join(h.m.dir, "filler"))
	for block := make([]byte, 1<<20); err == nil; {
		_, err = filler.Write(block)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		h.m.must(err)
	}
	return func() {
		h.m.must(errors.Join(filler.Close(), os.Remove(filler.Name())))
		h.m.outside("mount", "-o", "remount,size="+lifeDiskSize, h.m.dir)
	}
}

// clockSetting names the file of the host's clock. It is not on the host's disk, so it outlasts a reinstallation.
func (h *lifeHost) clockSetting() string {
	return "SUFFRAGE_LAB_CLOCK=" + filepath.Join(source, h.m.name+".clock")
}

// SetClock writes in place, because running programs have mapped the file.
func (h *lifeHost) SetClock(ahead time.Duration) {
	f, err := os.OpenFile(filepath.Join(lab.dir, "release", h.m.name+".clock"), os.O_WRONLY|os.O_CREATE, 0o644)
	h.m.must(err)
	_, err = f.Write(binary.NativeEndian.AppendUint64(nil, uint64(ahead/time.Second)))
	h.m.must(errors.Join(err, f.Close()))
}
