package inherit

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"suffrage/internal/datastore/bundle"
	"suffrage/internal/host/secret"
	"suffrage/snapshots"
)

// fleet has the voters l1 to l3, and the standbys w1 to w3.
type fleet struct {
	t           *testing.T
	hosts       map[string]*Heir
	voters      []string
	fenced, off map[string]bool
	snapshots   map[string]snapshots.Config
	log         strings.Builder
}

func newFleet(t *testing.T) *fleet {
	f := &fleet{t: t, hosts: map[string]*Heir{}, voters: []string{"l1", "l2", "l3"}, fenced: map[string]bool{}, off: map[string]bool{}}
	f.snapshots = map[string]snapshots.Config{}
	for _, name := range []string{"l1", "l2", "l3", "w1", "w2", "w3"} {
		f.fenced[name] = name[0] == 'w'
		f.hosts[name] = &Heir{
			Files: Files{Dir: t.TempDir(), Kept: t.TempDir()}, Host: name, Log: slog.New(slog.NewTextHandler(&f.log, nil)),
			Snapshots: func() snapshots.Config { return f.snapshots[name] },
			Fenced:    func() bool { return f.fenced[name] },
			Voters:    func(context.Context) ([]string, error) { return f.voters, nil },
			Ask: func(ctx context.Context, host string) (Values, error) {
				if f.off[host] {
					return Values{}, errors.New("no answer")
				}
				return f.hosts[host].Give(ctx, name)
			},
		}
	}
	f.step()
	return f
}

func (f *fleet) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fleet) step() {
	for _, h := range f.hosts {
		_ = h.step(f.t.Context()) // the tests look at the result
	}
}

// swap lets no agent look while four hosts vote.
func (f *fleet) swap(out, in string) {
	f.fenced[in] = false
	f.step()
	f.voters, f.fenced[out] = append(slices.DeleteFunc(f.voters, func(v string) bool { return v == out }), in), true
	f.step()
}

// set gives a host a new key and a URL, as root does.
func (f *fleet) set(host, url string) (key string) {
	_, key, err := bundle.NewKey()
	f.must(err)
	_, err = secret.Change(f.hosts[host].Dir, map[string]string{secret.KeyNotify: url}, os.Getegid())
	f.must(errors.Join(err, bundle.Recipients{key}.Save(f.hosts[host].OwnRecipients())))
	return key
}

func (f *fleet) want(host string, keys, urls []string) {
	f.t.Helper()
	got, err := f.hosts[host].Give(f.t.Context(), f.voters[0])
	if err != nil || !slices.Equal(got.Recipients, keys) || !slices.Equal(got.URLs, urls) {
		f.t.Errorf("%s has %v, %v; want %v and %v", host, got, err, keys, urls)
	}
}

func TestValuesFollowTheVotes(t *testing.T) {
	f := newFleet(t)
	keys, urls := []string{f.set("l1", "ntfy://host/topic")}, []string{"ntfy://host/topic"}
	f.set("w3", "ntfy://host/standby") // no voter takes these
	f.step()
	f.want("l2", nil, nil)
	f.want("w1", nil, nil)
	f.swap("l1", "w1")
	f.off["l1"] = true
	f.swap("l2", "w2")
	f.want("w1", keys, urls)
	f.want("w2", keys, urls)
	if info, err := os.Stat(filepath.Join(f.hosts["w2"].Kept, urlsFile)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file of the URLs: %v, %v", info, err)
	}
	if strings.Contains(f.log.String(), "topic") {
		t.Errorf("the log has a URL:\n%s", &f.log)
	}

	// What the owner removes stays away.
	_, err := f.hosts["w2"].ForgetURLs()
	f.must(errors.Join(err, bundle.Recipients{}.Save(f.hosts["w2"].OwnRecipients())))
	f.step()
	f.want("w2", nil, nil)
}

func TestHeartbeatURLFollowsTheVotes(t *testing.T) {
	f := newFleet(t)
	const shared, own = "https://monitor.test/token", "https://monitor.test/own"
	for host, url := range map[string]string{"l1": shared, "w3": own} {
		_, err := secret.Change(f.hosts[host].Dir, map[string]string{secret.KeyHeartbeatURL: url}, os.Getegid())
		f.must(err)
	}
	f.swap("l1", "w1")
	f.off["l1"] = true
	f.swap("l2", "w2")
	f.swap("l3", "w3")
	_, err := f.hosts["w1"].ForgetHeartbeatURL()
	f.must(err)
	f.step()
	for host, want := range map[string]string{"l2": "", "w1": "", "w2": shared, "w3": own} {
		if got, err := f.hosts[host].HeartbeatURL(); err != nil || got.Reveal() != want {
			t.Errorf("%s has %q, %v; want %q", host, got.Reveal(), err, want)
		}
	}
	if info, err := os.Stat(filepath.Join(f.hosts["w2"].Kept, heartbeatFile)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file of the URL: %v, %v", info, err)
	}
	if strings.Contains(f.log.String(), "token") {
		t.Errorf("the log has the URL:\n%s", &f.log)
	}
}

func TestOwnValuesWin(t *testing.T) {
	f := newFleet(t)
	f.set("l1", "ntfy://host/old")
	key := f.set("w1", "ntfy://host/own")
	f.swap("l1", "w1")
	f.want("w1", []string{key}, []string{"ntfy://host/own"})
	if left, _ := os.ReadDir(f.hosts["w1"].Kept); len(left) > 0 {
		t.Errorf("it keeps what it does not use: %v", left)
	}
}

func TestOnlyVotersGetValues(t *testing.T) {
	f := newFleet(t)
	f.set("l1", "ntfy://host/topic")
	if got, err := f.hosts["l1"].Give(t.Context(), "w1"); err == nil || got.URLs != nil {
		t.Errorf("a standby gets %v, %v", got, err)
	}
	f.hosts["l1"].Voters = func(context.Context) ([]string, error) { return nil, errors.New("no quorum") }
	if got, err := f.hosts["l1"].Give(t.Context(), "l2"); err == nil || got.URLs != nil {
		t.Errorf("without etcd a host gets %v, %v", got, err)
	}
}

func TestSilentVoterIsAskedForAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFleet(t)
		first, second := f.set("l1", "ntfy://host/1"), f.set("l2", "ntfy://host/2")
		f.set("l3", "ntfy://host/3")
		f.off["l2"], f.off["l3"] = true, true
		f.swap("l3", "w1")
		f.want("w1", []string{first}, []string{"ntfy://host/1"})
		f.off["l2"] = false
		time.Sleep(giveUpAfter)
		f.step()
		f.off["l3"] = false // too late: it has been no voter for an hour
		f.step()
		f.want("w1", []string{first, second}, []string{"ntfy://host/1", "ntfy://host/2"})
	})
}

func TestBadValuesAreNotKept(t *testing.T) {
	f := newFleet(t)
	private, _, err := bundle.NewKey()
	f.must(err)
	f.hosts["w1"].Ask = func(context.Context, string) (Values, error) {
		return Values{Recipients: []string{private}, URLs: []string{"two\nlines"}}, nil
	}
	f.swap("l1", "w1")
	f.want("w1", nil, nil)
}
