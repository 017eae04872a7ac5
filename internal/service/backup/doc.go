// Package backup takes each scheduled snapshot off its host as an encrypted bundle, and proves the copies.
//
//	Worker  sends a bundle to one other host and to the bucket, prunes and proves
//	Store   keeps the bundles of other hosts
//	Disk    keeps both away from the limit at which the kubelet evicts pods
//	Peer    is another host's Store, over the agents' mutual TLS
//	S3      is a bucket
//
// These are its rules:
//
//   - It runs in the agent, and needs no further privilege. So a scheduled bundle lacks the CA's key, which only
//     root can read. A restore makes a new CA anyway.
//   - A copy counts only if it has the SHA-256 of what was sent. A holder hashes the file that it has synced. A bucket
//     cannot, so its copies are read back.
//   - A host without a backup does not wait for the schedule. Each minute it checks that its copies are still on
//     hosts of the fleet, and sends the newest one again if that is gone.
//   - A suspect backup is sent and kept, but never proven, and it does not count as current. It is reported as a
//     failure, and is not tried again before the next snapshot.
//   - A rotation of K3s's token or CAs brings a new one, and a new proof.
//   - Package retention decides what is deleted, by count and when space is short. Hosts and the bucket count
//     separately. The order is that of sending, so a wrong clock removes nothing.
//   - The last proven copy on the hosts stays until another one there is proven. So does that in the bucket.
//   - A backup with a good copy has not failed, whatever became of an older copy.
//   - The Worker removes only what it has a receipt for, and writes the receipt before it sends.
//   - Everything streams, through a temporary file. Transfers are slowed down, because etcd shares the disk
//     and the link.
//
// A weakness: no host has the private key, so the proof cannot decrypt. `suffrage status` reminds the owner to
// do that once.
package backup
