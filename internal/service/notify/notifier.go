// Package notify tells the owner about problems and events, through the URLs in a host's secrets.
//
// It needs neither etcd nor a controller, because it has to report their failure. The hosts that have the same URL
// choose one sender among themselves. The sender reads the fleet as `suffrage status` does, and notes each message in a
// Ledger. The others copy that ledger. So the next sender repeats nothing, retries what is undelivered, and reports
// when a problem is over.
//
// Weaknesses: a message can arrive twice if its sender dies right after it, if the service answers too late, or if
// hosts cannot reach each other. And any host of the fleet can claim to be the sender, or put text into a ledger.
package notify

import (
	"bytes"
	"context"
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/poll"
	"suffrage/internal/base/reuse"
	"suffrage/internal/host/secret"
	"suffrage/internal/rules/event"
	"suffrage/internal/service/inherit"
)

// Fleet is what a Notifier sees of the other hosts.
type Fleet interface {
	// Peers returns the Status of each other host that answers. alone means that there are others, and none answers
	// or refuses the connection.
	Peers(context.Context) (answers map[string]Status, alone bool)
	// Look reads the fleet. It ends within a timeout.
	Look(context.Context) event.Findings
	// Rest frees what Look needs.
	Rest()
}

// Status is a host's Share for each of its URLs, by Fingerprint.
type Status map[string]Share

// Share is what a host knows and does for one URL.
type Share struct {
	// Sends: it is the sender.
	Sends bool `json:"sends,omitempty"`
	// Delivers: it is delivering right now, or about to.
	Delivers bool `json:"delivers,omitempty"`
	// Yields: it cannot deliver, or cannot see etcd. Another host should try.
	Yields bool   `json:"yields,omitempty"`
	Ledger Ledger `json:"ledger,omitempty"`
}

// Fingerprint lets hosts find out whether they have the same URL. The hash is slow, because a URL may contain a weak password.
func Fingerprint(u secret.Value) string {
	key, _ := pbkdf2.Key(sha256.New, u.Reveal(), []byte("suffrage notify 1"), 100_000, 16) // the parameters are valid
	return hex.EncodeToString(key)
}

const (
	// roundsPerStep gives a round every 15 s.
	roundsPerStep = 4
	// maxMissed is the number of rounds after which a silent host is not waited for.
	maxMissed = 4
	// stuckAfter is longer than the longest round. A host whose disk hangs yields then.
	stuckAfter = 5 * time.Minute
)

// Options are what a Notifier needs.
type Options struct {
	Host string
	// Dir has the host's secrets. File keeps the ledgers across restarts.
	Dir, File string
	// Kept has the URLs that the host has inherited with its vote. It may be empty.
	Kept  string
	Step  Step
	Fleet Fleet
	Log   *slog.Logger
}

// Notifier is one host's part. It does nothing while the host has no URL.
type Notifier struct {
	Options
	connect   func(secret.Value) sender
	published atomic.Pointer[published]

	channels []*channel
	peers    map[string]*peer
	stored   Status // what the file had at the start
	saved    []byte
	warned   map[string]bool
}

type published struct {
	status Status
	at     time.Time
}

// peer is the newest answer of another host.
type peer struct {
	status   Status
	answered bool // the newest request
	missed   int  // rounds since its answer
}

// New reads the ledgers that this host has stored.
func New(o Options) *Notifier {
	n := &Notifier{Options: o, connect: func(u secret.Value) sender { return NewService(u) }, peers: map[string]*peer{}, warned: map[string]bool{}}
	data, err := os.ReadFile(o.File)
	if err == nil {
		n.saved, err = data, json.Unmarshal(data, &n.stored)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		n.warn("the record of notifications is unreadable, so some may be repeated", err)
	}
	n.published.Store(&published{n.stored, time.Now()})
	return n
}

// Status is for the other hosts. It never waits, and nobody may change the result.
func (n *Notifier) Status() Status {
	p := n.published.Load()
	if time.Since(p.at) < stuckAfter {
		return p.status
	}
	stuck := Status{}
	for id, share := range p.status {
		stuck[id] = Share{Yields: true, Ledger: share.Ledger}
	}
	return stuck
}

// Run works until the context ends.
func (n *Notifier) Run(ctx context.Context) error {
	defer n.Fleet.Rest()
	ctx, closeKept := reuse.Allow(ctx) // a notifier changes nothing
	defer closeKept()
	period := n.Step.Round()
	for {
		began := time.Now()
		n.round(ctx)
		// Without a quorum a round waits for timeouts. That must not delay the next one too.
		if !poll.Sleep(ctx, max(period-time.Since(began), period/3)) {
			return nil
		}
	}
}

func (n *Notifier) round(ctx context.Context) {
	if !n.loadURLs() {
		return
	}
	defer n.store()
	maps.DeleteFunc(n.peers, func(_ string, p *peer) bool { // a short silence does not change the sender
		p.missed++
		return p.missed >= maxMissed
	})
	own := n.elect(ctx, n.channels)
	// The sender may have died with the quorum. Its successor already counts how long that has lasted.
	watching := slices.DeleteFunc(slices.Clone(n.channels), func(c *channel) bool { return c.sends || !c.succeeds })
	if len(own)+len(watching) == 0 {
		n.Fleet.Rest()
		reuse.Release(ctx)
		return
	}
	findings := n.Fleet.Look(ctx)
	if ctx.Err() != nil {
		return
	}
	for _, c := range watching {
		c.tracker.watch(findings.Problems, time.Now())
	}
	for _, c := range own {
		c.take(findings)
		c.delivers = c.isDue()
	}
	n.deliver(ctx, slices.DeleteFunc(own, func(c *channel) bool { return !c.delivers }))
}

// elect asks the other hosts, and returns the channels for which this host is the sender.
func (n *Notifier) elect(ctx context.Context, channels []*channel) (own []*channel) {
	defer n.publish()
	if len(channels) == 0 {
		return nil
	}
	answers, alone := n.Fleet.Peers(ctx)
	for _, p := range n.peers {
		p.answered = false
	}
	for name, status := range answers {
		n.peers[name] = &peer{status: status, answered: true}
	}
	for _, c := range channels {
		if c.elect(n.Host, n.peers, alone) {
			own = append(own, c)
		}
	}
	return own
}

// deliver first shows that this host is about to deliver, and then asks the others again. Of two hosts that do so at
// once, at least one sees the other, and waits for the next round.
func (n *Notifier) deliver(ctx context.Context, due []*channel) {
	n.publish()
	var all sync.WaitGroup
	for _, c := range n.elect(ctx, due) {
		if !c.hasRival(n.peers) {
			all.Go(func() { c.deliver(ctx, n.Host) })
		}
	}
	all.Wait()
	for _, c := range due {
		c.delivers = false
	}
	n.publish()
}

// loadURLs follows the secrets. If they are unreadable, the known URLs stay. It reports false if it knows none then.
func (n *Notifier) loadURLs() bool {
	urls, err := inherit.Files{Dir: n.Dir, Kept: n.Kept}.URLs()
	if n.warn("the URLs for notifications are unreadable", err); err != nil {
		return len(n.channels) > 0
	}
	old := n.channels
	n.channels = nil
	for i, u := range urls {
		same := func(c *channel) bool { return c.url.Reveal() == u.Reveal() }
		if slices.ContainsFunc(n.channels, same) {
			continue
		}
		var c *channel
		if at := slices.IndexFunc(old, same); at >= 0 {
			c = old[at]
		} else {
			c = &channel{url: u, id: Fingerprint(u), sender: n.connect(u), tracker: Tracker{Step: n.Step}}
			c.ledger = slices.Clone(n.stored[c.id].Ledger)
		}
		c.log = n.Log.With("notify", i+1)
		n.channels = append(n.channels, c)
	}
	n.stored = nil
	return true
}

// publish shows this host's state to the others.
func (n *Notifier) publish() {
	status := Status{}
	for _, c := range n.channels {
		status[c.id] = c.share()
	}
	n.published.Store(&published{status, time.Now()})
}

// store writes the ledgers if they have changed.
func (n *Notifier) store() {
	ledgers := Status{}
	for _, c := range n.channels {
		ledgers[c.id] = Share{Ledger: c.ledger}
	}
	data, err := json.Marshal(ledgers)
	if err == nil && (bytes.Equal(data, n.saved) || len(ledgers) == 0 && n.saved == nil) {
		return
	}
	if err == nil {
		err = errors.Join(os.MkdirAll(filepath.Dir(n.File), 0o750), durable.WriteFile(n.File, data, 0o600))
	}
	if n.warn("the record of notifications is not stored, so a restart may repeat some", err); err == nil {
		n.saved = data
	}
}

// warn logs a failure once. After a nil error it would log it again.
func (n *Notifier) warn(message string, err error) {
	if err != nil && !n.warned[message] {
		n.Log.Warn(message, "err", err)
	}
	n.warned[message] = err != nil
}
