package daemon

import (
	"syscall"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet/settings"
)

// An agent reads the journal with a new client. On slow links that takes longer than etcd.timeout.
func TestOpenOperationOutlastsOneRequest(t *testing.T) {
	c := membertest.New(t, membertest.Options{Size: 1})
	s := settings.Default()
	s.Etcd.Endpoints, s.Etcd.Timeout = c.Endpoints(), fitness.Duration(100*time.Millisecond)
	s.Member.ElectionTimeout = fitness.Duration(30 * time.Second) // for a busy machine
	c.Members[0].Signal(syscall.SIGSTOP)
	resume := time.AfterFunc(5*s.Etcd.Timeout.Std(), func() { c.Members[0].Signal(syscall.SIGCONT) })
	defer func() {
		if resume.Stop() { // etcd answered before the signal stopped it
			c.Members[0].Signal(syscall.SIGCONT)
		}
	}()
	if open, _, err := openOperationAndMark(t.Context(), s); err != nil || open != nil {
		t.Errorf("%v, %v", open, err)
	}
}
