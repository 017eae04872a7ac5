package member

import (
	"strings"

	"suffrage/internal/base/advice"
)

// ends are reasons why etcd ends its process, by what it says, with what helps.
var ends = []struct {
	said string
	next advice.Text
}{
	{"no space left on device", advice.From("the disk is full, nothing acknowledged is lost: free space and start it again")},
	{"disk quota exceeded", advice.From("the disk quota is used up, nothing acknowledged is lost: free space and start it again")},
	{"input/output error", diskFails},
	{"read-only file system", diskFails},
	// raft: the leader knows that this member had stored more.
	{"is out of range [lastIndex(", advice.From("this datastore is older than what this member confirmed to the others, as after a machine was set back to a snapshot" + replace)},
	{"crc mismatch", advice.From(damaged)},
	{"cannot be repaired", advice.From(damaged)},
	{"cannot fetch cluster info", advice.Textf("no member of the cluster lets this host in: see the logs of etcd there, and run: %s",
		advice.Run("suffrage standby check").There())},
	{"invalid downgrade", advice.From("this program is older than its cluster: install the version that the other voters run")},
}

const (
	replace = ": replace this voter: docs/5-trouble/recovery.md#a-damaged-or-outdated-datastore"
	damaged = "this datastore is damaged" + replace
)

var diskFails = advice.Textf("the disk fails: see %s, and give this vote to another host", advice.Run("journalctl -k"))

// afterEnd is the next step when etcd ended with these words, "" where nothing is known.
func afterEnd(said string) string {
	for _, e := range ends {
		if strings.Contains(said, e.said) {
			return e.next.String()
		}
	}
	return ""
}
