package bootstrap

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/k3s/k3sconfig"
)

// ReadToken returns the token in a file, or "" if the file cannot be read.
func ReadToken(path string) string {
	data, _ := os.ReadFile(path)
	return string(bytes.TrimSpace(data))
}

// ConfiguredToken returns the token in K3s's settings. It is empty if K3s would read its own file.
func ConfiguredToken(given k3sconfig.Settings, ownFile string) k3sconfig.Setting {
	switch file := given.Last("token-file").Value; file {
	case "":
		return given.Last("token")
	case ownFile:
		return k3sconfig.Setting{}
	default:
		if !filepath.IsAbs(file) { // systemd starts K3s there
			file = "/" + file
		}
		return k3sconfig.Setting{Value: ReadToken(file), From: file}
	}
}

// Tokens returns every token that a host has, also those that another setting overrides. During a rotation any of
// them may be the new one. The first is the one with which K3s would start. It leaves out what it cannot read.
func Tokens(u k3sconfig.Unit, configDir, ownFile string) []string {
	given, _ := u.Settings(configDir)
	tokens := []string{ConfiguredToken(given, ownFile).Value, ReadToken(ownFile)}
	owners, _ := u.Settings(configDir, "suffrage-carried.yaml")
	for _, v := range slices.Concat(given["token"], owners["token"]) {
		tokens = append(tokens, v.Value)
	}
	for _, v := range owners["token-file"] {
		tokens = append(tokens, ReadToken(filepath.Join("/", v.Value)))
	}
	variables, _ := u.Environ()
	for _, v := range variables {
		switch name, value, _ := strings.Cut(v, "="); name {
		case "K3S_TOKEN":
			tokens = append(tokens, value)
		case "K3S_TOKEN_FILE":
			tokens = append(tokens, ReadToken(filepath.Join("/", value)))
		}
	}
	return slices.DeleteFunc(tokens, func(token string) bool { return token == "" })
}

// ChooseToken returns the first token with which K3s starts on these records, or "". Without a record any token does.
func (r Records) ChooseToken(tokens ...string) string {
	for _, token := range tokens {
		if token != "" && (len(r) == 0 || r.OpensWith(token)) {
			return token
		}
	}
	return ""
}
