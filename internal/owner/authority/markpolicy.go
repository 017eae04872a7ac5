package authority

import (
	"context"
	"errors"

	"suffrage/deploy"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/rtt"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/owner/localk3s"
)

// InstallMarkPolicy uses K3s's administrator to deny the hosts a change of the marks on Nodes. It leaves Suffrage's
// other rules as they are, and does nothing on a host that is not a K3s server.
func InstallMarkPolicy(ctx context.Context, s settings.Settings) error {
	if !localk3s.IsServer(s) {
		return nil
	}
	ctx, cancel := rtt.WithTimeout(ctx, localk3s.AccessTimeout, 8*rtt.Quorum)
	defer cancel()
	admin, adminErr := anyServerAsAdmin(s)
	policy, err := deploy.MarkPolicy()
	if err := errors.Join(adminErr, err); err != nil {
		return err
	}
	return apiserver.Apply(ctx, admin, policy)
}
