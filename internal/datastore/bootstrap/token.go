package bootstrap

import (
	"bytes"
	"os"
	"path/filepath"

	"suffrage/membership/host"
)

// ReadToken returns the token in a file, or "" if the file cannot be read.
func ReadToken(path string) string {
	data, _ := os.ReadFile(path)
	return string(bytes.TrimSpace(data))
}

// ConfiguredToken returns the token in K3s's settings. It is empty if K3s would read its own file.
func ConfiguredToken(given host.Settings, ownFile string) host.Setting {
	switch file := given.Last("token-file").Value; file {
	case "":
		return given.Last("token")
	case ownFile:
		return host.Setting{}
	default:
		if !filepath.IsAbs(file) { // systemd starts K3s there
			file = "/" + file
		}
		return host.Setting{Value: ReadToken(file), From: file}
	}
}
