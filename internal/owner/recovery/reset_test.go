package recovery

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"suffrage/internal/base/procedure"
	"suffrage/internal/base/procedure/proceduretest"
	"suffrage/internal/datastore/founding"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/unfinished"
	"suffrage/membership/host"
	"suffrage/snapshots"
)

func TestResetByHandContinuesAfterEveryKill(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	lost := newLostFleet(t, "etcd")
	newHost := func() (settings.Settings, func(context.Context) error) {
		s := lost.restorer(lost.newSurvivor(), "").s
		putKey(t, s.Member.DataDir, "owner's", "data")
		f := founding.Founder{Host: "h1", Data: s.Data, Datastore: s.Member.DataDir, Snapshots: s.Snapshots.Dir}
		f.Look = founding.Look{Self: lost.members["h1"], Etcd: s.Etcd}
		return s, func(ctx context.Context) error {
			reset := func(from string) error {
				_, commit, err := (&ResetByHand{Founder: f, Options: founding.ResetOptions{From: from}}).Prepare(ctx, nil, nil)
				if err == nil {
					_, err = commit()
				}
				return err
			}
			err := reset(founding.Own)
			if errors.Is(err, founding.ErrNoSource) && strings.Contains(err.Error(), "--from latest") {
				err = reset(founding.Latest)
			}
			return err
		}
	}
	var points []string
	_, run := newHost()
	must(t, run(procedure.WithCrashPoints(t.Context(), func(point string) { points = append(points, point) })))
	for _, point := range points {
		s, run := newHost()
		proceduretest.KillAt(t, point, run)
		open := slices.Contains([]string{"after aside", "before make", "within make"}, point)
		if status := unfinished.DescribeInterrupted(s.Path); (len(status) == 1) != open {
			t.Errorf("killed %s, status says %v", point, status)
		}
		if record, _ := host.ClusterRecord(s.Data); record == nil || !record.Made {
			must(t, run(t.Context()))
		}
		here, err1 := s.Standing()
		facts, err2 := snapshots.Verify(t.Context(), s.Member.DataDir)
		must(t, err1, err2)
		if !here.Record.Made || here.Cluster != here.Record.ID || len(here.Aside) == 0 || facts.Keys != 1 {
			t.Errorf("killed %s: %+v with %d keys", point, here, facts.Keys)
		}
		must(t, os.Rename(s.Member.DataDir, s.Member.DataDir+".before-reset"))
		if status := unfinished.DescribeInterrupted(s.Path); len(status) > 0 {
			t.Errorf("after a later reset on another host, status says %v", status)
		}
	}
}
