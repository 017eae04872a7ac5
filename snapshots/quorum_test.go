package snapshots

import (
	"errors"
	"strings"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/rules/retention"
)

func TestSaveMarksAVoterWithoutQuorum(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	c := membertest.New(t, membertest.Options{Size: 1})
	m, dir := c.Members[0], t.TempDir()
	cl, src := client(t, c, m), source(t, c, m)
	if saved, err := Save(t.Context(), src, dir, nil); err != nil || saved.NoQuorum || saved.Doubt != "" {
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
		if err == nil && (saved.Doubt != NoQuorum || DoubtOf(saved.Path) != NoQuorum) {
			t.Errorf("its doubt is %q, and %q in its record", saved.Doubt, DoubtOf(saved.Path))
		}
		return err
	})
}

func TestLatestWithoutQuorum(t *testing.T) {
	dir := t.TempDir()
	saveFake(t, dir, noon, 5, saveRecord{Kind: retention.Scheduled})
	last := saveFake(t, dir, noon.Add(2*time.Hour), 7, saveRecord{Kind: retention.Scheduled, NoQuorum: true})
	if f, err := Latest(dir); err != nil || f.Path != last || f.Doubt != NoQuorum {
		t.Errorf("the survivor has the newest data, and the latest is %+v, %v", f, err)
	}
	ahead := saveFake(t, dir, noon.Add(time.Hour), 9, saveRecord{Kind: retention.Owner})
	if f, err := Latest(dir); err == nil || !strings.Contains(err.Error(), "The newest good one is "+ahead) {
		t.Errorf("the other voters went on, and the latest is %+v, %v", f, err)
	}
}
