// Package secret keeps the credentials that root gives one host: the URLs for notifications and for the
// heartbeat, and the keys for S3.
//
// They have a file of their own and are no settings. So nothing that shows, shares or copies settings can reveal them.
package secret

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"go.yaml.in/yaml/v3"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
)

// The keys of the file.
const (
	KeyNotify         = "notify"
	KeyHeartbeatURL   = "heartbeat_url"
	KeyS3AccessKey    = "s3_access_key"
	KeyS3SecretKey    = "s3_secret_key"
	KeyS3SessionToken = "s3_session_token"
	KeyS3Proxy        = "s3_proxy" // a secret, because its URL may have a password
)

// Keys are all keys of the file.
var Keys = []string{KeyNotify, KeyHeartbeatURL, KeyS3AccessKey, KeyS3SecretKey, KeyS3SessionToken, KeyS3Proxy}

// NoProxy is the value of KeyS3Proxy that also ignores HTTPS_PROXY and HTTP_PROXY.
const NoProxy = "none"

// MaxSize bounds the file and each value, in bytes.
const MaxSize = 32 << 10

// MaxURLs bounds the URLs for notifications.
const MaxURLs = 8

const hidden = "[hidden]"

// Value is one secret. It prints and marshals as "[hidden]".
type Value struct{ plain *string } // a pointer, because fmt prints private fields without asking their methods

// New wraps a secret.
func New(plain string) Value { return Value{&plain} }

// Reveal returns the secret, or "" if it is not set.
func (v Value) Reveal() string {
	if v.plain == nil {
		return ""
	}
	return *v.plain
}

// IsSet reports whether there is a secret.
func (v Value) IsSet() bool { return v.Reveal() != "" }

func (Value) String() string { return hidden }

// MarshalText hides the secret.
func (Value) MarshalText() ([]byte, error) { return []byte(hidden), nil }

// Secrets are those of one host.
type Secrets struct {
	Notify                   []Value
	HeartbeatURL             Value
	S3AccessKey, S3SecretKey Value
	S3SessionToken, S3Proxy  Value
}

// stored is the content of the file.
type stored struct {
	Notify         []string `yaml:"notify,omitempty"`
	HeartbeatURL   string   `yaml:"heartbeat_url,omitempty"`
	S3AccessKey    string   `yaml:"s3_access_key,omitempty"`
	S3SecretKey    string   `yaml:"s3_secret_key,omitempty"`
	S3SessionToken string   `yaml:"s3_session_token,omitempty"`
	S3Proxy        string   `yaml:"s3_proxy,omitempty"`
}

// File returns the path of the secrets in the directory of a host's key.
func File(dir string) string { return filepath.Join(dir, "secrets.yaml") }

// Load reads a host's secrets. A host without the file has none. The error never quotes the file.
func Load(dir string) (Secrets, error) {
	file, _, err := read(File(dir))
	if err != nil {
		return Secrets{}, err
	}
	s := Secrets{S3AccessKey: New(file.S3AccessKey), S3SecretKey: New(file.S3SecretKey), S3SessionToken: New(file.S3SessionToken), S3Proxy: New(file.S3Proxy)}
	s.HeartbeatURL = New(file.HeartbeatURL)
	for _, u := range file.Notify {
		s.Notify = append(s.Notify, New(u))
	}
	return s, nil
}

// LoadOthers reads the file's other keys into a struct. The error never quotes the file.
func LoadOthers(dir string, into any) error {
	_, data, err := read(File(dir))
	if err == nil && yaml.Unmarshal(data, into) != nil {
		return advice.Errorf("%s has a value of the wrong type: write it as '%s' does", File(dir), advice.Run("suffrage config example"))
	}
	return err
}

// read follows no link, because root reads here and the services' user may own the directory.
func read(path string) (stored, []byte, error) {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOFOLLOW, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return stored{}, nil, nil
	}
	if err != nil {
		return stored{}, nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return stored{}, nil, err
	}
	if uid := int(info.Sys().(*syscall.Stat_t).Uid); uid != 0 && uid != os.Geteuid() || info.Mode()&0o027 != 0 {
		return stored{}, nil, advice.Errorf("another user than root can write %s, or everybody can read it: check it, then run: %s && %s",
			path, advice.Sudo("chown root %s", path), advice.Sudo("chmod 0640 %s", path))
	}
	data, err := io.ReadAll(io.LimitReader(f, MaxSize+1))
	if err != nil {
		return stored{}, nil, err
	}
	file, ok := parse(data)
	if !ok {
		return stored{}, nil, fmt.Errorf("%s is invalid: %s takes a list of up to %d URLs, and other keys take one value: correct it, or delete it and set the secrets again", path, KeyNotify, MaxURLs)
	}
	return file, data, nil
}

// parse drops YAML's error, which quotes values. It ignores the keys of newer versions.
func parse(data []byte) (file stored, ok bool) {
	ok = len(data) <= MaxSize && yaml.Unmarshal(data, &file) == nil && len(file.Notify) <= MaxURLs
	return file, ok
}

// Change sets keys in the file, and removes those whose value is empty. The value of KeyNotify has URLs between
// white space. Only the caller can write the file, and only the group gid can read it too.
func Change(dir string, values map[string]string, gid int) (changed bool, err error) {
	path := File(dir)
	_, old, err := read(path)
	if err != nil {
		return false, err
	}
	var kept map[string]yaml.Node  // as they are written: 0123 is no number
	_ = yaml.Unmarshal(old, &kept) // read has parsed it
	all := map[string]any{}
	for key, node := range kept {
		all[key] = &node
	}
	for key, value := range values {
		switch {
		case value == "":
			delete(all, key)
		case key == KeyNotify:
			all[key] = strings.Fields(value)
		default:
			all[key] = value
		}
	}
	if len(all) == 0 {
		if old == nil {
			return false, nil
		}
		return true, durable.Remove(path)
	}
	data, err := yaml.Marshal(all)
	if _, ok := parse(data); err != nil || !ok {
		return false, fmt.Errorf("at most %d URLs and %d KiB of secrets are allowed", MaxURLs, MaxSize>>10)
	}
	w := durable.Writer{Prepare: func(temp *os.File) error { return temp.Chown(-1, gid) }}
	return !bytes.Equal(data, old), w.WriteFile(path, data, 0o640)
}
