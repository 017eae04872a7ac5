package member

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"math/big"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/server/v3/embed"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"suffrage/internal/base/identity"
	"suffrage/internal/base/poll"
)

// revokeEvery is how often a member looks whether the host list has changed.
const revokeEvery = 500 * time.Millisecond

var errRevoked = status.Error(codes.PermissionDenied, "this certificate is revoked, because its host was removed from the fleet")

// revoker makes etcd refuse the hosts that the signed host list has removed. etcd checks its revocation list only
// after a handshake (internal/notes/etcd.md#revoked-certificates), so the revoker also ends the connections that are open.
type revoker struct {
	hosts identity.Source
	log   *slog.Logger
	crl   *crlFile
	// read is the host list's file as it was last read, and failure the last error that was logged.
	read    fs.FileInfo
	failure string
	serials atomic.Pointer[[]*big.Int]
}

// newRevoker reads the host list before etcd opens its ports.
func newRevoker(hosts identity.Source, log *slog.Logger) (*revoker, error) {
	crl, err := newCRLFile()
	if err != nil {
		return nil, err
	}
	r := &revoker{hosts: hosts, log: log, crl: crl}
	r.serials.Store(new([]*big.Int))
	_, err = r.reload()
	r.report(err)
	return r, nil
}

// configure gives etcd the revocation list, and has it check each gRPC call.
func (r *revoker) configure(cfg *embed.Config) {
	cfg.ClientTLSInfo.CRLFile, cfg.PeerTLSInfo.CRLFile = r.crl.path(), r.crl.path()
	cfg.GRPCAdditionalServerOptions = append(cfg.GRPCAdditionalServerOptions,
		grpc.ChainUnaryInterceptor(r.interceptCall), grpc.ChainStreamInterceptor(r.interceptStream))
}

// start applies each new host list, until stop is called.
func (r *revoker) start(e *embed.Etcd) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var following sync.WaitGroup
	following.Go(func() { r.follow(ctx, e) })
	return func() {
		cancel()
		following.Wait()
	}
}

func (r *revoker) follow(ctx context.Context, e *embed.Etcd) {
	for closeDue := false; poll.Sleep(ctx, revokeEvery); {
		added, err := r.reload()
		if closeDue = closeDue || added; closeDue && err == nil {
			err = closeStrangePeers(e)
			closeDue = err != nil
		}
		r.report(err)
	}
}

func (r *revoker) report(err error) {
	switch {
	case err == nil:
		r.failure = ""
	case err.Error() != r.failure:
		r.failure = err.Error()
		r.log.Warn("etcd may accept a host that was removed; the member tries again", "err", err)
	}
}

// reload reads the host list if its file has changed. After an error the revocations stay as they are.
func (r *revoker) reload() (added bool, err error) {
	file, err := os.Stat(r.hosts.List)
	switch {
	case errors.Is(err, fs.ErrNotExist): // a fleet that was set up by hand may get a list later
		return false, nil
	case err != nil:
		return false, err
	case r.read != nil && os.SameFile(file, r.read) && file.ModTime().Equal(r.read.ModTime()) && file.Size() == r.read.Size():
		return false, nil
	}
	list, err := r.hosts.LoadList()
	if err != nil {
		return false, err
	}
	serials := list.RevokedSerials()
	if err := r.crl.replace(serials); err != nil {
		return false, err
	}
	added = slices.ContainsFunc(serials, func(serial *big.Int) bool { return !r.revokes(serial) })
	slices.SortFunc(serials, (*big.Int).Cmp)
	r.serials.Store(&serials)
	r.read = file
	return added, nil
}

func (r *revoker) revokes(serial *big.Int) bool {
	_, found := slices.BinarySearchFunc(*r.serials.Load(), serial, (*big.Int).Cmp)
	return found
}

// checkCaller refuses a client with a revoked certificate, and closes its connection.
func (r *revoker) checkCaller(ctx context.Context) error {
	if len(*r.serials.Load()) == 0 {
		return nil
	}
	caller, ok := peer.FromContext(ctx)
	if !ok {
		return nil
	}
	info, _ := caller.AuthInfo.(credentials.TLSInfo)
	if certs := info.State.PeerCertificates; len(certs) == 0 || !r.revokes(certs[0].SerialNumber) {
		return nil
	}
	if caller.LocalAddr != nil {
		to, from := addrPortOf(caller.LocalAddr), addrPortOf(caller.Addr)
		// If this fails, the connection stays open, and each of its calls is refused.
		_ = shutdownSockets(func(local, remote netip.AddrPort) bool { return local == to && remote == from })
	}
	return errRevoked
}

func (r *revoker) interceptCall(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	if err := r.checkCaller(ctx); err != nil {
		return nil, err
	}
	return handle(ctx, req)
}

func (r *revoker) interceptStream(server any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	return handle(server, checkedStream{stream, r})
}

// checkedStream checks its caller at each message, because a watch may be older than the revocation.
type checkedStream struct {
	grpc.ServerStream
	revoker *revoker
}

func (s checkedStream) SendMsg(m any) error {
	if err := s.revoker.checkCaller(s.Context()); err != nil {
		return err
	}
	return s.ServerStream.SendMsg(m)
}

func (s checkedStream) RecvMsg(m any) error {
	if err := s.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	return s.revoker.checkCaller(s.Context())
}

// closeStrangePeers closes the connections to the peer port that come from no member's address. etcd does not tell
// their certificates, but it has checked that each certificate names the sender's address.
func closeStrangePeers(e *embed.Etcd) error {
	var members []netip.Addr
	for _, m := range e.Server.Cluster().Members() {
		for _, text := range m.PeerURLs {
			if u, err := url.Parse(text); err == nil {
				address, _ := netip.ParseAddr(u.Hostname()) // a member with a DNS name has to connect again
				members = append(members, address.Unmap().WithZone(""))
			}
		}
	}
	listens := addrPortOf(e.Peers[0].Addr())
	return shutdownSockets(func(local, remote netip.AddrPort) bool {
		accepted := local == listens || local.Port() == listens.Port() && listens.Addr().IsUnspecified()
		return accepted && !slices.Contains(members, remote.Addr())
	})
}
