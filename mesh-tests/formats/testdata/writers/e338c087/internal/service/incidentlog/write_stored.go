package incidentlog

import "time"

// WriteRecord saves a record in a new file.
func WriteRecord(path string, now time.Time, r Record) error {
	f := file{path: path}
	return f.save(r, now)
}
