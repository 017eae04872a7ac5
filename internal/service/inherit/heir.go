package inherit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/lists"
	"suffrage/internal/base/poll"
	"suffrage/internal/datastore/bundle"
	"suffrage/internal/host/secret"
	"suffrage/snapshots"
)

const (
	// lookEvery is short, because the outgoing voter of a swap may be the only one with a key.
	lookEvery = 2 * time.Second
	// callTime bounds one question to etcd or to an agent, on a new connection over a slow link.
	callTime = 20 * time.Second
	// giveUpAfter is how long a new voter asks a host that does not answer.
	giveUpAfter = time.Hour
)

// Heir is one host's part. It gives values to other voters, and inherits theirs.
type Heir struct {
	Files
	Host string
	// Snapshots returns that section of the host's present settings.
	Snapshots func() snapshots.Config
	// Fenced reports whether this host's etcd must not start, as on every standby.
	Fenced func() bool
	// Voters names the hosts that have a vote, as a quorum of etcd knows them.
	Voters func(context.Context) ([]string, error)
	// Ask calls Give on another host.
	Ask func(ctx context.Context, host string) (Values, error)
	Log *slog.Logger

	vote vote
}

// vote is how far the host has got with its current vote. After a restart of the agent it begins again.
type vote struct {
	since time.Time       // zero until etcd lists this host as a voter
	asked map[string]bool // the hosts seen as voters; true once they have answered
	got   Values
}

// Give returns this host's values for another host, if that one is a voter.
func (h *Heir) Give(ctx context.Context, to string) (v Values, err error) {
	switch voters, err := h.voters(ctx); {
	case err != nil:
		return v, fmt.Errorf("%s cannot tell whether %s is a voter: %w", h.Host, to, err)
	case !slices.Contains(voters, to):
		return v, fmt.Errorf("%s is no voter", to)
	}
	keys, keysErr := bundle.LoadRecipients(h.Recipients())
	urls, err := h.URLs()
	heartbeat, heartbeatErr := h.HeartbeatURL()
	if err := cmp.Or(keysErr, err, heartbeatErr); err != nil {
		return v, err
	}
	v.Recipients, v.Heartbeat = keys, heartbeat.Reveal()
	for _, u := range urls {
		v.URLs = append(v.URLs, u.Reveal())
	}
	if v.Bucket, err = h.bucketToGive(); err != nil { // the other values are still of use
		h.Log.Warn("a new voter does not get all settings for S3; set them there", "subject", to, "err", err)
	}
	return v, nil
}

func (h *Heir) voters(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	return h.Voters(ctx)
}

// Run inherits each time the host gets a vote, until the context ends.
func (h *Heir) Run(ctx context.Context) {
	for failed := ""; ; {
		if err := h.step(ctx); err != nil && ctx.Err() == nil && err.Error() != failed {
			failed = err.Error()
			h.Log.Warn("backup keys, bucket and notification URLs not inherited yet; trying again", "err", err)
		}
		if !poll.Sleep(ctx, lookEvery) {
			return
		}
	}
}

func (h *Heir) step(ctx context.Context) error {
	marker := filepath.Join(h.Kept, dueFile)
	_, err := os.Lstat(marker)
	switch due := err == nil; {
	case h.Fenced():
		h.vote = vote{}
		if due {
			return nil
		}
		return errors.Join(durable.MkdirPublic(h.Kept), durable.WriteFile(marker, nil, 0o644))
	case !due || !h.hasVote(ctx):
		return nil
	}
	var errs []error
	for _, host := range slices.Sorted(maps.Keys(h.vote.asked)) {
		if !h.vote.asked[host] {
			errs = append(errs, h.inheritFrom(ctx, host))
		}
	}
	if err := errors.Join(errs...); err != nil {
		if time.Since(h.vote.since) < giveUpAfter {
			return err
		}
		h.Log.Warn("some voters gave no backup keys, bucket and notification URLs; if this host lacks them, set them here", "err", err)
	}
	return durable.Remove(marker)
}

// hasVote also notes the voters that it sees while this host joins. One of them may be removed soon after.
func (h *Heir) hasVote(ctx context.Context) bool {
	if !h.vote.since.IsZero() {
		return true
	}
	voters, err := h.voters(ctx)
	if err != nil {
		return false // a joining K3s server has no certificate for etcd at first
	}
	if h.vote.asked == nil {
		h.vote.asked = map[string]bool{}
	}
	for _, host := range voters {
		if host == h.Host {
			h.vote.since = time.Now()
		} else {
			h.vote.asked[host] = false
		}
	}
	return !h.vote.since.IsZero()
}

func (h *Heir) inheritFrom(ctx context.Context, host string) error {
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	v, err := h.Ask(ctx, host)
	if err == nil {
		err = errors.Join(h.addRecipients(host, v.Recipients), h.addURLs(host, v.URLs), h.saveHeartbeatURL(host, v.Heartbeat), h.saveBucket(host, v.Bucket))
	}
	if err != nil {
		return fmt.Errorf("from %s: %w", host, err)
	}
	h.vote.asked[host] = true
	return nil
}

// addRecipients saves the keys of all voters that have answered. Those of an earlier vote go.
func (h *Heir) addRecipients(from string, keys []string) error {
	all := lists.Union(h.vote.got.Recipients, keys)
	if _, err := os.Lstat(h.OwnRecipients()); err == nil || len(all) == len(h.vote.got.Recipients) {
		return nil
	}
	if err := bundle.Recipients(all).Save(filepath.Join(h.Kept, recipientsFile)); err != nil { // it refuses keys that cannot be used
		return err
	}
	h.vote.got.Recipients = all
	h.Log.Info("inherited public backup keys", "from", from, "keys", strings.Join(keys, " "))
	return nil
}

// addURLs is addRecipients for URLs. Its errors quote none.
func (h *Heir) addURLs(from string, urls []string) error {
	own, err := secret.Load(h.Dir)
	all := lists.Union(h.vote.got.URLs, urls)
	all = all[:min(len(all), secret.MaxURLs)]
	if err != nil || len(own.Notify) > 0 || len(all) == len(h.vote.got.URLs) {
		return err
	}
	if err := h.writeURLs(urlsFile, all...); err != nil {
		return err
	}
	h.vote.got.URLs = all
	h.Log.Info("inherited URLs for notifications", "from", from, "count", len(urls))
	return nil
}

// saveHeartbeatURL saves that of the first voter that has one. That of an earlier vote goes.
func (h *Heir) saveHeartbeatURL(from, url string) error {
	own, err := secret.Load(h.Dir)
	if err != nil || own.HeartbeatURL.IsSet() || url == "" || h.vote.got.Heartbeat != "" {
		return err
	}
	if err := h.writeURLs(heartbeatFile, url); err != nil {
		return err
	}
	h.vote.got.Heartbeat = url
	h.Log.Info("inherited the URL for the heartbeat", "from", from)
	return nil
}

func (h *Heir) writeURLs(file string, urls ...string) error {
	text := strings.Join(urls, "\n") + "\n"
	if len(text) > secret.MaxSize || !slices.Equal(strings.Fields(text), urls) {
		return errors.New("its URLs are too long, or have white space in them")
	}
	return durable.WriteFile(filepath.Join(h.Kept, file), []byte(text), 0o600)
}
