package agent

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/httpclient"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/rtt"
)

const (
	replacementPath = "/v1/replacement"
	maxReplacement  = 1 << 10
	etcdStartPath   = "/v1/etcd-start"
	// replacementEvery limits how often an agent asks one host for the proof. A reinstalled host never has one.
	replacementEvery = 5 * time.Second
)

// serveReplacement tells a host of an old fleet that a restore on this host has replaced that fleet. Other
// callers get 404.
func (a *Agent) serveReplacement(w http.ResponseWriter, req *http.Request) {
	if r := a.o.Roster.ReplacementFor(*req.TLS); r != nil {
		a.writeJSON(w, r)
		return
	}
	http.NotFound(w, req)
}

// FetchReplacement asks whether a host has replaced the roster's fleet. It returns nil if the host does not
// say so. The host has a new key then, so any key but the listed one may answer. The result is unconfirmed.
func FetchReplacement(ctx context.Context, key *identity.Key, roster *identity.Roster, h identity.RosterHost) *identity.Replacement {
	isNewKey := func(got identity.Fingerprint) error {
		if got == h.Fingerprint {
			return errors.New("the host is still in this fleet")
		}
		return nil
	}
	dial := func(_ context.Context, _, address string) (net.Conn, error) {
		raw, err := rtt.Dial(ctx, address)
		if err != nil {
			return nil, err
		}
		conn := tls.Client(raw, identity.JoinClientTLS(key, isNewKey))
		if err := conn.HandshakeContext(ctx); err != nil {
			return nil, errors.Join(err, raw.Close())
		}
		return conn, nil
	}
	transport := httpclient.NewTransport(httpclient.Options{DialHTTP2: dial, SingleUse: true, MaxHeader: httpclient.SmallHeader})
	defer transport.CloseIdleConnections()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+h.AddrPort().String()+replacementPath, nil)
	if err != nil {
		return nil
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return nil
	}
	defer resp.Body.Close()
	var r identity.Replacement
	if resp.StatusCode != http.StatusOK || json.NewDecoder(io.LimitReader(resp.Body, maxReplacement)).Decode(&r) != nil {
		return nil
	}
	r = r.FetchedFrom(h)
	if _, ok := r.Restorer(roster); !ok {
		return nil
	}
	return &r
}

// askOnWrongKey wraps the dial of a host's pings, because they are the first to see its new key. A pinger dials
// once at a time.
func (a *Agent) askOnWrongKey(pinging context.Context, h identity.RosterHost, dial func(context.Context) (net.Conn, error)) func(context.Context) (net.Conn, error) {
	var due dueTime
	return func(ctx context.Context) (net.Conn, error) {
		conn, err := dial(ctx)
		if errors.As(err, new(*identity.WrongKeyError)) && due.advanceIfDue(time.Now(), replacementEvery) {
			a.learnReplacement(pinging, h)
		}
		return conn, err
	}
}

// learnReplacement asks a host that answers with a new key whether it has replaced this fleet by a restore.
// It stores the proof, because that host may be off when this one's etcd starts the next time.
func (a *Agent) learnReplacement(ctx context.Context, h identity.RosterHost) {
	roster := a.roster.Load()
	kept := a.o.Roster.KeptReplacement(roster)
	if kept != nil && kept.IsBinding() {
		return
	}

	fetching, cancel := rtt.WithTimeout(ctx, 2*time.Second, rtt.Connect+rtt.Request)
	defer cancel()
	r := FetchReplacement(fetching, a.o.Key, roster, h)
	if r == nil {
		return
	}
	r.Unconfirmed = false
	if _, wouldCount := r.Supersede(kept); !wouldCount { // this spares the questions to etcd
		return
	}
	r.Unconfirmed = a.o.Etcd.ConfirmsReplacement == nil || !a.o.Etcd.ConfirmsReplacement(ctx, roster, *r)

	a.keepingReplacement.Lock()
	defer a.keepingReplacement.Unlock()
	isNew, err := a.o.Roster.LearnReplacement(roster, *r)
	if err != nil {
		a.log.Warn("cannot store that the cluster was replaced", "err", err)
	}
	what := "this fleet's cluster was replaced by a restore"
	if r.Unconfirmed {
		what = "a host says that " + what + ", and no voter confirms that"
	}
	if isNew {
		a.log.Warn(fmt.Sprintf("%s; to see what to do, run: %s", what, advice.Run("suffrage status")), "by", h.Name, "at", r.At)
	}
}

func (a *Agent) serveEtcdStart(w http.ResponseWriter, req *http.Request) {
	if a.o.Etcd.LastStart == nil {
		http.NotFound(w, req)
		return
	}
	a.writeJSON(w, a.o.Etcd.LastStart())
}

// EtcdStart reads how a host's etcd last started.
func (c *Client) EtcdStart(ctx context.Context, name string, start any) error {
	return c.call(ctx, name, request{method: http.MethodGet, path: etcdStartPath}, decodeJSON(start, maxSmallAnswer))
}
