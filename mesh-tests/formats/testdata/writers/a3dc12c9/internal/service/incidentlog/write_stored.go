package incidentlog

import "time"

// WriteRecords saves one record after the other.
func WriteRecords(path string, now time.Time, records ...Record) error {
	f := file{path: path}
	for _, r := range records {
		if err := f.save(r, now); err != nil {
			return err
		}
	}
	return nil
}
