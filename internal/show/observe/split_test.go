package observe_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"suffrage/internal/base/poll/polltest"
	"suffrage/internal/datastore/member/membertest"
	"suffrage/internal/show/observe"
	"suffrage/membership"
	"suffrage/membership/etcd"
)

func retry(t *testing.T, call func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), membertest.Patience)
	defer cancel()
	polltest.NoError(t, membertest.Patience, "etcd accepts the call", func() error { return call(ctx) })
}

// observeUntil repeats the run, because on a busy machine a healthy member may time out.
func observeUntil(t *testing.T, o observe.Options, right func(observe.Report) bool) {
	t.Helper()
	o.For = 100 * time.Millisecond
	for end := time.Now().Add(membertest.Patience); ; {
		r, err := observe.Run(t.Context(), o)
		if err == nil && right(r) {
			return
		}
		if time.Now().After(end) {
			t.Errorf("%v: %+v", err, r)
			return
		}
	}
}

func isSplit(r observe.Report) bool {
	return slices.ContainsFunc(r.Refusals, func(f membership.Refusal) bool { return f.Code == membership.ManyClusters })
}

func hasTrouble(endpoint, what string) func(observe.Report) bool {
	return func(r observe.Report) bool {
		return slices.ContainsFunc(r.Troubles, func(x etcd.Trouble) bool { return x.Subject == endpoint && strings.Contains(x.What, what) })
	}
}

// The founder is removed, and starts on a copy from the time when it was the only member.
func TestRemovedMemberOnOldData(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes long: make slow runs it")
	}
	t.Parallel()
	c := membertest.New(t, membertest.Options{Size: 1})
	o, h1, h2 := options(c), c.Members[0], c.Another()
	h1.Signal(syscall.SIGTERM)
	if log, err := h1.Wait(); err != nil {
		t.Fatalf("%v\n%s", err, log)
	}
	old := filepath.Join(t.TempDir(), "old")
	if err := errors.Join(os.Mkdir(old, 0o700), os.CopyFS(old, os.DirFS(h1.Config.DataDir))); err != nil {
		t.Fatal(err)
	}
	h1.Start(false, false)
	h1.WaitServing()
	added, err := client(t, o).MemberAdd(t.Context(), []string{h2.Config.AdvertisePeer})
	if err != nil {
		t.Fatal(err)
	}
	h2.Start(false, true)
	h2.WaitServing()
	o.Etcd.Endpoints = []string{h2.Config.AdvertiseClient}
	cl := client(t, o)
	retry(t, func(ctx context.Context) error {
		_, err := cl.MemberRemove(ctx, added.Header.MemberId)
		return err
	})
	_, _ = h1.Wait() // a removed member ends with an error

	endpoint := h1.Config.AdvertiseClient
	o.Etcd.Endpoints = append(o.Etcd.Endpoints, endpoint)
	observeUntil(t, o, hasTrouble(endpoint, "nothing listens"))

	h1.Config.DataDir = old
	h1.Start(false, false)
	h1.WaitServing()
	for range 2 {
		observeUntil(t, o, isSplit)
		slices.Reverse(o.Etcd.Endpoints)
	}

	// The second cluster stops answering during the run.
	o.Progress = func(time.Duration, int, int) { h1.Signal(syscall.SIGSTOP) }
	observeUntil(t, o, func(r observe.Report) bool {
		h1.Signal(syscall.SIGCONT)
		return isSplit(r)
	})

	// The second cluster loses its quorum, but still serves its old data.
	o.Progress = nil
	if _, err := client(t, options(c)).MemberAdd(t.Context(), []string{"http://" + h1.Address.String() + ":2390"}); err != nil {
		t.Fatal(err)
	}
	observeUntil(t, o, func(r observe.Report) bool {
		return slices.Equal(r.Strays, []string{endpoint}) && hasTrouble(endpoint, "does not list it")(r)
	})
}
