package disk

import (
	"io/fs"
	"os"
	"time"

	"suffrage/probes"
)

// fileProbe is a probe that keeps a file open.
type fileProbe interface {
	Run() (time.Duration, error)
	Close() error
}

// Probe is a disk probe that follows the datastore to another filesystem. It is not for concurrent use.
type Probe struct {
	datastore *Datastore
	open      func(dir string) fileProbe
	current   fileProbe   // nil before the first run
	folder    fs.FileInfo // of current; nil if it was missing
}

// NewWAL returns the probe for etcd's log.
func (d *Datastore) NewWAL() *Probe {
	return &Probe{datastore: d, open: func(dir string) fileProbe { return probes.NewWAL(dir) }}
}

// NewCommit returns the probe for etcd's database.
func (d *Datastore) NewCommit() *Probe {
	return &Probe{datastore: d, open: func(dir string) fileProbe { return probes.NewCommit(dir) }}
}

// Run measures once. It does not count the time that it needs to find the folder.
func (p *Probe) Run() (time.Duration, error) {
	dir, _, err := p.datastore.prepareProbeDir()
	if err != nil {
		return 0, err
	}
	if folder, err := os.Stat(dir); p.current == nil || err == nil && !os.SameFile(folder, p.folder) {
		_ = p.Close() // its disk does not count any more
		p.current, p.folder = p.open(dir), folder
	}
	return p.current.Run()
}

// Close closes the probe's file.
func (p *Probe) Close() error {
	if p.current == nil {
		return nil
	}
	return p.current.Close()
}
