package etcd

import (
	"context"
	"strconv"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"suffrage/membership"
)

// Remove removes a member for good: its ID cannot come back. A voter must not lead, at least three voters
// must stay, and all of those must answer. A learner is exempt, because it is in no quorum.
//
// Exception: removing the newcomer of the open operation undoes that operation. So it may leave as few
// voters as there were before.
func (c *Changer) Remove(ctx context.Context, id string) error {
	minLeft := minVoters
	if c.Open != nil {
		op, err := c.Open()
		if err != nil {
			return err
		}
		if op != nil && op.InMember == id {
			minLeft = min(minLeft, len(op.MembersBefore))
		}
	}
	return c.removeChecked(ctx, id, func(s pendingChange, m membership.Member) error { return s.checkRemoval(m, minLeft) }, nil)
}

// removalCheck returns a RejectedError if removing the member is not safe.
type removalCheck func(pendingChange, membership.Member) error

// removeChecked removes a member if check allows it. It calls beforeSend, which may be nil, right before it
// sends the removal. A member that is already gone is no error.
func (c *Changer) removeChecked(ctx context.Context, id string, check removalCheck, beforeSend func(context.Context) error) error {
	s, err := c.prepareChange(ctx, "remove", id)
	if err != nil {
		return err
	}
	number, parseErr := strconv.ParseUint(id, 16, 64)
	if parseErr != nil || number == 0 || ID(number) != id {
		return s.reject(rpctypes.ErrMemberNotFound, "that is no member ID", false)
	}
	m, listed := findMember(s.Members, id)
	if !listed {
		return nil
	}
	if err := check(s, m); err != nil {
		return err
	}
	if beforeSend != nil {
		if err := beforeSend(ctx); err != nil {
			return err
		}
	}
	err = c.sendToLeader(ctx, s, func(ctx context.Context, conn *Conn) error {
		_, err := conn.cluster().MemberRemove(ctx, &pb.MemberRemoveRequest{ID: number})
		return err
	})
	if rejectionReason(err) == rpctypes.ErrMemberNotFound {
		return c.ignoreIfApplied(ctx, err, func(members []membership.Member) bool {
			_, listed := findMember(members, id)
			return !listed
		})
	}
	return err
}

// checkRemoval rejects the removal of a voter if it leads, if fewer than minLeft voters would stay, or if
// one of those does not answer. It allows the removal of any learner.
func (s pendingChange) checkRemoval(m membership.Member, minLeft int) error {
	rest, _ := s.votersExcept(m.ID)
	switch {
	case m.Learner:
		return nil
	case len(rest) == 0:
		return s.reject(ErrLastVoter, "", false)
	case m.ID == s.leader.ID:
		return s.reject(ErrLeads, "", false)
	case len(rest) < minLeft:
		return s.reject(ErrTooFew, strings.Join(rest, ", "), false)
	}
	return s.requireVotersAnswer(m.ID)
}

// checkDeadRemoval checks the removal of a voter that the owner has declared dead. That voter must not
// answer. A quorum of the present voters must answer: it commits the removal, and is still a quorum
// afterwards.
func (s pendingChange) checkDeadRemoval(m membership.Member) error {
	rest, silent := s.votersExcept(m.ID)
	switch {
	case m.Learner:
		return s.reject(ErrNoVote, "", false)
	case len(rest) == 0:
		return s.reject(ErrLastVoter, "", false)
	case m.Responding:
		return s.reject(ErrAlive, "", false)
	case len(rest)-len(silent) < membership.Quorum(len(rest)+1):
		return s.reject(ErrSilent, strings.Join(silent, ", "), true)
	}
	return nil
}
