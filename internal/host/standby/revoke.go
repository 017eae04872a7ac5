package standby

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"suffrage/internal/base/durable"
)

// Revoke removes the polkit rules for powers that the settings do not grant, and says what it did.
func (h Host) Revoke() (did []string, err error) {
	for _, rule := range []struct {
		path    string
		granted bool
	}{{rebootRules, h.Reboot}, {addressRules, h.Address}} {
		if rule.granted {
			continue
		}
		err := os.Remove(h.underRoot(rule.path))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil {
			err = durable.Sync(filepath.Dir(h.underRoot(rule.path)))
		}
		if err != nil {
			return did, err
		}
		did = append(did, "remove "+rule.path)
	}
	return did, nil
}
