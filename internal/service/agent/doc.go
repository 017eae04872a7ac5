// Package agent is the daemon on each host. It runs the probes of package probes on one
// schedule and keeps the newest samples of every signal. It reports them to everybody whose key
// is in the roster.
//
// These are its rules:
//
//   - It measures and reports, and judges nothing. Without an order it changes only its own
//     files. In Config.Dir these are two probe files, the boot ID and the record, below
//     3 MiB. It also keeps the signed list of hosts, and renews its certificates.
//   - If it controls this host's etcd server, it takes orders: a closed list of verbs, each
//     under a Term (package membership/host). An order has no path and no command in it.
//     The agent carries out one order at a time. It finishes an order even if the sender
//     has gone away.
//   - Every period gives every signal a sample, or the reason why there is none. A lost
//     ping is a sample. A probe that failed gives a sample without a number. It shows as
//     broken in the report's probes, in the error of its series, and in the metric
//     suffrage_agent_probe_success.
//   - A disk run gives one sample when it ends, however long it took. If it takes longer
//     than two periods (at least half a second), each further tick gives a sample with the
//     time so far. So a disk that hangs is seen as slow at once, and not as silent.
//   - Each sample tells how late the agent itself was: at the tick that began it, or at its
//     end if that was later.
//   - Times are by a clock that starts at the wall clock's time and then follows the
//     kernel's boot time. It never jumps, and it goes on while a laptop sleeps. It stands
//     still while a virtual machine is paused, so the record moves back by that time.
//   - One port serves the API over HTTP/2 ("h2") and the ping frames (probes.PingProtocol).
//     ALPN tells them apart. TLS checks the keys, so every host in the roster may read.
//     Metrics are plain HTTP on a second port.
//   - Everything from outside is limited: connections, headers, times, sizes.
//
// Client is the other side. It gets reports, and has package reportcheck check each one.
//
//	Round   one period's probes, spread over four slots so that they do not
//	        disturb each other
//	Late    how long after its time a tick came
//	Ring    the newest samples of one signal, and their window
//	Record  two days of summaries and absences, which outlast a restart
package agent
