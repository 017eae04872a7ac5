package admission

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/httpclient"
	"suffrage/internal/base/identity"
	"suffrage/internal/base/strict"
)

// Socket returns the path of the Unix socket at which the owner's commands reach the CA on its host. Only
// root can enter the folder.
func Socket(dir string) string { return filepath.Join(dir, "socket") }

// Invited is the answer to the command invite: a new invitation with its code.
type Invited struct {
	ID    string    `json:"id"`
	Code  string    `json:"code"`
	Until time.Time `json:"until"`
	// Authority is where the new host has to connect to.
	Authority string `json:"authority"`
}

// Open is the answer to the command pending: the invitations, and the hosts that ask without one.
type Open struct {
	// Fingerprint is the fleet's, which a host without a code shows too.
	Fingerprint identity.Fingerprint `json:"fingerprint"`
	Invitations []Invitation         `json:"invitations"`
	Asking      []Asking             `json:"asking"`
}

// OwnerRequest has the arguments of a command of the owner. Each command reads only some of them.
type OwnerRequest struct {
	Host        string               `json:"host,omitempty"`
	Fingerprint identity.Fingerprint `json:"fingerprint,omitzero"`
	// Founded: the fleet's first cluster was made.
	Founded bool `json:"founded,omitempty"`
	// Etcd is where the etcd of each voter serves clients, by host. HOST/peer is where it serves its peers.
	Etcd map[string]netip.AddrPort `json:"etcd,omitempty"`
	// Continue only continues a replacement of the CA, and begins no new one.
	Continue bool `json:"continue,omitempty"`
	// Holders are to keep copies of the CA. Without names the CA chooses two, unless None is set.
	Holders []string `json:"holders,omitempty"`
	None    bool     `json:"none,omitempty"`

	from string // the voter that sent it; empty on the CA's own host
}

// PeerKey is the key in OwnerRequest.Etcd for a host's peer address.
func PeerKey(host string) string { return host + "/peer" }

// runOwnerCommand decodes one command of the owner, and runs its handler with mu held. from is the voter
// that sent it, or empty on the CA's own host. Only root on that host may choose the holders of copies.
func (s *Server) runOwnerCommand(req *http.Request, from string) (any, error) {
	routes := map[string]func(context.Context, OwnerRequest) (any, error){
		"POST /invite":      s.handleInvite,
		"POST /pending":     s.handlePending,
		"POST /admit":       s.handleAdmit,
		"POST /readmit":     s.handleReadmit,
		"POST /cancel":      s.handleCancel,
		"POST /remove":      s.handleRemove,
		"POST /replace":     s.handleReplace,
		"POST /revocations": s.handleRevocations,
	}
	if from == "" {
		routes["POST /copies"] = s.handleCopies
	}
	do := routes[req.Method+" /"+req.PathValue("verb")]
	if do == nil {
		return nil, fmt.Errorf("the CA takes no such command from here: run it on %s, with the same version of Suffrage", s.List().Signer().Name)
	}
	cmd := OwnerRequest{from: from}
	text, err := durable.ReadAll(req.Body, maxRequest)
	if err == nil && len(text) > 0 {
		err = strict.JSON(text, maxRequest, &cmd)
	}
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return do(req.Context(), cmd)
}

// Owner returns the handler for the owner's commands on the Socket.
func (s *Server) Owner() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /{verb}", func(w http.ResponseWriter, req *http.Request) {
		result, err := s.runOwnerCommand(req, "")
		if err != nil {
			http.Error(w, err.Error(), http.StatusConflict)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(result)
	})
	return mux
}

// serveRemoteOwner answers POST /v1/owner/VERB from root on another voter. Its root key proves who it is.
func (s *Server) serveRemoteOwner(w http.ResponseWriter, req *http.Request) {
	from, err := s.authenticateVoter(req)
	if err != nil {
		writeRefusal(w, http.StatusForbidden, newRefused(NotOwner, "%v", err))
		return
	}
	resume := pauseWriteTimeout(w)
	result, err := s.runOwnerCommand(req, from)
	resume()
	if err != nil {
		writeRefusal(w, http.StatusConflict, newRefused(Failed, "%v", err))
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(result)
}

// authenticateVoter returns the name of the host whose root key made the request's connection. It fails if
// the list does not have that key, or if the host does not vote.
func (s *Server) authenticateVoter(req *http.Request) (voter string, err error) {
	key, err := identity.PeerKey(*req.TLS)
	if err != nil {
		return "", err
	}
	l := s.List()
	i := slices.IndexFunc(l.Hosts, func(h identity.RosterHost) bool { return l.Roots[h.Name].Key == key })
	if i < 0 {
		return "", advice.Errorf("the CA does not know this host's root key: run on the CA's host: %s",
			advice.Sudo("suffrage authority copies").There())
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch voters, err := s.fetchVoters(req.Context(), s.list); {
	case err != nil:
		return "", fmt.Errorf("the CA cannot tell whether %s is a voter: %w: run the same command on %s", l.Hosts[i].Name, err, l.Signer().Name)
	case !slices.Contains(voters, l.Hosts[i].Name):
		return "", fmt.Errorf("%s is no voter: run the same command on one of %s", l.Hosts[i].Name, strings.Join(voters, ", "))
	}
	s.log.Info("running the owner's command from another host", "from", l.Hosts[i].Name, "verb", fmt.Sprintf("%.20s", req.PathValue("verb")))
	return l.Hosts[i].Name, nil
}

// RemoteCommand sends a command of the owner to the CA on another host, and decodes the answer. root is
// this host's root key, and this host must be a voter.
func RemoteCommand(ctx context.Context, root *identity.Key, fleet identity.Source, name string, cmd OwnerRequest, into any) error {
	l, err := fleet.LoadList()
	if err != nil {
		return err
	}
	body, err := json.Marshal(cmd)
	if err != nil {
		return err
	}
	return Newcomer{Key: root, Authority: l.Authority}.postJSON(ctx, "/v1/owner/"+name, body, fleet.Signs, into)
}

// handleInvite makes and stores an invitation, and returns its code. It first postpones a move of the CA,
// which would lose the invitation.
func (s *Server) handleInvite(ctx context.Context, cmd OwnerRequest) (any, error) {
	if err := s.postponeMove(ctx); err != nil {
		return nil, err
	}
	c := NewCode(s.authority.Key().Fingerprint())
	i, err := s.store.Invite(c, time.Now())
	if err != nil {
		return nil, err
	}
	s.store.noteInviter(i.ID, cmd.from)
	if err := s.saveStore(); err != nil {
		return nil, err
	}
	return Invited{ID: i.ID, Code: c.String(), Until: i.Until, Authority: s.list.Authority.String()}, nil
}

// handlePending returns the invitations, and the hosts that ask without one.
func (s *Server) handlePending(context.Context, OwnerRequest) (any, error) {
	s.store.DropExpired(time.Now())
	return Open{Fingerprint: s.authority.Key().Fingerprint(), Invitations: s.store.Invitations, Asking: s.store.Asking}, nil
}

// handleAdmit confirms a host that asks without a code. The host joins with its next request. If the list
// could not take it, handleAdmit fails and forgets the host.
func (s *Server) handleAdmit(ctx context.Context, cmd OwnerRequest) (any, error) {
	if err := s.postponeMove(ctx); err != nil {
		return nil, err
	}
	h, err := s.store.Admit(cmd.Host, cmd.Fingerprint, time.Now())
	if err != nil {
		return nil, err
	}
	next := *s.list
	if _, err := addHost(&next, h); err != nil { // a trial, so that the owner hears of a conflict, and no stranger does
		isReinstalled := slices.ContainsFunc(s.store.Asking, func(a Asking) bool { return a.Host == h && s.isReinstalled(h, a.Proof) })
		if isReinstalled { // this version sends readmit
			err = fmt.Errorf("%s is a reinstalled server, which this version of Suffrage cannot check: "+
				"type its join line again, and run the same command on %s", h.Name, s.list.Signer().Name)
		}
		s.store.Cancel(h.Name)
		return nil, err
	}
	s.store.noteAdmitter(h, cmd.from)
	return h, s.saveStore()
}

// handleCancel cancels an invitation, or forgets a host that asks.
func (s *Server) handleCancel(_ context.Context, cmd OwnerRequest) (any, error) {
	if !s.store.Cancel(cmd.Host) {
		return nil, advice.Errorf("there is no invitation and no host %s: %s", cmd.Host, advice.Sudo("suffrage host pending"))
	}
	return cmd, s.saveStore()
}

// handleRemove removes the host that the owner names from the fleet.
func (s *Server) handleRemove(ctx context.Context, cmd OwnerRequest) (any, error) {
	return cmd, s.removeFromFleet(ctx, cmd.Host, cmd.Founded)
}

// ErrNoAuthority means that no authority runs on this host.
var ErrNoAuthority = errors.New("the fleet's authority does not run on this host")

// Command sends a command of the owner to the CA on this host, through the Socket in dir, and decodes the
// answer. It returns ErrNoAuthority if no CA runs here.
func Command(ctx context.Context, dir, name string, cmd OwnerRequest, into any) error {
	body, err := json.Marshal(cmd)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://authority/"+name, bytes.NewReader(body))
	if err != nil {
		return err
	}
	transport := httpclient.NewTransport(httpclient.Options{Dial: httpclient.DialSocket(Socket(dir))})
	defer transport.CloseIdleConnections()
	resp, err := transport.RoundTrip(req)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return ErrNoAuthority
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("only root may do that: put sudo before the command: %w", fs.ErrPermission)
	case err != nil:
		return err
	}
	defer resp.Body.Close()
	text, err := durable.ReadAll(resp.Body, maxAnswer)
	if err != nil {
		return err
	}
	if resp.StatusCode != http.StatusOK {
		return errors.New(string(bytes.TrimSpace(text)))
	}
	return json.Unmarshal(text, into)
}
