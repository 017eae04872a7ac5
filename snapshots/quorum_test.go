package snapshots

import (
	"errors"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/datastore/member/membertest"
)

func TestSaveMarksAVoterWithoutQuorum(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	c := membertest.New(t, membertest.Options{Size: 1})
	m, dir := c.Members[0], t.TempDir()
	cl, src := client(t, c, m), source(t, c, m)
	if saved, err := Save(t.Context(), src, dir, nil); err != nil || saved.NoQuorum {
		t.Fatalf("with a quorum: %+v, %v", saved, err)
	}
	if _, err := cl.MemberAdd(t.Context(), []string{c.Another().Config.AdvertisePeer}); err != nil { // it never starts
		t.Fatal(err)
	}
	polltest.Every(t, 200*time.Millisecond, time.Minute, "a snapshot is marked", func() error {
		saved, err := Save(t.Context(), src, dir, nil)
		if err == nil && !saved.NoQuorum {
			return errors.New("it has no mark")
		}
		return err
	})
}
