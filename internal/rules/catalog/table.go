package catalog

import (
	"strings"

	"suffrage/internal/base/advice"
)

// Table has all causes. If an error matches two rows, the first one counts. Only tests change it.
var Table = []Row{
	{
		Name: "disk-full", Rank: 0, Summary: "%s's disk is full.",
		Errors: []string{"no space left on device", "disk quota exceeded"}, DatastoreErrors: []string{"database or disk is full"},
		Because:    "no space was left",
		Remedy:     say("Free some space on that disk of HOST."),
		Afterwards: say("Keep space free on that disk."),
	},
	{
		Name: "disk-fails", Rank: 0, Summary: "%s's disk takes no writes.",
		Errors:     []string{"input/output error"},
		Because:    "its disk had an I/O error",
		Remedy:     say("Look for disk errors in the kernel log of HOST. Repair or replace that disk."),
		Afterwards: say("Check that disk, its cable and its power supply."),
	},
	{
		Name: "database-full", Rank: 0, Summary: "%s's etcd has reached its quota.",
		DatastoreErrors: []string{"database space exceeded", "etcdserver: no space", "alarm:NOSPACE"},
		Because:         "etcd's database was full",
		Remedy: say("Compact and defragment the database, which deletes no key. If etcd does not stay up for that, first raise "+
			"quota-backend-bytes in K3s's etcd-arg on each server (docs/4-operate/database.md). Run %s",
			advice.Sudo("suffrage db repair --k3s")),
		Afterwards: say("To see what fills the database, run %s", advice.Sudo("suffrage db status --k3s")),
	},
	{
		Name: "memory", Rank: 0, Summary: "%s has too little memory.",
		Errors:     []string{"out of memory"},
		Because:    "memory ran out",
		Remedy:     say("Move pods away from HOST, or give it more memory."),
		Afterwards: say("Move pods away from HOST, or give it or its unit more memory."),
	},
	{
		Name: "damaged-data", Rank: 0, Summary: "%s's datastore is damaged.",
		Errors: []string{
			"failed to recover v3 backend from snapshot", "failed to read WAL, cannot be repaired", "crc mismatch",
			"Was the raft log corrupted, truncated, or lost?", "failed to get all reachable pages", "invalid freelist page",
		},
		DatastoreErrors: []string{"database disk image is malformed"},
		Because:         "its datastore was damaged",
		Remedy:          say("Look for disk errors in the kernel log of HOST."),
		Afterwards: say("If that error has ended and K3s works, leave its datastore as it is. Check that disk, and make a backup. " +
			"If the error returns, see " + repairPage + "."),
		Repairs: []Repair{
			{Etcd, advice.EmptiesDatastore, say("If the other servers work, let HOST rejoin them with an empty datastore.")},
			{Etcd, advice.LosesData, say("If HOST is the only server, restore a snapshot of etcd.")},
			{SQLite, advice.LosesData, say("Then restore a backup of state.db.")},
		},
	},
	{
		Name: "not-a-member", Rank: 0, Summary: "%s is no member of its etcd cluster.",
		// Older releases write "is a not a member".
		Errors:     []string{"server is not a member of the etcd cluster", "server is a not a member of the etcd cluster"},
		Because:    "etcd's member list lacks its name or its address",
		Remedy:     say("If HOST has a new address, give it the old one back, or see \"New addresses\" in docs/5-trouble/recovery.md."),
		Afterwards: say("Give HOST a fixed address and name."),
		Repairs: []Repair{
			{Etcd, advice.EmptiesDatastore, say("If HOST has a new name or was removed, let it rejoin the others with an empty datastore.")},
		},
	},
	{
		Name: "host-down", Rank: 0, Summary: "%s keeps going down.",
		Remedy: say("Check the power supply and the cooling of HOST, and whether it has a new kernel. "+
			"To read the end of the previous boot, run %s", advice.Sudo("journalctl -e -b -1")),
	},
	{
		Name: "certificate", Rank: 0, Summary: "%s has an expired certificate.",
		Remedy: say("K3s renews its certificates when it starts. If that clock is right, restart one server at a time."),
	},

	{
		Name: "no-quorum", Rank: 1, Summary: "%s has no quorum.",
		Remedy:     say("Start the peers of HOST, or repair the network between them."),
		Afterwards: say("Find out whether the other servers were off then, or the network was down."),
	},
	{
		Name: "never-started", Rank: 1, Summary: "The member %s has never started.",
		Remedy: say("Start the etcd of the member HOST at its address, and let it join the existing cluster."),
	},
	{Name: "restarts", Rank: 1, Summary: "%s's etcd has restarted.", Remedy: say("Read in the log on HOST why it ended.")},
	{Name: "hangs", Rank: 1, Summary: "%s's etcd hangs.", Remedy: say("If that lasts, restart etcd on HOST.")},
	{
		Name: "cut-off", Rank: 1, Summary: "%s is cut off from its peers.",
		Remedy: say("Open the peer port (TCP 2380 by default) to and from HOST, and check the MTU."),
	},
	{Name: "sleep", Rank: 1, Summary: "%s has slept.", Remedy: say("Keep HOST awake, or move its vote.")},

	{Name: "down", Rank: 2, Summary: "%s does not answer.", Remedy: say("If HOST is down, repair that first.")},
	{Name: "not-ready", Rank: 2, Summary: "K3s is not ready on %s.", Remedy: say("Read in the log on HOST what K3s waits for.")},
	{
		Name: "large-database", Rank: 2, Summary: "%s's SQLite database is very large.",
		Remedy: say("Find out whether K3s fails to compact it, or one kind of object floods it."),
	},
	{Name: "clients", Rank: 2, Summary: "Clients ask too much of %s's etcd.", Remedy: say("Find the client, and stop it or slow it down.")},

	{
		Name: "processor", Rank: 3, Summary: "%s has too little processor time.",
		Remedy: say("Move busy pods away from HOST, or give it more processors."),
	},
	{
		Name: "disk-stalls", Rank: 3, Summary: "%s's disk stalls.",
		Remedy:     say("Look for other heavy writers on HOST, and for disk errors in its kernel log."),
		Afterwards: say("Look for what else wrote to that disk then, such as a backup or a pull of images."),
	},
	{Name: "lossy-link", Rank: 3, Summary: "%s's link loses packets.", Remedy: say("Check the cable, switch port, Wi-Fi or VPN of HOST.")},

	{Name: "slow-disk", Rank: 4, Summary: "%s's disk is slow.", Remedy: say("HOST needs a faster disk, or fewer other writers on it.")},
	{Name: "slow-link", Rank: 4, Summary: "%s's link is slow.", Remedy: say("HOST needs a better link, or less other traffic on it.")},

	// Its next step is where to look, which depends on the evidence.
	{Name: "unknown", Rank: 5, Summary: "%s answers slowly."},
}

// say returns a remedy. HOST in the format stands for the host, and each %s for a command.
func say(format string, commands ...any) func(host string) advice.Text {
	return func(host string) advice.Text {
		remedy := advice.Textf(format, commands...)
		for i := range remedy {
			remedy[i].Words = strings.ReplaceAll(remedy[i].Words, "HOST", host)
		}
		return remedy
	}
}
