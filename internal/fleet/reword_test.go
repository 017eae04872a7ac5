package fleet

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"suffrage/internal/fleet/settings"
)

func TestAnOutageHasNoTextOfGRPC(t *testing.T) {
	f := &Client{Settings: settings.Default()}
	f.Settings.Etcd.Endpoints = []string{"https://127.0.0.1:2379"} // only named in the messages
	for _, cause := range []error{
		context.DeadlineExceeded, rpctypes.ErrNoLeader, rpctypes.ErrGRPCTimeout,
		status.Error(codes.DeadlineExceeded, "stream terminated by RST_STREAM with error code: CANCEL"),
		status.Error(codes.Unavailable, `connection error: desc = "transport: Error while dialing"`),
	} {
		err := fmt.Errorf("etcd: read /suffrage/policy: %w", cause)
		for _, told := range []error{Reword(err), f.Explain(err)} {
			if text := told.Error(); strings.Contains(text, "rpc error") || strings.Contains(text, "/suffrage/") {
				t.Errorf("%v is told as %q", cause, text)
			}
		}
		if !errors.Is(Reword(err), cause) {
			t.Errorf("%v is lost", cause)
		}
	}
	if other := errors.New("a damaged key"); Reword(other).Error() != other.Error() || Reword(nil) != nil {
		t.Error("what is no outage is reworded")
	}
}
