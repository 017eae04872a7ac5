package offline

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"suffrage/internal/base/poll"
	"suffrage/internal/k3s/k3sconfig"
)

// SQLite is the datastore of a stopped K3s server.
type SQLite struct {
	// Program is K3s, and DataDir its data directory. Address is one of this host's.
	Program, DataDir, Address string
}

// SQLiteFiles are the files of that datastore, in the folder server/db.
var SQLiteFiles = []string{"state.db", "state.db-wal", "state.db-shm"}

// List returns all keys and the revision. K3s's kine reads them from a copy in dir. That K3s has no API
// server and no network. K3s's own migration, --cluster-init, would lose the revision and the leases.
func (s SQLite) List(ctx context.Context, dir string) (*pb.RangeResponse, error) {
	if err := s.copyTo(dir); err != nil {
		return nil, fmt.Errorf("copy K3s's SQLite: %w", err)
	}
	log, err := os.Create(dir + ".log")
	if err != nil {
		return nil, err
	}
	defer log.Close()
	ctx, cancel := context.WithCancelCause(ctx)
	cmd := exec.CommandContext(ctx, s.Program, "server", "--config", filepath.Join(dir, "config.yaml"), "--data-dir", dir,
		"--token-file", filepath.Join(s.DataDir, "server", "token"), "--write-kubeconfig", filepath.Join(dir, "kubeconfig"), "--node-ip", s.Address,
		"--disable-agent", "--disable-apiserver", "--disable-controller-manager", "--disable-scheduler", "--disable-cloud-controller")
	cmd.Env, cmd.Stdout, cmd.Stderr = []string{"PATH=" + k3sconfig.SearchPath(), "HOME=" + dir}, log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		cancel(errors.Join(errors.New("K3s ended"), runWithoutNetwork(cmd)))
	}()
	list, err := listKineKeys(ctx, dir)
	if err != nil {
		err = fmt.Errorf("read a copy of K3s's SQLite (its log is %s): %w", log.Name(), errors.Join(context.Cause(ctx), err))
	}
	cancel(nil)
	<-ended
	return list, errors.Join(err, os.RemoveAll(dir))
}

// copyTo replaces dir with a K3s data directory that has a copy of the database and empty settings.
func (s SQLite) copyTo(dir string) error {
	db := filepath.Join("server", "db")
	err := errors.Join(os.RemoveAll(dir), os.MkdirAll(filepath.Join(dir, db), 0o700), os.WriteFile(filepath.Join(dir, "config.yaml"), nil, 0o600))
	if data := filepath.Join(s.DataDir, "data"); err == nil {
		if _, missing := os.Stat(data); missing == nil { // K3s would unpack its programs again
			err = os.Symlink(data, filepath.Join(dir, "data"))
		}
	}
	for i, name := range SQLiteFiles[:2] { // SQLite rebuilds the third
		failed := copyFile(filepath.Join(s.DataDir, db, name), filepath.Join(dir, db, name))
		required := i == 0 // a database may have no log
		if required || !errors.Is(failed, fs.ErrNotExist) {
			err = errors.Join(err, failed)
		}
	}
	return err
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}

// runWithoutNetwork runs a command in a network namespace that has only loopback. The calling thread
// stays in that namespace, so call it in a goroutine of its own: the thread ends with the goroutine.
func runWithoutNetwork(cmd *exec.Cmd) error {
	runtime.LockOSThread()
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("make a network namespace: %w", err)
	}
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket)
	lo, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	lo.SetUint16(unix.IFF_UP)
	if err := unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, lo); err != nil {
		return fmt.Errorf("start loopback: %w", err)
	}
	return cmd.Run()
}

// kineTimeout bounds the start of K3s, and the list.
const kineTimeout = 10 * time.Minute

// listKineKeys waits until kine answers, and returns all its keys and values. It uses one request,
// because kine's versions differ in how they continue a list.
func listKineKeys(ctx context.Context, dataDir string) (list *pb.RangeResponse, err error) {
	ctx, cancel := context.WithTimeout(ctx, kineTimeout)
	defer cancel()
	err = poll.Until(ctx, 200*time.Millisecond, func() error {
		list, err = AskKine(ctx, dataDir, &pb.RangeRequest{Key: []byte("/"), RangeEnd: []byte("0")})
		return err
	})
	if err == nil && (list.More || int64(len(list.Kvs)) != list.Count || list.GetHeader().GetRevision() < 1) {
		err = fmt.Errorf("kine listed %d of %d keys, at revision %d", len(list.Kvs), list.Count, list.GetHeader().GetRevision())
	}
	return list, err
}

// AskKine reads from the K3s server that runs with SQLite in a data directory.
func AskKine(ctx context.Context, dataDir string, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	conn, err := grpc.NewClient("unix://"+filepath.Join(dataDir, "server", "kine.sock"), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	return pb.NewKVClient(conn).Range(ctx, r, grpc.MaxCallRecvMsgSize(math.MaxInt32))
}
