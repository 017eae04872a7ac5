package admission

import (
	"context"
	"encoding/hex"
	"net/http"
	"time"

	"golang.org/x/mod/semver"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/identity"
)

// isSameMinor reports whether two versions of etcd differ at most in their patch release.
func isSameMinor(a, b string) bool { return semver.MajorMinor("v"+a) == semver.MajorMinor("v"+b) }

// checkCompatible refuses a host whose clock is off. It also refuses a first voter with another minor release of etcd,
// because that host votes without the controller's guards. Any other host may have any version. The caller holds mu.
func (s *Server) checkCompatible(r Request, now time.Time) error {
	votesAtOnce := s.kubernetes == nil && s.list.Founding()
	if votesAtOnce && !isSameMinor(r.Etcd, s.etcd) {
		return newRefused(OtherEtcd, "it would be a first voter with etcd %s (suffrage %s), but the fleet has etcd %s: "+
			"install suffrage %s here, then run the same command again", r.Etcd, r.Software, s.etcd, s.software)
	}

	off := r.Now.Sub(now).Round(time.Second)
	if off.Abs() > maxClockOffset {
		return newRefused(OtherClock, "this host's clock is %s: set it (%s), then run the same command again",
			describeClockOffset(off), advice.Run("timedatectl set-ntp true"))
	}
	return nil
}

// Check answers POST /v1/check. It refuses a code, a version or a clock that a join would refuse, and changes nothing.
func (s *Server) Check(w http.ResponseWriter, req *http.Request) {
	s.serveHostRequest(w, req, s.handleCheck)
}

func (s *Server) handleCheck(_ context.Context, r Request, h identity.RosterHost) (*Answer, error) {
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()

	if err := useCode(s.store.cloneInvitations(), r.Secret, h, now); err != nil {
		return nil, err
	}
	return &Answer{}, s.checkCompatible(r, now)
}

// Check asks whether the fleet would accept this code, this program and this host's clock. The code stays unused.
func (n Newcomer) Check(ctx context.Context, c Code) error {
	_, err := n.sendRequest(ctx, "/v1/check", hex.EncodeToString(c.Secret[:]), c.MatchesFleet)
	return err
}
