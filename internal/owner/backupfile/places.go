package backupfile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/agent"
	"suffrage/internal/service/backup"
	"suffrage/internal/show/view"
	"suffrage/snapshots"
)

// A copy outside this host is written HOST:NAME, or as the URL of its bucket with the name after it.

const (
	// listTimeout bounds the list of one host or bucket.
	listTimeout = 10 * time.Second
	// downloadStall ends a download that does not move.
	downloadStall = time.Minute
)

// IsRemote reports whether a name means a copy outside this host. A file with that name wins.
func IsRemote(from string) bool {
	host, name, ok := strings.Cut(from, ":")
	return backup.IsURL(from) || ok && text.IsHostName(host) && !strings.Contains(name, "/") && !durable.Exists(from)
}

// localSnapshotDirs are the directories of this host that have snapshots: its own first.
func localSnapshotDirs(ctx context.Context, s settings.Settings) []string {
	dirs := []string{s.Snapshots.Dir, backup.CopiesDir(s.Snapshots.Dir)}
	if s.Distro().Embedded {
		dirs = append(dirs, k3sSnapshotDir(ctx, s))
	}
	return slices.DeleteFunc(dirs, func(dir string) bool { return dir == "" })
}

// k3sSnapshotDir is where K3s saves its own snapshots. It is empty if that is where Suffrage does.
func k3sSnapshotDir(ctx context.Context, s settings.Settings) string {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	dir := filepath.Join(s.K3s.DataDir, "server", "db", "snapshots")
	if u, err := localk3s.NewFinder().Unit(ctx, cmp.Or(s.Agent.Unit, s.Distro().ServerUnit)); err == nil {
		if given, err := u.Settings(s.K3s.ConfigDir); err == nil {
			dir = cmp.Or(given.Last("etcd-snapshot-dir").Value, dir)
		}
	}
	if filepath.Clean(dir) == filepath.Clean(s.Snapshots.Dir) {
		return ""
	}
	return dir
}

// ListElsewhere lists all places but this host's own snapshots. It returns an error for each that it cannot read.
func ListElsewhere(ctx context.Context, s settings.Settings) (files []snapshots.File, unread []error) {
	for _, dir := range localSnapshotDirs(ctx, s)[1:] {
		found, err := snapshots.List(dir)
		if err != nil {
			unread = append(unread, err)
		}
		for _, f := range found {
			if n, err := snapshots.ParseBundleName(f.Name()); err == nil && f.State == snapshots.StateForeign {
				f.Time, f.Host, f.Revision, f.State = n.Time, n.Host, n.Revision, snapshots.StateSaved
			}
			f.Place = dir
			files = append(files, f)
		}
	}
	var places []backup.Place
	switch agents, roster, err := openAgents(s.Path); {
	case err == nil:
		defer agents.Close()
		for _, h := range roster.Hosts() {
			if h.Name != s.Host {
				places = append(places, backup.Place{Name: h.Name, Destination: backup.Peer{Agents: agents, Host: h.Name}})
			}
		}
	case !s.Agentless():
		unread = append(unread, fmt.Errorf("the other hosts: %w", err))
	}
	if bucket, err := backup.OpenHostBucket(s.Snapshots, machine.InheritFiles(s)); err != nil {
		unread = append(unread, err)
	} else {
		places = append(places, bucket...)
	}
	found, errs := make([][]snapshots.File, len(places)), make([]error, len(places))
	var listing sync.WaitGroup
	for i, p := range places {
		listing.Go(func() { found[i], errs[i] = listPlace(ctx, p) })
	}
	listing.Wait()
	return append(files, slices.Concat(found...)...), append(unread, slices.DeleteFunc(errs, func(err error) bool { return err == nil })...)
}

// ListBucket lists the backups in a bucket. It needs no settings file, only the secrets.
func ListBucket(ctx context.Context, config, url string) ([]snapshots.File, error) {
	bucket, err := openBucket(config, url)
	if err != nil {
		return nil, err
	}
	return listPlace(ctx, bucket)
}

func listPlace(ctx context.Context, p backup.Place) ([]snapshots.File, error) {
	ctx, cancel := context.WithTimeout(ctx, p.Timeout(listTimeout))
	defer cancel()
	files, err := p.List(ctx)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p.Name, err)
	}
	separator := ":"
	if backup.IsURL(p.Name) {
		separator = "/"
	}
	for i := range files {
		files[i].Place, files[i].Path = p.Name, p.Name+separator+files[i].Path
	}
	slices.SortStableFunc(files, func(a, b snapshots.File) int { return b.Time.Compare(a.Time) })
	return files, nil
}

func openAgents(config string) (*agent.Client, *identity.Roster, error) {
	_, key, roster, err := settings.LoadHost(config)
	if err != nil {
		return nil, nil, err
	}
	return agent.NewClient(key, func() *identity.Roster { return roster }), roster, nil
}

func openBucket(config, url string) (backup.Place, error) {
	if !durable.Exists(config) {
		return backup.OpenS3WithoutSettings(url, filepath.Dir(config))
	}
	s, err := settings.Read(config)
	if err != nil {
		return backup.Place{}, err
	}
	return backup.OpenNamedBucket(url, s.Snapshots, machine.InheritFiles(s))
}

// fetchRemote writes a copy from another host or from a bucket to a new file.
func fetchRemote(ctx context.Context, config, from, to string) error {
	if backup.IsURL(from) {
		i := strings.LastIndexByte(from, '/')
		bucket, err := openBucket(config, from[:i])
		if err != nil {
			return err
		}
		return downloadFrom(ctx, bucket, from[i+1:], to)
	}
	host, name, _ := strings.Cut(from, ":")
	agents, _, err := openAgents(config)
	if err != nil {
		return fmt.Errorf("only a host of its fleet can ask %s for a copy (%w)\n  → Copy the file from there: %s", host, err,
			filepath.Join(backup.CopiesDir(filepath.Join(settings.Default().Data, "snapshots")), text.Line(name)))
	}
	defer agents.Close()
	return downloadFrom(ctx, backup.Place{Name: host, Destination: backup.Peer{Agents: agents, Host: host}}, name, to)
}

// downloadFrom writes a backup to a new file. It fails if the disk has no room, or if the download stalls.
func downloadFrom(ctx context.Context, p backup.Place, name, to string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timeout := p.Timeout(downloadStall)
	stall := time.AfterFunc(timeout, func() { cancel(fmt.Errorf("nothing arrived for %v", timeout)) })
	defer stall.Stop()
	body, size, err := p.Get(ctx, name)
	if err == nil {
		defer body.Close()
		err = snapshots.Room(filepath.Dir(to), size)
	}
	if err == nil {
		err = writeAtomically(to, func(w io.Writer) error {
			_, err := io.CopyN(w, io.TeeReader(body, timerResetter{stall, timeout}), size)
			return err
		})
	}
	if err != nil {
		return fmt.Errorf("get %s from %s: %w", text.Line(name), p.Name, cmp.Or(context.Cause(ctx), err))
	}
	return nil
}

// timerResetter postpones the end of a download with each write.
type timerResetter struct {
	*time.Timer
	timeout time.Duration
}

func (t timerResetter) Write(b []byte) (int, error) {
	t.Reset(t.timeout)
	return len(b), nil
}

// FindSnapshot returns the path of a name that `snapshot list` shows for this host, or "".
func FindSnapshot(ctx context.Context, s settings.Settings, name string) string {
	for _, dir := range localSnapshotDirs(ctx, s) {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			return filepath.Join(dir, name)
		}
	}
	return ""
}

// BackUpNow has this host's agent save, send and prove a backup.
func BackUpNow(ctx context.Context, s settings.Settings) (view.Backup, error) {
	if !s.Distro().MovesVotes {
		return view.Backup{}, config.Invalid(s.Distro().ErrNoMember)
	}
	agents, _, err := openAgents(s.Path)
	if err != nil {
		return view.Backup{}, err
	}
	defer agents.Close()
	facts, err := backup.Peer{Agents: agents, Host: s.Host}.BackUpNow(ctx)
	isRefusal := errors.As(err, new(*agent.CallError))
	if err != nil && !isRefusal {
		err = fmt.Errorf("the agent of %s: %w", s.Host, err)
	}

	// The agent does not know whether other hosts have a key.
	if keys, keysErr := PlanRecipients(s, nil, nil); isRefusal && keysErr == nil && len(keys) == 0 {
		err = errNoKey(ctx, s)
	}
	return view.NewBackup(s.Host, facts), err
}
