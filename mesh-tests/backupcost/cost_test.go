package backupcost

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/etcdutl/v3/snapshot"
	"go.uber.org/zap"

	"suffrage/internal/datastore/bundle"
	"suffrage/snapshots"
)

var (
	program = flag.String("program", "", "the suffrage binary to measure")
	keep    = flag.String("keep", "", "directory that keeps the generated snapshots for later runs")
)

const (
	peerURL = "https://127.0.0.1:2380"
	// jobVariable makes the test binary run one of jobs with its arguments.
	jobVariable = "SUFFRAGE_BACKUPCOST_JOB"
)

// Each job runs in a process of its own, so that the kernel counts its CPU time and memory. That includes the generator,
// because a child's peak RSS is at least that of its parent.
var jobs = map[string]func(args []string) error{
	"generate":     func(args []string) error { return writeSnapshot(args[0], must(strconv.ParseInt(args[1], 10, 64))) },
	"etcdutl":      func(args []string) error { return restoreWithEtcdutl(args[0], args[1]) },
	"write-bundle": func(args []string) error { return writeBundle(args[0], args[1], args[2]) },
}

func TestMain(m *testing.M) {
	job, isChild := jobs[os.Getenv(jobVariable)]
	if !isChild {
		os.Exit(m.Run())
	}
	if err := job(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func restoreWithEtcdutl(file, dir string) error {
	return snapshot.NewV3(zap.NewNop()).Restore(snapshot.RestoreConfig{
		SnapshotPath: file, OutputDataDir: dir, Name: "h1", PeerURLs: []string{peerURL}, InitialCluster: "h1=" + peerURL,
		RevisionBump: snapshots.DefaultBump, MarkCompacted: true,
	})
}

func writeBundle(from, to, publicKey string) error {
	r, w := must(os.Open(from)), must(os.Create(to))
	return errors.Join(bundle.Write(w, bundle.Recipients{publicKey}, bundle.Content{}, r, sizeOf(from)), r.Close(), w.Close())
}

func sizeOf(file string) int64 { return must(os.Stat(file)).Size() }

func jobCommand(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(must(os.Executable()), args...)
	cmd.Env = append(os.Environ(), jobVariable+"="+name)
	return cmd
}

// cost has what the runs of one command took, each from the start of its process to its end.
type cost struct {
	cpu     []time.Duration
	peakKiB int64
}

func (c *cost) measure(b *testing.B, cmd *exec.Cmd) {
	b.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		b.Fatalf("%s: %v: %s", cmd, err, bytes.TrimSpace(out))
	}
	c.cpu = append(c.cpu, cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())
	c.peakKiB = max(c.peakKiB, cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss)
}

func (c *cost) medianCPU() time.Duration { return slices.Sorted(slices.Values(c.cpu))[len(c.cpu)/2] }

func (c *cost) report(b *testing.B, name string) {
	b.ReportMetric(float64(c.medianCPU().Milliseconds()), name+"-cpu-ms")
	b.ReportMetric(float64(c.peakKiB>>10), name+"-rss-MiB")
	b.ReportMetric(0, "ns/op") // which hides it
}

func BenchmarkBackup(b *testing.B) {
	if *program == "" {
		b.Skip("it needs -program: run make bench-backups")
	}
	for _, megabytes := range []int{50, 500} {
		b.Run(fmt.Sprintf("%dMB", megabytes), func(b *testing.B) {
			file := generate(b, megabytes)
			b.Run("restore", func(b *testing.B) { measureRestore(b, file, file) })
			b.Run("bundle", func(b *testing.B) { measureSealing(b, file) })
			b.Run("restore-bundle", func(b *testing.B) {
				sealed, key := seal(b, file, new(cost))
				measureRestore(b, file, sealed, "--key", key)
			})
		})
	}
}

func generate(b *testing.B, megabytes int) (file string) {
	dir := *keep
	if dir == "" {
		dir = b.TempDir()
	}
	file = filepath.Join(dir, fmt.Sprintf("k8s-%d.db", megabytes))
	if _, err := os.Stat(file); err != nil {
		new(cost).measure(b, jobCommand("generate", file, fmt.Sprint(megabytes*1_000_000)))
	}
	return file
}

// measureRestore lets the two take turns, so that other load on the machine meets both. etcdutl always gets the plain
// snapshot. source is what Suffrage gets, with its flags.
func measureRestore(b *testing.B, file string, source ...string) {
	var ours, theirs cost
	work := b.TempDir()
	dir, noConfig := filepath.Join(work, "etcd"), filepath.Join(work, "none.yaml")
	args := append([]string{"snapshot", "restore", "--to", dir, "--name", "h1", "--peer-url", peerURL, "--config", noConfig}, source...)
	for b.Loop() {
		ours.measure(b, exec.Command(*program, args...))
		remove(b, dir)
		theirs.measure(b, jobCommand("etcdutl", file, dir))
		remove(b, dir)
	}
	ours.report(b, "suffrage")
	theirs.report(b, "etcdutl")
	b.ReportMetric(float64(ours.medianCPU())/float64(theirs.medianCPU()), "cpu-ratio")
}

// seal returns the bundle of a snapshot, and the file with its private key.
func seal(b *testing.B, file string, writing *cost) (sealed, key string) {
	dir := b.TempDir()
	sealed, key = filepath.Join(dir, "backup.age"), filepath.Join(dir, "backup.key")
	private, public, err := bundle.NewKey()
	if err := errors.Join(err, os.WriteFile(key, []byte(private), 0o600)); err != nil {
		b.Fatal(err)
	}
	writing.measure(b, jobCommand("write-bundle", file, sealed, public))
	return sealed, key
}

func measureSealing(b *testing.B, file string) {
	var writing cost
	for b.Loop() {
		sealed, _ := seal(b, file, &writing)
		b.ReportMetric(float64(sizeOf(sealed))/float64(sizeOf(file)), "size-ratio")
		remove(b, sealed)
	}
	writing.report(b, "write")
}

func remove(b *testing.B, path string) {
	if err := os.RemoveAll(path); err != nil {
		b.Fatal(err)
	}
}
