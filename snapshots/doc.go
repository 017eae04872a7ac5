// Package snapshots saves copies of the datastore, proves that they are whole,
// and makes datastores of them again.
//
//	Save      from one named voter into a directory
//	Copy      from a datastore that no process has open
//	Unpack    any backup as a plain snapshot
//	Verify    read a file to its end: hash, size, revision, keys, as a database
//	Scan      visit the live keys with a prefix
//	List      what is in a directory
//	Archive   a host's own directory: saves, and deletes what package retention says
//	DoubtOf   why a snapshot is suspect
//	Schedule  when: Next is a function of the time that is passed in
//	Keeper    saves at those times
//	Restore   a new data directory with a raised revision
//	Drill     start a scratch etcd from a snapshot and compare
//
// A backup is a snapshot, a bare database file or a datastore, also in a folder, in
// archives, or compressed. A file is known by its content. Verify, Drill, Restore and Unpack
// all read a backup through withSnapshot. Package backup sends encrypted copies to each
// Destination.
//
// It holds to this:
//
//   - A snapshot comes from the voter that was named. Status on the same
//     connection must give that member's ID, and no learner, or nothing is saved.
//   - A file has a snapshot's name only after it was written, synced and
//     verified. Until then it is NAME.partial; whatever kills the save, a
//     partial file, a record and a marker are all that it leaves. The next Save or List removes them, and
//     so does the agent when it starts.
//   - One process saves in a directory at a time, by a lock on the
//     directory that the kernel drops with the process.
//   - A snapshot verifies and restores without any other file. etcd appends the SHA-256 to its stream, revision and
//     keys are in the database, and host and time are in its name.
//   - Its record, NAME.db.json, says why it was saved, in which order, and whether it is suspect. The record is on the disk before
//     the snapshot has its name, and is removed after it. Outside an Archive, Save writes one only for a suspect snapshot.
//   - An Archive deletes only what it has saved itself. A hidden marker beside each such snapshot tells it from one that the owner
//     has brought, perhaps with its record.
//   - Save compares each snapshot with the other voters' data. One that differs is saved with a Doubt.
//   - Snapshots are 0600 and directories 0700: a snapshot holds every secret of the
//     cluster, in clear text unless the API server encrypts them.
//   - Nothing is overwritten, and Restore makes directories only.
//
// Bounds: 1 h and twice the database's size (plus 64 MiB) for one save, 30 s
// without a byte, 10,000 files in a directory, 10 min for a drill. What would leave
// less than 128 MiB free is not written: etcd's log may need them. Verifying
// holds the names of all live keys in memory.
// Unpacking streams, within searchBudget and maxWindow.
//
// etcd may end its process on a database that was damaged in the member. The drill
// therefore runs it in a process of its own.
//
// These choices may look like mistakes:
//
//   - A snapshot has no second file for its checksum, because two files can be separated, or disagree.
//   - The restore drill listens on a Unix socket, because every local user could read the secrets behind a port.
package snapshots
