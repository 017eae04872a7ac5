package machine

import (
	"errors"
	"io/fs"
	"os"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/identity"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/standby"
	"suffrage/internal/service/inherit"
)

// ReadSettingsAsRoot returns this host's settings, or the defaults if the file does not exist. It refuses other users
// than root, and an etcd that neither Suffrage nor K3s runs. command is the running command line, for the hint.
func ReadSettingsAsRoot(path string, command advice.Command) (s settings.Settings, exists bool, err error) {
	if os.Geteuid() != 0 {
		return s, false, config.Invalid(advice.Errorf("only root can set up a host: %s", command.As(advice.Root)))
	}
	s, err = settings.Read(path)
	switch exists = !errors.Is(err, fs.ErrNotExist); {
	case !exists:
		s = settings.Default()
		s.Path = path
	case err != nil:
		return s, exists, config.Invalid(err)
	case !s.Distro().MovesVotes:
		return s, exists, config.Invalid(s.Distro().ErrNoMember)
	}
	s.Complete()
	return s, exists, nil
}

// LoadListAsRoot reads the settings and the signed list for a command that only root may run.
func LoadListAsRoot(path string, command advice.Command) (settings.Settings, *identity.List, error) {
	if os.Geteuid() != 0 {
		return settings.Settings{}, nil, config.Invalid(advice.Errorf("only root may do that: %s", command))
	}
	s, _, _, err := settings.LoadHost(path)
	if err != nil {
		return s, nil, err
	}
	if !durable.Exists(s.HostList().List) {
		return s, nil, errors.New("nothing was changed: this fleet was set up by hand, so it has no signed host list: see docs/6-other/by-hand.md")
	}
	l, err := s.HostList().LoadList()
	return s, l, err
}

// EditSettings sets keys in a settings file.
func EditSettings(path string, set map[string]string) error {
	data, _, err := ReadNoFollow(path)
	if err != nil {
		return err
	}
	if data, err = WithKeys(path, data, set); err != nil {
		return err
	}
	return WriteSettings(path, data)
}

// WithKeys returns the text of a settings file with these keys set. An empty value removes its key.
func WithKeys(path string, data []byte, set map[string]string) (_ []byte, err error) {
	for _, key := range (settings.Change{Set: set}).Keys() {
		var value *string
		if set[key] != "" {
			value = new(set[key])
		}
		if data, err = config.Edit(path, data, &settings.Settings{}, key, value); err != nil {
			return nil, err
		}
	}
	return data, nil
}

// WriteSettings replaces a settings file, and keeps its owner and mode.
func WriteSettings(path string, data []byte) error {
	info, err := os.Lstat(path)
	if err != nil {
		return err
	}
	w := durable.Writer{Prepare: func(temp *os.File) error { return temp.Chown(ownerOf(info)) }}
	return w.WriteFile(path, data, info.Mode().Perm())
}

// InheritFiles is where this host has its backup keys and notification URLs.
func InheritFiles(s settings.Settings) inherit.Files {
	return inherit.Files{Dir: s.Dir, Kept: standby.Kept(s.Data)}
}
