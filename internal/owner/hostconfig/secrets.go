package hostconfig

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/secret"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/backup"
	"suffrage/internal/service/notify"
	"suffrage/internal/show/view"
)

// IsSecretChange reports whether a change is meant for a host's secrets. A guess such as notify.urls counts too,
// because the errors of other changes quote their values.
func IsSecretChange(change settings.Change) bool { return change.Touches(secret.Keys...) }

// CheckSecretChange refuses a change of secrets before their values are read. Its error quotes nothing of the change.
func CheckSecretChange(change settings.Change, local bool) error {
	if slices.ContainsFunc(change.Keys(), func(key string) bool { return !slices.Contains(secret.Keys, key) }) {
		return config.Invalid(fmt.Errorf("nothing was changed: a command for secrets takes only the keys %s. Put several URLs into one value, with spaces between them", strings.Join(secret.Keys, ", ")))
	}
	if local && os.Geteuid() == 0 {
		return nil
	}
	asks := settings.Change{Set: map[string]string{}, Unset: change.Unset}
	for key := range change.Set {
		asks.Set[key] = "-"
	}
	return config.Invalid(advice.Errorf("nothing was changed: secrets never enter etcd, and only a host's root sets them. Run on each host that needs them:\n  %s", asks.LocalCommand()))
}

// ChangeSecrets changes this host's secrets. The services read them at each use, so none restarts.
func ChangeSecrets(path string, change settings.Change) (view.SettingsChanged, error) {
	done := view.SettingsChanged{Set: map[string]string{}, Unset: change.Unset}
	s, err := settings.Load(path)
	if err != nil {
		return done, err
	}
	if err := checkSecrets(change.Set); err != nil {
		return done, config.Invalid(fmt.Errorf("nothing was changed: %w", err))
	}
	values := map[string]string{}
	for _, key := range change.Unset {
		values[key] = ""
	}
	for key, value := range change.Set {
		values[key], done.Set[key] = strings.TrimSpace(value), secret.New(value).String()
	}
	unlock, err := machine.LockDirectory(s.Dir)
	if err != nil {
		return done, err
	}
	defer unlock()
	if done.Changed, err = secret.Change(s.Dir, values, servicesGroup(s)); err != nil {
		return done, fmt.Errorf("nothing was changed: %w", err)
	}
	if done.Changed {
		done.Did = []string{"write " + secret.File(s.Dir)}
	}
	files := machine.InheritFiles(s)
	inherited := map[string]func() (bool, error){secret.KeyNotify: files.ForgetURLs, secret.KeyHeartbeatURL: files.ForgetHeartbeatURL}
	for key, forget := range inherited { // otherwise they would count again after an unset
		if _, named := values[key]; !named {
			continue
		}
		had, err := forget()
		if err != nil {
			return done, fmt.Errorf("delete the URLs that %s has inherited: %w", s.Host, err)
		}
		if had {
			done.Changed, done.Did = true, append(done.Did, "delete the URLs that this host has inherited")
		}
	}
	return done, nil
}

func checkSecrets(values map[string]string) error {
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if strings.TrimSpace(values[key]) == "" {
			errs = append(errs, advice.Errorf("%s is empty; to remove it: %s", key, advice.Sudo("suffrage config unset --local %s", key)))
		}
	}
	if _, err := backup.ParseProxy(strings.TrimSpace(values[secret.KeyS3Proxy])); err != nil {
		errs = append(errs, err)
	}
	if u := strings.TrimSpace(values[secret.KeyHeartbeatURL]); u != "" {
		errs = append(errs, notify.CheckHeartbeatURL(secret.New(u)))
	}
	for i, u := range strings.Fields(values[secret.KeyNotify]) {
		if err := notify.NewService(secret.New(u)).Check(); err != nil {
			return fmt.Errorf("URL %d: %w (docs/4-operate/notify.md)", i+1, err)
		}
	}
	return errors.Join(errs...)
}

// servicesGroup returns a group of the user that the services run as. That user owns the host's key. Without a key
// it is suffrage.
func servicesGroup(s settings.Settings) int {
	gid := os.Getegid()
	u, err := user.Lookup("suffrage")
	if info, missing := os.Stat(s.KeyFile()); missing == nil {
		key := info.Sys().(*syscall.Stat_t)
		gid = int(key.Gid) // in a container the user may have no name
		u, err = user.LookupId(strconv.Itoa(int(key.Uid)))
	}
	if err == nil {
		gid, _ = strconv.Atoi(u.Gid) // on Linux it is a number
	}
	return gid
}

// OwnSecrets says whether this host has a backup key, and a URL for notifications. A file that this user
// cannot read counts as none.
func OwnSecrets(s settings.Settings) view.Secrets {
	keys, _ := backupfile.ChangeRecipients(s, nil, nil)
	urls, _ := machine.InheritFiles(s).URLs()
	return view.Secrets{BackupKey: len(keys) > 0, NotifyURL: len(urls) > 0}
}
