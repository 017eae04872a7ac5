package host

import (
	"context"
	"fmt"
	"time"
)

// Removed retires this host without an order, when its member has learnt that the cluster removed it. It fences
// the host, moves the datastore aside, and records the role standby. That is safe, because etcd never accepts
// that ID again. Otherwise a host that was away during its removal would restart the member for ever. The member
// calls it after it has closed its etcd.
//
// The fence stays unproven until an order proves it.
func Removed(ctx context.Context, data, datastore, member string) error {
	s := &Server{options: Options{Data: data, Datastore: datastore}, files: fileStore{path: data}}
	return s.retireRemovedMember(ctx, member)
}

// retireRemovedMember fences the host, moves the removed member's datastore aside, and records the role standby.
// It refuses if the role file names another member.
func (s *Server) retireRemovedMember(ctx context.Context, member string) error {
	// Check the member first, because a fence would keep another one from starting.
	r, err := s.readRole()
	if err != nil {
		return err
	}
	if r.Member != "" && r.Member != member {
		return fmt.Errorf("host: member %s was removed, and %s says member %s: the datastore is left where it is", member, s.files.pathOf(roleFile), r.Member)
	}
	if Fenced(s.options.Data) == nil { // keep an order's fence, which names its operation
		if _, err := s.writeFence(ctx, Order{Member: member}); err != nil {
			return err
		}
	}
	if err := s.moveRemovedDatastore(member); err != nil {
		return err
	}
	if err := s.files.removeFile(joinFile); err != nil {
		return err
	}
	return s.files.writeJSON(roleFile, roleRecord{Role: Standby, At: time.Now().UTC()})
}
