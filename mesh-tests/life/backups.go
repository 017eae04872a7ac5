package life

import (
	"fmt"
	"path"
	"strings"
	"time"
)

// backupFile has the fields of `suffrage snapshot list -o json`.
type backupFile struct {
	Path, Place string
	Time        time.Time
}

// awaitBackupAfter returns the newest bundle that a host keeps for another, once there is one from after that time.
func (l *life) awaitBackupAfter(since time.Time) (newest backupFile, err error) {
	for began := time.Now(); time.Since(began) < backupReturns; pauseSince(began) {
		var files []backupFile
		desk := l.desk()
		files, err = ask[[]backupFile](desk, "snapshot list")
		for _, f := range files {
			if path.IsAbs(f.Place) { // a host lists the copies that it keeps by their folder
				f.Place, f.Path = desk.Name(), desk.Name()+":"+path.Base(f.Path)
			}
			if l.host(f.Place) != nil && strings.HasSuffix(f.Path, ".age") && f.Time.After(newest.Time) {
				newest = f
			}
		}
		if newest.Time.After(since) {
			return newest, nil
		}
	}
	return newest, fmt.Errorf("the newest backup is %+v (error: %v)", newest, err)
}

// readCopy returns a bundle that a host keeps for another.
func (l *life) readCopy(f backupFile) string {
	l.note("the newest backup is %s", f.Path)
	name := strings.TrimPrefix(f.Path, f.Place+":")
	bundle, err := l.host(f.Place).sh(`cat "$(find /var/lib/suffrage/ -name ` + name + ` -print -quit)"`)
	l.must(err)
	return bundle
}

// checkpoint says how many numbered keys were written when a step began.
type checkpoint struct {
	at      time.Time
	written int64
}

// restoreBackup is restore from the newest backup that the fleet has.
func (l *life) restoreBackup(args) {
	newest, err := l.awaitBackupAfter(time.Time{})
	if err != nil {
		l.giveUp(nothingUnasked, "the fleet has no backup: %v", err)
	}
	bundle := l.readCopy(newest)
	var kept int64
	for _, c := range l.checkpoints {
		if c.at.Before(newest.Time) {
			kept = c.written
		}
	}
	clear(l.intent) // the choices of that time return
	l.restraints.note("", l.now())
	l.restoreBundle([]byte(bundle), kept)
}
