package bundle

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
)

// Seal encrypts files that the writer of a bundle must not read. The result is a bundle with an empty snapshot, so the
// same tools open it.
func Seal(to Recipients, host string, at time.Time, files map[string][]byte) ([]byte, error) {
	var sealed bytes.Buffer
	err := Write(&sealed, to, Content{Manifest{Time: at, Host: host}, files}, strings.NewReader(""), 0)
	return sealed.Bytes(), err
}

// Unseal adds K3sToken and K3sSetup from the first sealed file that the key opens. The others are for other keys. A
// damaged one only leaves the bundle without a token, so it is no error.
func (c Content) Unseal(key Key) {
	onlyEmpty := func(size int64) error {
		if size > 0 {
			return errors.New("a sealed file has no snapshot")
		}
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(c.Files)) {
		if !strings.HasPrefix(name, SealedPrefix) {
			continue
		}
		sealed := c.Files[name]
		delete(c.Files, name)
		if c.Files[K3sToken] != nil {
			continue
		}
		inner, _ := Read(bytes.NewReader(sealed), key, io.Discard, onlyEmpty) // it has no files then
		for _, name := range []string{K3sToken, K3sSetup} {
			if content := inner.Files[name]; content != nil {
				c.Files[name] = content
			}
		}
	}
}
