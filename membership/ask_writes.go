package membership

import (
	"fmt"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/lists"
)

// Two limits of etcd. It adds writeOverhead bytes to each write when it checks the quota
// (server/storage/quota.go). A member refuses writes while it has more than maxUnapplied committed
// entries to apply (exceedsRequestLimit in server/etcdserver).
const (
	writeOverhead = 256
	maxUnapplied  = 5000
)

// WriteFailure says why etcd refuses writes even with a quorum, and what to do. Both are empty
// if the members report no such cause. Reads still work, so they prove nothing.
func (v View) WriteFailure() (why, next string) {
	why, step := v.ExplainWriteFailure()
	return why, step.Plain()
}

// ExplainWriteFailure is WriteFailure with the next step as a value.
func (v View) ExplainWriteFailure() (why string, next advice.Text) {
	if a := lists.Find(v.Alarms, func(a Alarm) bool { return a.Kind != "NOSPACE" }); a != nil {
		return "etcd raised the alarm " + a.Kind, compareHashes
	}
	if len(v.Alarms) > 0 {
		return "the database reached its quota (alarm NOSPACE)", repairAdvice
	}
	// One full member is enough: the next write raises the alarm for all.
	if m := lists.Find(v.Members, func(m Member) bool { return m.Responding && m.Quota > 0 && m.DBSize >= m.Quota-writeOverhead }); m != nil {
		return "the database of " + m.Label() + " reached its quota", repairAdvice
	}
	overloaded := func(m Member) bool { return m.AppliedIndex > 0 && m.RaftIndex > m.AppliedIndex+maxUnapplied }
	if voters := respondingVoters(v); len(voters) > 0 && count(voters, overloaded) == len(voters) {
		return fmt.Sprintf("every voter has over %d entries left to apply", maxUnapplied),
			advice.From("reduce the load on etcd, and check the voters' disks")
	}
	return "", nil
}
