package admission

import (
	"time"
)

// WriteInvitation stores an invitation in the CA's folder.
func WriteInvitation(dir string, c Code, now time.Time) error {
	s := &Server{dir: dir}
	if _, err := s.book.Invite(c, now); err != nil {
		return err
	}
	return s.keepBook()
}
