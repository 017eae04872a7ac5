package host

import "fmt"

const termFile = "term.json"

// term is the highest one seen.
type term struct {
	Term uint64 `json:"term"`
}

// LowerTermError is an order of a holder that has lost the Lease; or of any, where
// the cluster was made anew and its Terms, which follow etcd's revision, began low
// again. The two cannot be told apart here, so the owner has to.
type LowerTermError struct{ Seen, Got uint64 }

func (e *LowerTermError) Error() string {
	return fmt.Sprintf("the order has term %d, but this host has seen term %d, so another controller holds the lease now; if the cluster was created anew, stop the controllers of the old one, then remove term.json under data on this host", e.Got, e.Seen)
}

// accept refuses a lower Term, and has a higher one on the disk before anything
// is done under it. It stores only a Term that the Lease has confirmed.
func (s *Server) accept(got uint64, confirmed bool) error {
	var t term
	if _, err := s.files.read(termFile, &t); err != nil {
		return err
	}
	switch {
	case got < t.Term:
		return &coded{Refused, StaleTerm, &LowerTermError{Seen: t.Term, Got: got}}
	case got == t.Term, !confirmed:
		return nil
	}
	return s.files.write(termFile, term{got})
}
