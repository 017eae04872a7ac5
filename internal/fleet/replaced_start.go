package fleet

import (
	"encoding/json"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/datastore/member"
	"suffrage/internal/fleet/settings"
	"suffrage/lease"
	"suffrage/probes"
)

// EtcdStart describes the last start of a host's etcd. Agents send it to each other.
type EtcdStart struct {
	// Age is the time since the start, by the host's boot clock. That includes sleep, and nobody can set it.
	Age time.Duration `json:"age_ns,omitempty"`
	// NoCluster is true if the host found no serving cluster before the start.
	NoCluster bool `json:"no_cluster"`
	// LastWrite is when the datastore was last written before the start.
	LastWrite time.Time `json:"last_write"`
}

// startRecord is an EtcdStart on the disk, so that it outlasts a restart of the agent.
type startRecord struct {
	EtcdStart
	Boot   string        `json:"boot"`
	Uptime time.Duration `json:"uptime_ns"`
	// Datastore is etcd's data directory, which K3s's settings can move.
	Datastore string `json:"datastore"`
	// Members has the host of each member in the datastore, or "" if no host has its address. An etcd
	// without a quorum may not answer, so the list is read before the start.
	Members []string `json:"members"`
}

func startFile(s settings.Settings) string { return filepath.Join(s.Data, "etcd-start.json") }

// recordStart stores that etcd starts now. It never prevents the start: without a record, a late proof stops
// this voter only if it is alone.
func recordStart(s settings.Settings, roster *identity.Roster, noCluster bool) {
	_ = os.Remove(startFile(s)) // it describes an earlier start
	db, err := os.Stat(filepath.Join(s.Member.DataDir, "member", "snap", "db"))
	if err != nil {
		return
	}
	members := listMemberHosts(s, roster)
	if members == nil {
		return
	}
	r := startRecord{EtcdStart: EtcdStart{NoCluster: noCluster, LastWrite: db.ModTime().UTC()},
		Boot: bootID(), Uptime: lease.SystemClock().Boot, Datastore: s.Member.DataDir, Members: members}
	if data, err := json.Marshal(r); err == nil {
		_ = durable.WriteFile(startFile(s), data, 0o644)
	}
}

// isMadeAfter reports whether a datastore was created after a restore, as it is on a server that has joined the new cluster by K3s's
// own steps. It is false if the filesystem does not say. Every start of etcd changes the directory's other times.
func isMadeAfter(datastore string, restored time.Time) bool {
	var dir unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, filepath.Join(datastore, "member"), 0, unix.STATX_BTIME, &dir)
	return err == nil && dir.Mask&unix.STATX_BTIME != 0 && dir.Btime.Sec > restored.Unix()
}

// listMemberHosts returns the host of each member in the stopped datastore, or nil if that cannot be read.
func listMemberHosts(s settings.Settings, roster *identity.Roster) (hosts []string) {
	own, others, err := member.ListedIn(s.Member.DataDir)
	if err != nil {
		return nil
	}
	for _, m := range append(others, own) {
		hosts = append(hosts, hostOfMember(m, roster))
	}
	return hosts
}

func hostOfMember(m member.Listed, roster *identity.Roster) string {
	for _, peer := range m.PeerURLs {
		if u, err := url.Parse(peer); err == nil {
			return HostOf(roster)(u.Hostname())
		}
	}
	return ""
}

// loadStart returns nil if no start is recorded for this boot.
func loadStart(s settings.Settings) *startRecord {
	var r startRecord
	data, err := os.ReadFile(startFile(s))
	if err != nil || json.Unmarshal(data, &r) != nil || r.Boot == "" || r.Boot != bootID() {
		return nil
	}
	r.Age = lease.SystemClock().Boot - r.Uptime
	return &r
}

// LastEtcdStart returns nil if no start is recorded for this boot.
func LastEtcdStart(s settings.Settings) *EtcdStart {
	if r := loadStart(s); r != nil {
		return &r.EtcdStart
	}
	return nil
}

// bootID is the same for all services of a host, and changes with each boot. It is "" if it is unknown. In a
// system container the kernel's ID differs between sandboxes, but systemd writes a file there once in each boot.
func bootID() string {
	if mark, err := os.Stat("/run/systemd/container"); err == nil {
		return mark.ModTime().UTC().Format(time.RFC3339Nano)
	}
	id, _ := probes.ReadBootID("/")
	return id
}
