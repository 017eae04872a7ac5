package etcd

import (
	"context"
	"errors"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"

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
