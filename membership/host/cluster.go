package host

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"suffrage/internal/base/datafence"
	"suffrage/internal/base/durable"
)

const clusterFile = "cluster.json"

// How a cluster was made.
const (
	ByCreate = "create"
	ByReset  = "reset"
)

// Cluster is the record that a cluster was made on this host. It is on the disk
// before there is a datastore, and it stays: a host that has one makes no other
// cluster by `create`, whatever became of its datastore.
type Cluster struct {
	ID     string `json:"id"`
	Member string `json:"member"`
	// Token is mixed into the IDs; it is no secret.
	Token string `json:"token"`
	// Members are the names and peer URLs of the first members.
	Members map[string]string `json:"members"`
	By      string            `json:"by"`
	At      time.Time         `json:"at"`
	// Made: the datastore is complete. Until then no member starts here.
	Made bool `json:"made"`
	// Replaces are the IDs of clusters that a reset put this one in place of: no
	// member of these starts any more where this host can be asked.
	Replaces []string `json:"replaces,omitempty"`
	// From is the snapshot that a reset began with.
	From string `json:"from,omitempty"`
}

// ErrUnfinished refuses a start while a cluster is being created, or after that was interrupted.
var ErrUnfinished = errors.New("host: the creation of a cluster on this host is not complete")

// ClusterRecord reads the record of the cluster that was created on this host. It returns nil if there is none.
func ClusterRecord(data string) (*Cluster, error) {
	var c Cluster
	there, err := durable.Folder{Path: data}.ReadJSON(clusterFile, &c)
	if err != nil || !there {
		return nil, err
	}
	return &c, nil
}

// checkFoundingComplete returns ErrUnfinished if the creation of a cluster has begun on this host and is not
// complete.
func checkFoundingComplete(d durable.Folder) error {
	c, err := ClusterRecord(d.Path)
	if err != nil || c == nil || c.Made {
		return err
	}
	return fmt.Errorf("%w (cluster %s, by cluster %s at %s): run the same command again to continue", ErrUnfinished, c.ID, c.By, c.At.UTC().Format(time.RFC3339))
}

// Founding creates this host's member of a new cluster. While it is open, no member starts here and no order
// sets a fence.
type Founding struct {
	files     durable.Folder
	datastore string
	unlock    func()
}

// Found locks the data directory for the creation of a cluster. The caller must close the Founding.
func Found(ctx context.Context, data, datastore string) (*Founding, error) {
	if err := os.MkdirAll(data, 0o700); err != nil {
		return nil, fmt.Errorf("host: make the data directory: %w", err)
	}
	f := &Founding{files: durable.Folder{Path: data}, datastore: datastore}
	var err error
	f.unlock, err = lockStarts(ctx, f.files)
	return f, err
}

// Close lets members start again.
func (f *Founding) Close() { f.unlock() }

// Make writes the cluster's record, lets build create the datastore, and puts that in place. After a crash, call
// it again with the same record. It then removes a partial datastore, and keeps one that is in place: the caller
// must have checked that the earlier run made it.
//
// build gets a directory that does not exist, and leaves member/ in it.
func (f *Founding) Make(c Cluster, build func(dir string) error) error {
	c.Made = false
	if err := f.files.WriteJSON(clusterFile, c); err != nil {
		return err
	}
	has, err := datafence.HasDatastore(f.datastore)
	if err != nil {
		return err
	}
	if err := f.removePartialBuild(); err != nil {
		return err
	}
	if !has {
		if err := f.buildDatastore(build); err != nil {
			return err
		}
	}
	if err := f.files.Remove(joinFile); err != nil {
		return err
	}
	if err := f.files.WriteJSON(roleFile, roleRecord{Voter, c.Member, "cluster-" + c.By, c.At}); err != nil {
		return err
	}
	c.Made = true
	return f.files.WriteJSON(clusterFile, c)
}

// buildDir returns the temporary directory in which the datastore is built.
func (f *Founding) buildDir() string { return filepath.Join(f.datastore, "founding") }

// removePartialBuild removes what an interrupted run has built. The cluster's record is written first, and shows
// that these files are Suffrage's.
func (f *Founding) removePartialBuild() error {
	f.files.MarkCrashPoint("clear", "datastore")
	for _, suffix := range []string{"", ".partial", ".empty"} { // the packages snapshots and member add these
		if err := os.RemoveAll(f.buildDir() + suffix); err != nil {
			return fmt.Errorf("host: remove what an interrupted run left: %w", err)
		}
	}
	return nil
}

// buildDatastore builds the datastore in a temporary directory, and renames it into place. Both are within the
// datastore's directory, because that may be a mount point.
func (f *Founding) buildDatastore(build func(dir string) error) error {
	if err := os.MkdirAll(f.datastore, 0o700); err != nil {
		return fmt.Errorf("host: make the datastore's directory: %w", err)
	}
	buildDir := f.buildDir()
	f.files.MarkCrashPoint("build", "datastore")
	if err := build(buildDir); err != nil {
		return err
	}
	f.files.MarkCrashPoint("sync", "datastore")
	if err := durable.SyncTree(buildDir); err != nil {
		return err
	}
	f.files.MarkCrashPoint("place", "datastore")
	if err := durable.Rename(filepath.Join(buildDir, "member"), filepath.Join(f.datastore, "member")); err != nil {
		return fmt.Errorf("host: put the datastore in place: %w", err)
	}
	f.files.MarkCrashPoint("sync", "datastore")
	if err := errors.Join(os.RemoveAll(buildDir), durable.SyncExisting(f.datastore, filepath.Dir(f.datastore))); err != nil {
		return fmt.Errorf("host: put the datastore in place: %w", err)
	}
	return nil
}

// Aside moves the old datastore aside, and returns its new path. It deletes nothing.
func (f *Founding) Aside(member string) (string, error) {
	return moveDatastoreAside(f.files, f.datastore, "replaced", member)
}
