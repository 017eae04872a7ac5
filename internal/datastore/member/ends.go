package member

import "strings"

// ends are reasons why etcd ends its process, by what it says, with what helps.
var ends = []struct{ said, next string }{
	{"no space left on device", "the disk is full, nothing acknowledged is lost: free space and start it again"},
	{"disk quota exceeded", "the disk quota is used up, nothing acknowledged is lost: free space and start it again"},
	{"input/output error", diskFails},
	{"read-only file system", diskFails},
	// raft: the leader knows that this member had stored more.
	{"is out of range [lastIndex(", "this datastore is older than what this member confirmed to the others, as after a machine was set back to a snapshot" + replace},
	{"crc mismatch", damaged},
	{"cannot be repaired", damaged},
	{"cannot fetch cluster info", "no member of the cluster lets this host in: see the logs of etcd there, and run: suffrage standby check"},
	{"invalid downgrade", "this program is older than its cluster: install the version that the other voters run"},
}

const (
	replace   = ": replace this voter: docs/5-trouble/recovery.md#a-damaged-or-outdated-datastore"
	damaged   = "this datastore is damaged" + replace
	diskFails = "the disk fails: see journalctl -k, and give this vote to another host"
)

// afterEnd is the next step when etcd ended with these words, "" where nothing is known.
func afterEnd(said string) string {
	for _, e := range ends {
		if strings.Contains(said, e.said) {
			return e.next
		}
	}
	return ""
}
