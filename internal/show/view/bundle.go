package view

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/datastore/bundle"
	"suffrage/membership/etcd"
	"suffrage/snapshots"
)

// SavedSnapshot is what `suffrage snapshot save -o json` prints.
type SavedSnapshot struct {
	snapshots.Saved
	// Bundle is the file that --bundle wrote.
	Bundle string `json:"bundle,omitempty"`
}

// BundleKeys is what `suffrage snapshot key -o json` prints.
type BundleKeys struct {
	// Public are the keys for which this host encrypts bundles.
	Public []string `json:"public"`
	// Private is the key that --new made. Nothing else has it.
	Private string `json:"private,omitempty"`
}

// BundleContent describes a decrypted bundle.
type BundleContent struct {
	// Time is when it was saved, and Host where.
	Time time.Time `json:"time"`
	Host string    `json:"host"`
	// Files are those beside the snapshot.
	Files []string `json:"files"`
	// NoQuorum is true if its voter had no quorum. The data may then be much older than the time of the save.
	NoQuorum bool `json:"no_quorum,omitempty"`
}

// NewBundleContent leaves out what the files contain.
func NewBundleContent(c bundle.Content) *BundleContent {
	return &BundleContent{c.Time, c.Host, slices.Sorted(maps.Keys(c.Files)), c.NoQuorum}
}

func (b BundleContent) print(w io.Writer) {
	fmt.Fprintln(w, Wrap(text.Line(fmt.Sprintf("decrypted: saved on %s at %s, with %s", b.Host, Timestamp(b.Time), strings.Join(b.Files, ", "))), ""))
}

// printBackupReminder writes one line until the owner has decrypted a bundle.
func printBackupReminder(w io.Writer, b *etcd.Bundle) {
	switch {
	case b == nil || b.Decrypted:
	case b.At.IsZero():
		fmt.Fprintf(w, "no backup yet: %s\n", advice.Sudo("suffrage snapshot save --bundle FILE"))
	default:
		fmt.Fprintf(w, "no backup was decrypted yet: %s\n", advice.Sudo("suffrage snapshot verify FILE"))
	}
}

// RestoreResult is what `suffrage init --from -o json` prints.
type RestoreResult struct {
	InitResult
	// Gone are the other members of the old cluster. They must stay off.
	Gone []string `json:"gone,omitempty"`
	// NotReady is why K3s did not stay up, or could not read its Secrets. The data are restored, and the exit code is 1.
	NotReady string `json:"not_ready,omitempty"`
}
