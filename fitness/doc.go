// Package fitness says what the numbers mean. It turns the samples of the agents into readings,
// readings into verdicts, and verdicts into blame and rank.
//
// The package is pure: it uses no clock, network, file or logger. The time is always an
// argument. The same inputs give the same verdict, in whatever order they arrive.
// membership/purity_test.go checks the imports.
//
// Words:
//
//	Sample   one measurement of one signal; it may be lost or failed
//	Series   the newest 400 samples of one signal on one host, or of one
//	         pair of hosts, oldest first
//	Window   the newest 100 samples that count
//	Figure   the one number by which a window is judged, such as its p99
//	Band     how a figure compares with the limits: under, between or over
//	Bound    the bucket of etcd's own histogram in which the p99 lies
//	Reading  a series compared with its limits: the figure, its band, and for
//	         how many evaluations in a row it has been in that band. Each
//	         sample causes one evaluation.
//	Whole    a band that held for 200 evaluations in a row. "For a whole
//	         window" means this everywhere in Suffrage. 100 would not do: after
//	         a burst of L bad samples, the p99 stays bad for L+97 evaluations.
//	         With 200, a burst of 1 to 99 bad samples never counts.
//	Summary  what remains of 100 samples: their mean and their figure
//	Record   the summaries of two days, compared with the limit
//	Stall    how long a request waits for K3s or etcd to run. The delays that it
//	         explains do not count against a disk or a link (stall.go).
//	Absence  a time in which a host slept, hung or restarted
//	Verdict  Fit, Marginal, Unfit or Unknown, with reasons. The zero value is
//	         Unknown, and Unknown is never fit.
//	Blame    which voter causes a slow pair
//
// Durations are in seconds and memory is in bytes. All are float64, so that one kind of window
// serves every signal.
package fitness
