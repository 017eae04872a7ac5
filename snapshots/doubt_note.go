package snapshots

import (
	"regexp"
	"strings"
)

// Only the owner can decrypt a bundle. So the copy of a suspect one has a note beside it. The name of that note shows
// the doubt in a listing: 20260806T120000Z_h3_48213.age.data-differ.txt.

const noteSuffix = ".txt"

var doubtPattern = regexp.MustCompile(`^[a-z][a-z0-9-]{0,39}$`)

// NoteName returns the name of the note for a suspect bundle.
func (p Parcel) NoteName() string { return p.Name + "." + string(p.Doubt) + noteSuffix }

// NoteText returns the content of that note.
func (p Parcel) NoteText() string {
	return "The backup " + p.Name + " is not proven, because " + p.Doubt.Reason() + ".\n"
}

// IsValid reports whether a doubt from another host is fit to be stored and shown.
func (d Doubt) IsValid() bool { return d == "" || doubtPattern.MatchString(string(d)) }

// DoubtNotes has the doubts of the bundles in one place, by their names.
type DoubtNotes map[string]Doubt

// Add takes in the name of a file, and reports whether that is a note.
func (n DoubtNotes) Add(name string) bool {
	rest, isText := strings.CutSuffix(name, noteSuffix)
	dot := strings.LastIndexByte(rest, '.')
	if !isText || dot < 0 {
		return false
	}
	bundle, doubt := rest[:dot], rest[dot+1:]
	if _, err := ParseBundleName(bundle); err != nil || !doubtPattern.MatchString(doubt) {
		return false
	}
	n[bundle] = Doubt(doubt)
	return true
}

// Mark sets the doubt of each file that has a note.
func (n DoubtNotes) Mark(files []File) {
	for i, f := range files {
		if doubt, has := n[f.Name()]; has {
			files[i].Doubt = doubt
		}
	}
}
