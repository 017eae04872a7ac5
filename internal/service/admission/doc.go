// Package admission is the fleet's certificate authority (CA) and its client. It lets hosts join and leave,
// signs the host list and the hosts' certificates, and moves and replaces the CA.
//
// Words:
//
//   - List: the signed host list (identity.List). Of two lists, the one with the higher number counts.
//   - Invitation: a code that the owner carries to one new host. It is valid for 15 minutes.
//   - Join: a new host shows its code to the CA. It gets the list, which now has it, and its certificate.
//   - Asking: a new host without a code shows its key, and waits until the owner admits it.
//   - Root key: a second key of each host, which only root can read there.
//   - Copy: the CA's secrets, encrypted to the root key of one host, its holder. The list carries the
//     copies.
//   - Takeover: a holder opens its copy and runs the CA. The successor is the holder that the CA has named
//     for that.
//   - Register: the key in etcd that has the newest list.
//   - Retiring: a CA that must be replaced, for example because a removed host has one of its certificates.
//   - Revoked: a removed host that members refuse by its serial number, so the CA need not be replaced.
//
// The contract:
//
//   - A host joins only with the owner's consent: a code that the owner handed over, or a fingerprint that
//     the owner confirmed.
//   - A listed address gets a new key only with a confirmed fingerprint, and only for a K3s server that votes there.
//   - The new host checks the CA's key before it sends the code.
//   - A stranger without a code learns the fleet's fingerprint, and nothing else. The number, duration and
//     size of its connections and requests are limited.
//   - The secrets of codes are stored only as hashes.
//   - While another host could take the CA over, a list counts only after a compare-and-swap in the
//     Register. So two hosts never sign competing lists.
//
// Code and Store are pure: time is an argument, and they read no file.
package admission
