package snapshots

// Doubt is why an intact backup may not restore the cluster by itself. Such a backup is suspect. It is never proven,
// and never displaces a good one. It is still kept, because it may be all that is left.
//
// The empty Doubt is that of a good backup. Doubts are stored, so an unknown one counts as suspect too.
type Doubt string

// The reasons to doubt a backup.
const (
	// DataDiffer means that the voter's data differed from those of the other voters.
	DataDiffer Doubt = "data-differ"
	// NoQuorum means that the voter was cut off, so it may have missed any number of writes.
	NoQuorum Doubt = "no-quorum"
	// NoToken means that a bundle has K3s's data, but no token that opens them.
	NoToken Doubt = "no-token"
	// unreadableRecord means that nobody can tell whether a snapshot is good.
	unreadableRecord Doubt = "unreadable-record"
)

// Reason continues the sentence "It is not proven, because …".
func (d Doubt) Reason() string {
	switch d {
	case DataDiffer:
		return "its voter's data differed from those of the other voters"
	case NoQuorum:
		return "its voter had no quorum, and may have missed writes"
	case NoToken:
		return "it lacks the K3s token that opens its data"
	case unreadableRecord:
		return "the record beside it cannot be read"
	}
	return "a later version of Suffrage has marked it as suspect"
}

// OrNoQuorum returns the doubt of a backup whose voter may have had no quorum. Stored data may have that only as a flag of its own.
func (d Doubt) OrNoQuorum(noQuorum bool) Doubt {
	if noQuorum && (d == "" || d == NoToken) {
		return NoQuorum
	}
	return d
}
