// Package catalog has every cause of trouble in one table: the errors that name it, its words and its remedy. Package cause takes them
// for trouble that lasts, and package incident for trouble that has ended. It does no I/O.
package catalog

import (
	"slices"
	"strings"

	"suffrage/internal/base/advice"
)

// Row is one cause.
type Row struct {
	// Name appears in JSON, and never changes.
	Name string
	// Rank orders the findings. A lower one comes first.
	Rank int
	// Summary is one sentence. The format gets the host.
	Summary string

	// Errors are parts of an error that names the cause. They count in an error that ends or blocks K3s, and in any error of etcd.
	Errors []string
	// DatastoreErrors count in any error of K3s too, because no pod and no other disk can cause them.
	DatastoreErrors []string
	// Because ends the sentence "K3s exited, because". A row with errors needs it.
	Because string

	// Remedy says what to do. Afterwards replaces it once the trouble has ended, and may be nil. Neither may lose data or a host.
	Remedy, Afterwards func(host string) advice.Text
	// Repairs are the steps that may. Only AdviseWithRepairs gives them.
	Repairs []Repair
}

// Find returns the zero value for a name that has no row.
func Find(name string) Row {
	for i := range Table {
		if Table[i].Name == name {
			return Table[i]
		}
	}
	return Row{}
}

// MatchError returns the name of the cause that an error shows, or "".
func MatchError(message string) string {
	// The limit of inotify gives "no space left on device" too.
	if message == "" || strings.Contains(message, "inotify") {
		return ""
	}
	return match(func(r *Row) bool { return containsAny(message, r.Errors) || containsAny(message, r.DatastoreErrors) })
}

// MatchDatastoreError is MatchError for an error that may concern anything.
func MatchDatastoreError(message string) string {
	return match(func(r *Row) bool { return containsAny(message, r.DatastoreErrors) })
}

func match(matches func(*Row) bool) string {
	for i := range Table {
		if matches(&Table[i]) {
			return Table[i].Name
		}
	}
	return ""
}

func containsAny(message string, parts []string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(message, part) })
}

// HasErrors reports whether an error in a log can name the cause.
func (r Row) HasErrors() bool { return len(r.Errors)+len(r.DatastoreErrors) > 0 }

// Advise returns the gentle steps for trouble that lasts. It returns nil for a row without a remedy.
func (r Row) Advise(host string) advice.Text {
	if r.Remedy == nil {
		return nil
	}
	return r.Remedy(host)
}

// AdviseAfterwards says what to do once the trouble has ended.
func (r Row) AdviseAfterwards(host string) advice.Text {
	if r.Afterwards != nil {
		r.Remedy = r.Afterwards
	}
	return r.Advise(host)
}
