package standby

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/host/manifest"
)

// Kept is the folder in which the agent keeps the fleet's files, which it renews.
func Kept(data string) string { return filepath.Join(data, fleetFolder) }

// RenewableFiles are links from the settings' directory into Kept, because no service can write in the former.
var RenewableFiles = []string{"host.crt", "ca.crt", "datastore.crt", identity.EndpointTrustFile}

// planCertificateLinks plans to move the certificates to where the agent can renew them, and to leave links
// behind. Only a fleet with a signed host list has a CA to ask.
func (h Host) planCertificateLinks(uid, gid int) (out []manifest.Action) {
	if _, err := os.Stat(h.underRoot(filepath.Join(Kept(h.Data), "hosts.signed"))); err != nil {
		return nil
	}
	for _, name := range RenewableFiles {
		from, to := filepath.Join(h.Dir, name), filepath.Join(Kept(h.Data), name)
		if info, err := os.Lstat(h.underRoot(from)); err != nil || !info.Mode().IsRegular() {
			continue
		}
		out = append(out, manifest.Action{Description: "let the agent renew " + from + ": keep it as " + to, Apply: func(context.Context) error {
			content, err := manifest.ReadSmallFile(h.underRoot(from))
			if err == nil {
				err = manifest.ReplaceFile(h.underRoot(to), content, manifest.FileState{Mode: 0o644, UID: uid, GID: gid})
			}
			if err != nil {
				return err
			}
			link := h.underRoot(from) + ".new"
			if err := os.Remove(link); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
			return errors.Join(os.Symlink(to, link), os.Rename(link, h.underRoot(from)), durable.Sync(filepath.Dir(link)))
		}})
	}
	return out
}
