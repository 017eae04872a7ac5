package cause

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/rules/incident"
)

// largeSQLite is in bytes. K3s compacts its history every five minutes, so even a large cluster stays far below it.
const largeSQLite = 1 << 30

// Server is what K3s's server shows on the measuring host. None of it needs etcd.
type Server struct {
	// Name is its voter's name. A server without a voter has the name of its host.
	Name string `json:"name"`
	// Now is its host's clock.
	Now time.Time `json:"now"`
	// Unit is nil if neither systemd nor the supervisor of a container knows it.
	Unit *Unit `json:"unit,omitempty"`
	// LastError is why K3s has last exited, or cannot start. It is empty if K3s has become ready since.
	LastError string `json:"last_error,omitempty"`
	// LastErrorAt is the time of that error, and LastCause the cause that the log shows for it.
	LastErrorAt time.Time `json:"last_error_at,omitzero"`
	LastCause   Cause     `json:"last_cause,omitempty"`
	// Quote is what else the log says before that exit. Without an exit it has the newest lines.
	Quote *incident.Quote `json:"quote,omitempty"`
	// Starting is for how long its process has run without telling systemd that it is ready.
	Starting Millis `json:"starting,omitempty"`
	// APIError is why its API server is not ready. IsChecked is false if neither that server nor systemd could be asked.
	APIError  string `json:"api_error,omitempty"`
	IsChecked bool   `json:"checked,omitempty"`
	// SlowSQL sums up the recent slow requests of a K3s without etcd.
	SlowSQL incident.Slowness `json:"slow_sql,omitzero"`
	// Silence is for how long its etcd served no client at the start of the run, if it did later.
	Silence Millis `json:"silence,omitempty"`

	// Data has the database, and Log has etcd's log. They are nil if the kernel did not tell.
	Data *Folder `json:"data,omitempty"`
	Log  *Folder `json:"log,omitempty"`
	// Disk is the device below them.
	Disk DiskUse `json:"disk,omitzero"`
	// Writer is nil if the control groups count no other writer on that disk.
	Writer *Writer `json:"writer,omitempty"`
	// SQLite is nil unless that is the datastore.
	SQLite *SQLite `json:"sqlite,omitempty"`
	// External names the database of K3s's datastore-endpoint, without secrets. It is empty if the datastore is on this host.
	External     string        `json:"external,omitempty"`
	Certificates []Certificate `json:"certificates,omitempty"`
	// CanJoin is true if K3s would join other servers at a start without its datastore.
	CanJoin bool `json:"can_join,omitempty"`
}

// Unit is the state of K3s's service at the end of the period.
type Unit struct {
	IsRunning bool `json:"running,omitempty"`
	// IsActive is also true while it waits for its restart.
	IsActive bool `json:"active,omitempty"`
	// Restarts counts the automatic restarts during the period, and AllRestarts also the earlier ones.
	Restarts    int `json:"restarts,omitempty"`
	AllRestarts int `json:"all_restarts,omitempty"`
}

// Folder is a place where the datastore writes.
type Folder struct {
	// Path is empty and Size is 0 in an agent's report.
	Path   string `json:"path"`
	Device string `json:"device,omitempty"`
	// Free and Size are those of its filesystem, in bytes.
	Free int64 `json:"free"`
	Size int64 `json:"size"`
	// LacksInodes is true if the filesystem can take no further file.
	LacksInodes bool `json:"lacks_inodes,omitempty"`
	IsReadOnly  bool `json:"read_only,omitempty"`
}

// SQLite has the sizes of the database and of its write-ahead log, in bytes.
type SQLite struct {
	File    string `json:"file"`
	Size    int64  `json:"size"`
	LogSize int64  `json:"log_size,omitempty"`
}

// Certificate is one that K3s needs.
type Certificate struct {
	File  string    `json:"file"`
	From  time.Time `json:"from"`
	Until time.Time `json:"until"`
	IsCA  bool      `json:"ca,omitempty"`
}

// serverOf returns nil unless the voter is K3s on the measuring host.
func (e Evidence) serverOf(v Voter) *Server {
	if e.Server == nil || e.Server.Name != v.Name {
		return nil
	}
	return e.Server
}

// judgeServer finds what is wrong with K3s's host, unit and files.
func (e Evidence) judgeServer() []Finding {
	if e.Server == nil {
		return nil
	}
	return listFindings(e.judgeFolders(), e.judgeCertificates(), e.judgeSQLite(), e.judgeCrashes(), e.judgeUnit(), e.judgeStart())
}

// isK3sDown reports whether the voter is K3s on the measuring host, and has exited or does not serve.
func (e Evidence) isK3sDown(v Voter) bool {
	s := e.serverOf(v)
	if s == nil {
		return false
	}

	// An etcd that answers may belong to another unit.
	unitHasExited := s.Unit.hasExited() && v.Pings.count() == 0
	return v.Silent || v.Restarts > 0 || unitHasExited
}

func (u *Unit) hasExited() bool { return u != nil && (!u.IsRunning || u.Restarts > 0) }

// judgeUnit finds a K3s that is stopped, has exited, or does not get as far as its etcd.
func (e Evidence) judgeUnit() *Finding {
	s, v := e.Server, e.voter(e.Server.Name)
	isRefusing := v.Silent && v.Refused > 0 && v.Unready == nil

	readLog := e.adviseOnExit()

	// An etcd that answers belongs to another unit than the one that is stopped.
	answers := !v.Silent && v.Pings.count() > 0

	switch u := s.Unit; {
	case u != nil && u.Restarts > 1:
		return e.describeK3s(Restarts, "K3s keeps restarting on %s.", e.describeRestartCount()).withRemedy(readLog)
	case u.hasExited() && (u.IsActive || u.Restarts > 0):
		return e.describeK3s(Restarts, "K3s has exited on %s.", e.describeRestartCount()).withRemedy(readLog)
	case u.hasExited() && !answers:
		return e.describeK3s(Down, "K3s is stopped on %s.", "Somebody has stopped it, or it has failed for good.").
			withRemedy(advice.Textf("To start it, run %s", advice.Sudo("systemctl start %s", e.Unit).On(s.Name)))
	case !isRefusing:
		return nil
	case u != nil:
		return e.describeK3s(Down, "K3s runs on %s, but its etcd does not.", "Nothing listens on etcd's port.").withRemedy(readLog)
	}

	return e.describeK3s(Down, "K3s's etcd does not run on %s.", "Nothing listens on its port.").
		withRemedy(advice.From("Check whether K3s runs, and read the end of its log."))
}

// adviseOnExit follows the remedy of another finding, if that explains the exit.
func (e Evidence) adviseOnExit() advice.Text {
	s := e.Server
	if e.judgeFolders() != nil || e.judgeLoad(e.voter(s.Name)) != nil || s.showsCause(e.Period) {
		return e.adviseOnLog(s.Name, "If K3s still fails after that, run")
	}
	return e.adviseOnLog(s.Name, "To see why, run")
}

// describeK3s returns a finding with K3s's last error. The format of the summary gets the host.
func (e Evidence) describeK3s(c Cause, summary, evidence string) *Finding {
	s := e.Server
	// Its error would only repeat the finding about its disk. The last lines before a stop explain nothing.
	isStopped := s.Unit != nil && !s.Unit.IsActive
	if e.judgeFolders() != nil || isStopped && s.LastError == "" {
		return newOwnFinding(s.Name, c, fmt.Sprintf(summary, s.Name), 0, evidence)
	}
	return newOwnFinding(s.Name, c, fmt.Sprintf(summary, s.Name), 0, evidence, s.quoteLog())
}

func (s *Server) describeLastError() string {
	return "Its last error: " + strings.TrimSuffix(s.LastError, ".") + "."
}

func (e Evidence) describeRestartCount() string {
	u := e.Server.Unit
	if u.Restarts == 0 {
		return joinSentences("It waits for its restart.",
			sentenceIf(u.AllRestarts > 0, "It was restarted %s before.", formatRepeats(u.AllRestarts)))
	}

	inAll := sentenceIf(u.AllRestarts > u.Restarts, ", and %s in all", formatRepeats(u.AllRestarts))
	return fmt.Sprintf("It was restarted %s during this run%s.", formatRepeats(u.Restarts), inAll)
}

func (e Evidence) adviseOnLog(host, purpose string) advice.Text {
	return advice.Textf("%s %s", purpose, advice.Sudo("journalctl -e -u %s", e.Unit).On(host))
}

// judgeFolders finds a disk that takes no more writes.
func (e Evidence) judgeFolders() *Finding {
	s, isDown := e.Server, e.isK3sDown(e.voter(e.Server.Name))

	// At its start etcd makes the next file of its log, and may need as much again for its database.
	needed := int64(MinFreeSpace)
	if isDown {
		needed *= 2
	}

	for _, f := range []*Folder{s.Log, s.Data} {
		if f == nil {
			continue
		}

		// A container may see a healthy K3s's files through a read-only mount.
		if f.IsReadOnly && isDown {
			return newFinding(s.Name, DiskFails, 0, fmt.Sprintf("The filesystem of %s is read-only.", f),
				"The kernel does that after errors of a disk.")
		}

		if f.Free < needed {
			size := sentenceIf(f.Size > 0, " of %s", text.Size(f.Size))
			return describeFullDisk(s.Name, f, fmt.Sprintf("%s has %s%s left.", f, text.Size(f.Free), size))
		}
		if f.LacksInodes {
			return describeFullDisk(s.Name, f, fmt.Sprintf("%s has no inodes left, so it takes no new file.", f))
		}
	}
	return nil
}

func describeFullDisk(host string, folder *Folder, evidence string) *Finding {
	f := newFinding(host, DiskFull, 0, evidence)
	if folder.Path == "" {
		return f
	}
	return f.withRemedy(advice.Textf("Free some space there, but delete nothing in %s. Old images, logs and snapshots often fill it.",
		folder.Path))
}

// String is "/var/lib/etcd on /dev/sda2".
func (f *Folder) String() string {
	if f.Path == "" {
		return fmt.Sprintf("The datastore's filesystem (%s)", f.Device)
	}
	return f.Path + sentenceIf(f.Device != "", " on %s", f.Device)
}

func (e Evidence) judgeCertificates() *Finding {
	s := e.Server
	matching := func(matches func(Certificate) bool) []Certificate {
		return slices.DeleteFunc(slices.Clone(s.Certificates), func(c Certificate) bool { return !matches(c) })
	}
	clock := fmt.Sprintf("This host's clock says %s.", text.UTCMinute(s.Now))

	// K3s renews no CA at its start.
	if expired := matching(func(c Certificate) bool { return c.IsCA && c.Until.Before(s.Now) }); len(expired) > 0 {
		return newFinding(s.Name, BadCertificate, 0, describeExpiry(expired), clock).
			withRemedy(advice.Textf("If that clock is right, replace the CA as K3s's manual describes for %s",
				advice.Run("k3s certificate rotate-ca")))
	}

	if expired := matching(func(c Certificate) bool { return c.Until.Before(s.Now) }); len(expired) > 0 {
		return newFinding(s.Name, BadCertificate, 0, describeExpiry(expired), clock).
			withRemedy(advice.Textf("%s Run %s", usualRemedy(s.Name, BadCertificate), advice.Sudo("systemctl restart %s", e.Unit).On(s.Name)))
	}

	if early := matching(func(c Certificate) bool { return c.From.After(s.Now) }); len(early) > 0 {
		return newOwnFinding(s.Name, BadCertificate, s.Name+"'s certificates are not valid yet.", 0,
			fmt.Sprintf("%s is valid from %s.", early[0].File, text.UTCMinute(early[0].From)), clock).
			withRemedy(advice.Textf("Set the clock of %s, and let NTP keep it right.", s.Name))
	}
	return nil
}

func describeExpiry(expired []Certificate) string {
	return joinSentences(fmt.Sprintf("%s expired at %s.", expired[0].File, text.UTCMinute(expired[0].Until)),
		sentenceIf(len(expired) > 1, "In all, %d have expired.", len(expired)))
}

func (e Evidence) judgeSQLite() *Finding {
	db := e.Server.SQLite
	if db == nil || db.Size+db.LogSize < largeSQLite {
		return nil
	}

	findFailures := advice.Sudo("journalctl -u %s -g %s", e.Unit, "Compact failed").On(e.Server.Name)
	return newFinding(e.Server.Name, LargeDatabase, 0, db.String()+".",
		"A healthy one has at most a few hundred MiB. A large one slows K3s's requests and its start.").
		withRemedy(advice.Textf("%s Back up %s before you change it. To look for failed compactions, run %s",
			usualRemedy(e.Server.Name, LargeDatabase), path.Dir(db.File), findFailures))
}

// String is "/db/state.db has 7.0 GiB, and its log 12.0 MiB".
func (db *SQLite) String() string {
	return fmt.Sprintf("%s has %s%s", db.File, text.Size(db.Size), sentenceIf(db.LogSize > 0, ", and its log %s", text.Size(db.LogSize)))
}
