package host

import "fmt"

const termFile = "term.json"

// termRecord is the content of termFile: the highest term that this host has seen.
type termRecord struct {
	Term uint64 `json:"term"`
}

// LowerTermError refuses an order from a controller that has lost the Lease. It also occurs after the cluster
// was created anew, because terms follow etcd's revision and begin low again. Only the owner can tell the two
// cases apart.
type LowerTermError struct{ Seen, Got uint64 }

func (e *LowerTermError) Error() string {
	return fmt.Sprintf("the order has term %d, but this host has seen term %d, so another controller holds the lease now; if the cluster was created anew, stop the controllers of the old one, then remove term.json under data on this host", e.Got, e.Seen)
}

// acceptTerm refuses a term below the highest one seen. It stores a higher one before the order has any effect,
// but only if the Lease has confirmed it.
func (s *Server) acceptTerm(got uint64, confirmed bool) error {
	var t termRecord
	if _, err := s.files.readJSON(termFile, &t); err != nil {
		return err
	}
	switch {
	case got < t.Term:
		return &codedError{Refused, StaleTerm, &LowerTermError{Seen: t.Term, Got: got}}
	case got == t.Term, !confirmed:
		return nil
	}
	return s.files.writeJSON(termFile, termRecord{got})
}
