package host

import (
	"time"

	"suffrage/internal/base/datafence"
)

const roleFile = "role.json"

// Roles of a host.
const (
	Voter   = "voter"
	Standby = "standby"
)

// roleRecord is the content of roleFile. It is the intended role: a voter may still be a learner, or be down.
type roleRecord struct {
	Role string `json:"role"`
	// Member is the ID with which a voter joined. Operation gave the host its role.
	Member    string    `json:"member,omitempty"`
	Operation string    `json:"operation,omitempty"`
	At        time.Time `json:"at,omitzero"`
}

// readRole reads the role file. Without that file, a host with a datastore is one of the cluster's first voters,
// and any other host is a standby.
func (s *Server) readRole() (roleRecord, error) {
	var r roleRecord
	there, err := s.files.ReadJSON(roleFile, &r)
	if err != nil || there {
		return r, err
	}
	has, err := datafence.HasDatastore(s.options.Datastore)
	r.Role = Standby
	if has {
		r.Role = Voter
	}
	return r, err
}
