package action

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func TestWaitBlamesNoOlderControllerWithoutASign(t *testing.T) {
	s := settings.Default()
	s.Host, s.Etcd.Endpoints = "h1", membertest.New(t, membertest.Options{Size: 1}).Endpoints()
	said := ""
	f, err := fleet.New(s, nil, nil, func(line string) { said += line })
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	w := follower{f: f, request: membership.Request{Permitted: true, At: time.Now().Add(-2 * quietWait)}}
	done := errors.New("done")
	err = etcd.Lead(t.Context(), f.KV, etcd.Candidate{Host: "h1", Instance: "a"}, time.Minute, func(ctx context.Context, _ etcd.Leadership) error {
		w.reportStartDelay(ctx)
		return done
	})
	if !errors.Is(err, done) || !strings.Contains(said, "waiting for the Lease") || strings.Contains(said, "older controller") {
		t.Errorf("%v: %s", err, said)
	}
}
