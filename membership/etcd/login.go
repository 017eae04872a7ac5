package etcd

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"suffrage/internal/base/rtt"
)

// Login logs in with a name and a password. In the returned context, an Observer and a Conn act as that
// user. etcd forgets a login after five minutes by default.
//
// A login adds an entry to etcd's log, but changes no key and no revision. If no endpoint answers, or etcd
// needs no login, Login returns ctx unchanged. The next call then gives the better error.
func Login(ctx context.Context, cfg Config, name, password string) (context.Context, error) {
	t, err := cfg.TLS()
	if err != nil {
		return nil, err
	}
	for _, e := range cfg.Endpoints {
		c, err := Dial(e, t)
		if err != nil {
			return nil, err
		}
		once, cancel := rtt.WithTimeout(ctx, cfg.Timeout.Std(), rtt.Connect+rtt.Quorum)
		r, err := pb.NewAuthClient(c.grpc).Authenticate(once, &pb.AuthenticateRequest{Name: name, Password: password})
		cancel()
		err = c.wrapError("login", err)
		c.Close()
		switch {
		case err == nil:
			return metadata.NewOutgoingContext(ctx, metadata.Pairs(rpctypes.TokenFieldNameGRPC, r.Token)), nil
		case errors.Is(err, rpctypes.ErrAuthFailed):
			return nil, fmt.Errorf("etcd at %s has no user %q with this password", e, name)
		}
	}
	return ctx, nil
}

// account is the user of a Config. It logs in only after etcd has refused a request, because a login needs
// a quorum and most of what an Observer asks does not. etcd's own client cannot even be made without one.
type account struct{ user, passwordFile string }

// loginState is the newest login of an account at one target.
type loginState struct {
	mu     sync.Mutex
	token  string
	err    error // why the password did not work
	failed time.Time
}

// logins outlive connections. An Observer connects anew in every round, and each login is an entry in
// etcd's log and costs the member a bcrypt.
var logins sync.Map // loginKey to *loginState

type loginKey struct {
	account
	target string
}

const wrongPassword = "etcd refuses the password of"

// loginPause is the time before a wrong password is read and tried again.
const loginPause = 5 * time.Second

// LoginOptions make a connection log in as the Config's user, if it has one.
func (c Config) LoginOptions() []grpc.DialOption {
	if c.User == "" {
		return nil
	}
	a := account{c.User, c.PasswordFile}
	return []grpc.DialOption{grpc.WithChainUnaryInterceptor(a.invoke), grpc.WithChainStreamInterceptor(a.stream)}
}

type accountKey struct{}

// WithLogin makes each Conn that is first used in this context log in as the Config's user, if it has one.
func (c Config) WithLogin(ctx context.Context) context.Context {
	if c.User == "" {
		return ctx
	}
	return context.WithValue(ctx, accountKey{}, &account{c.User, c.PasswordFile})
}

// readPassword reads the password file, without its line end.
func (a account) readPassword() (string, error) {
	data, err := readPEM(a.passwordFile)
	if err != nil {
		return "", fmt.Errorf("etcd: read etcd.password_file: %w", err)
	}
	return strings.TrimRight(string(data), "\r\n"), nil
}

// cachedLogin returns the account's login at the connection's target, and its token. The token is "" before
// the first login.
func (a account) cachedLogin(cc *grpc.ClientConn) (s *loginState, token string) {
	stored, _ := logins.LoadOrStore(loginKey{a, cc.Target()}, &loginState{})
	s = stored.(*loginState)
	s.mu.Lock()
	defer s.mu.Unlock()
	return s, s.token
}

// invoke sends a request. If it needs a login, etcd has not carried it out, so it is sent again.
func (a account) invoke(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, send grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if method == pb.Auth_Authenticate_FullMethodName || hasToken(ctx) {
		return send(ctx, method, req, reply, cc, opts...)
	}
	s, token := a.cachedLogin(cc)
	refusal := send(withToken(ctx, token), method, req, reply, cc, opts...)
	if !needsLogin(refusal, token) {
		return refusal
	}
	token, err := a.login(ctx, cc, s)
	switch {
	case err != nil:
		return err
	case token == "":
		return refusal
	}
	return send(withToken(ctx, token), method, req, reply, cc, opts...)
}

// stream opens a stream. etcd refuses a stream too late for a retry, so a small read renews the token first.
func (a account) stream(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	if !hasToken(ctx) {
		// If the read fails, the stream does too, and says why.
		_, _ = pb.NewKVClient(cc).Range(ctx, &pb.RangeRequest{Key: []byte(checkKey), Serializable: true, CountOnly: true})
		_, token := a.cachedLogin(cc)
		ctx = withToken(ctx, token)
	}
	return open(ctx, desc, cc, method, opts...)
}

// login returns a new token, or why the password does not work. It returns neither if etcd cannot tell now.
func (a account) login(ctx context.Context, cc *grpc.ClientConn, s *loginState) (token string, err error) {
	s.mu.Lock()
	err, recent := s.err, time.Since(s.failed) < loginPause
	s.mu.Unlock()
	if recent {
		return "", err
	}
	password, err := a.readPassword()
	if err != nil {
		return "", err
	}
	r, err := pb.NewAuthClient(cc).Authenticate(ctx, &pb.AuthenticateRequest{Name: a.user, Password: password})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.token = r.GetToken()
	if errors.Is(rpctypes.Error(err), rpctypes.ErrAuthFailed) {
		s.err, s.failed = status.Errorf(codes.Unauthenticated, wrongPassword+" %s in %s", a.user, a.passwordFile), time.Now()
		return "", s.err
	}
	return s.token, nil
}

// needsLogin reports whether a login may lift a refusal. Without a token, etcd takes the name in the
// certificate for the user.
func needsLogin(err error, token string) bool {
	switch rpctypes.Error(err) {
	case rpctypes.ErrUserEmpty, rpctypes.ErrInvalidAuthToken, rpctypes.ErrAuthOldRevision:
		return true
	}
	return token == "" && err != nil && isAuthRefusal(err)
}

// hasToken reports whether the context already carries a login token.
func hasToken(ctx context.Context) bool {
	md, _ := metadata.FromOutgoingContext(ctx)
	return len(md.Get(rpctypes.TokenFieldNameGRPC)) > 0
}

// withToken adds a login token to the context, unless the token is "".
func withToken(ctx context.Context, token string) context.Context {
	if token == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, token)
}
