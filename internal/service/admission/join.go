package admission

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/strict"
)

// maxClockOffset is how far a new host's clock may be off.
const maxClockOffset = time.Minute

// hostHandler answers the request of a host that has proven its key.
type hostHandler func(context.Context, Request, identity.RosterHost) (*Answer, error)

// Join answers POST /v1/join. Anybody may call it.
func (s *Server) Join(w http.ResponseWriter, req *http.Request) {
	s.serveHostRequest(w, req, s.handleJoin)
}

// serveHostRequest does what join, renew, move and leave have in common. It limits the rate, reads the
// request, calls do, and writes the Answer or the refusal. An error that is no *Refused goes only to the
// log.
func (s *Server) serveHostRequest(w http.ResponseWriter, req *http.Request, do hostHandler) {
	from, _ := netip.ParseAddrPort(req.RemoteAddr)
	if !s.limiter.allow(from.Addr().Unmap(), time.Now()) {
		busy := newRefused(Busy, "too many tries from this address: wait a minute, then run the same command again")
		writeRefusal(w, http.StatusTooManyRequests, busy)
		return
	}
	var a *Answer
	asked, h, err := readHostRequest(req)
	if err == nil {
		resume := pauseWriteTimeout(w)
		a, err = do(req.Context(), asked, h)
		resume()
	} else {
		err = newRefused(Malformed, "the authority does not understand the request: install the same version of Suffrage on both hosts")
	}
	if err == nil {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(a) // a host that went away runs the command again
		return
	}
	r, ok := errors.AsType[*Refused](err)
	switch {
	case !ok:
		s.log.Error("the request of a host failed", "from", from, "err", err)
		r = newRefused(Failed, "the authority could not do it; its journal has the reason: %s", advice.Run("journalctl -u suffrage-authority").There())
	case r.Reason == Waits:
	default:
		s.log.Warn("the request of a host was refused", "from", from, "reason", r.Reason)
	}
	writeRefusal(w, http.StatusForbidden, r)
}

// writeRefusal sends a refusal as JSON, with an HTTP status.
func writeRefusal(w http.ResponseWriter, status int, r *Refused) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(r)
}

// handleJoin adds a host to the list, and returns the list, its certificate and, with K3s, its kubeconfig.
// The host needs a valid code or the owner's confirmation. Until then it learns only where to ask. It also
// has to pass checkCompatible.
func (s *Server) handleJoin(ctx context.Context, r Request, h identity.RosterHost) (*Answer, error) {
	now := time.Now() // the wait for other hosts must not count against this one's clock or code
	s.mu.Lock()
	err := s.checkMayJoin(r, h, now)
	if err == nil {
		err = s.checkCompatible(r, now)
	}
	s.mu.Unlock()
	if err != nil {
		return nil, err
	}
	kubeconfig, err := s.issueJoinKubeconfig(ctx, r, h) // without the lock, so that hosts join in parallel
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.checkMayJoin(r, h, now); err != nil { // the owner may have cancelled it meanwhile
		return nil, err
	}
	var replaced *identity.RosterHost
	err = s.editAndSign(ctx, func(l *identity.List) (changed bool, err error) {
		replaced, changed, err = s.addOrReplaceHost(ctx, l, h)
		if err != nil {
			return false, newTakenRefusal(l, h, r.proof, err)
		}
		if replaced != nil {
			if err := s.revokeCodes(*replaced); err != nil {
				return false, err
			}
		}
		if _, known := l.Roots[h.Name]; r.root != nil && (!known || r.Secret != "") { // an agent can ask, but has no code
			changed = setRoot(l, h.Name, *r.root) || changed
		}
		return s.addCopies(ctx, l) || changed, nil
	})
	if err != nil {
		return nil, err
	}
	if replaced != nil {
		s.log.Info("a reinstalled server has a new key", "subject", h.Name, "old_key", replaced.Fingerprint)
		s.revokeToken(ctx, *replaced)
	}
	certificate, err := s.authority.Sign([]byte(r.Certificate), s.list.Roster(), s.validity)
	if err != nil {
		return nil, err
	}
	s.log.Info("a host has joined", "subject", h.Name, "address", h.Address, "key", h.Fingerprint)
	return &Answer{List: string(s.list.Text()), Authority: string(s.ca), Certificate: string(certificate), Kubeconfig: kubeconfig}, nil
}

// describeClockOffset returns how far a clock is off, such as "2m0s slow".
func describeClockOffset(off time.Duration) string {
	if off < 0 {
		return fmt.Sprintf("%s slow", -off)
	}
	return fmt.Sprintf("%s fast", off)
}

// readHostRequest decodes a request, and returns the host that its certificate signing request describes.
// It fails unless the connection was made with that host's key.
func readHostRequest(req *http.Request) (r Request, h identity.RosterHost, err error) {
	text, err := durable.ReadAll(req.Body, maxRequest)
	if err != nil {
		return r, h, err
	}
	if err := strict.JSON(text, maxRequest, &r); err != nil {
		return r, h, err
	}
	if h, err = identity.RequestedBy([]byte(r.Certificate)); err != nil {
		return r, h, err
	}
	h.Port = cmp.Or(r.Port, h.Port)
	if req.TLS == nil {
		return r, h, errors.New("without TLS")
	}
	if key, err := identity.PeerKey(*req.TLS); err != nil || key != h.Fingerprint {
		return r, h, errors.New("it shows another key than it asks a certificate for")
	}
	if text := req.Header.Get(rootHeader); text != "" {
		root, err := identity.ParseRoot([]byte(text))
		if err != nil {
			return r, h, err
		}
		r.root = &root
	}
	r.proof, err = base64.StdEncoding.DecodeString(req.Header.Get(proofHeader))
	if err != nil || len(r.proof) > maxProof {
		return r, h, errors.New("its proof is no signature")
	}
	return r, h, nil
}

// checkMayJoin returns nil if the host has a valid code, or the owner has confirmed it. Otherwise it
// returns the refusal. It marks a code as used by this host, and notes a host without a code as asking. A
// reinstalled server needs the confirmation even with a code. The caller holds mu.
func (s *Server) checkMayJoin(r Request, h identity.RosterHost, now time.Time) error {
	if r.Secret == "" {
		admitted, err := s.store.NoteAsking(h, now)
		s.store.noteProof(h, r.proof)
		switch {
		case err != nil:
			return newRefused(Busy, "%v", err)
		case !admitted:
			waits := newRefused(Waits, "the owner has not confirmed this host yet")
			waits.Successor = successorAddress(s.list)
			return waits
		}
		return nil
	}

	store := &s.store
	if hasKey(s.list.Hosts, h.Fingerprint) {
		// The line may have been typed on the wrong host, so the code stays good for another one.
		store = store.cloneInvitations()
	}
	if err := useCode(store, r.Secret, h, now); err != nil {
		return err
	}
	if s.isReinstalled(h, r.proof) {
		return s.checkNewKeyConfirmed(h, r.proof, now)
	}
	return s.saveStore()
}

// useCode marks the invitation with this secret as used by a host, or returns the refusal.
func useCode(store *Store, secret string, h identity.RosterHost, now time.Time) error {
	decoded, err := hex.DecodeString(secret)
	if err != nil || len(decoded) != len(Code{}.Secret) {
		return newRefused(WrongCode, "%v", ErrWrongCode)
	}

	err = store.UseCode([16]byte(decoded), h, now)
	switch {
	case errors.Is(err, ErrWrongCode):
		return newRefused(WrongCode, "%v", err)
	case errors.Is(err, ErrLateCode):
		return newRefused(LateCode, "%v", err)
	case errors.Is(err, ErrUsedCode):
		return newRefused(UsedCode, "%v", err)
	}
	return err
}
