// Package admission lets hosts enter a fleet, and takes them out.
//
// Words:
//
//   - Invitation: a code that the owner carries to one new host. It is good for 15 minutes.
//   - Join: a new host shows its code to the authority. It gets the signed list of hosts, on which it now
//     is, and its certificate.
//   - Asking: a new host without a code shows its key and waits until the owner admits it.
//   - Copy: the CA's secrets, encrypted to the root key of one host, its holder. The signed list carries them.
//   - Revoked: a removed host that members refuse by its serial number, so the CA need not be replaced.
//
// The contract:
//
//   - A host enters only by its owner's word: a code that he handed over, or a fingerprint that he
//     confirmed.
//   - The new host checks the authority's key before it sends the code.
//   - A stranger without a code learns the fleet's fingerprint, and nothing else. Its connections, their
//     time, their size and its tries are bounded.
//   - Secrets of codes are kept as hashes.
//   - While another host could take the CA over, a list counts only after a compare-and-swap in the
//     Register. So two hosts never sign competing lists.
//
// Code and Store are pure: time is an argument, and they read no file.
package admission
