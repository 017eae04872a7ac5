// Package bundle writes and reads the one file from which a fleet can be restored.
//
// A bundle is a tar archive, encrypted with age. The manifest comes first, then small files, and the
// snapshot last. Both directions stream, and hold only the small files in memory. Without Suffrage,
// "age -d -i KEY FILE | tar x" unpacks it.
//
// A weakness: age does not say who wrote a file. Anybody with the public key can make a bundle.
package bundle

import (
	"archive/tar"
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"filippo.io/age"
)

// Names of the files in a bundle. Readers keep those that they do not know.
const (
	Settings       = "suffrage.yaml"
	SharedSettings = "shared-settings.json"
	HostList       = "hosts.signed"
	Roster         = "roster.yaml"
	CACert         = "ca.crt"
	CAKey          = "ca.key"
	K3sToken       = "k3s-token"

	manifestName = "manifest.json"
	snapshotName = "snapshot.db"
)

const (
	// format is raised only by a change that older versions would read wrongly.
	format   = 1
	maxFile  = 1 << 20
	maxFiles = 32
	// maxHeader bounds what age may read before it has found a key.
	maxHeader = 1 << 20
)

// Manifest says where a bundle comes from.
type Manifest struct {
	Format int `json:"format"`
	// Time is when the snapshot was taken.
	Time time.Time `json:"time"`
	// Host wrote the bundle.
	Host      string `json:"host"`
	Flavour   string `json:"flavour"`
	ClusterID string `json:"cluster_id"`
	// Keys is a digest of the public keys that it is encrypted for.
	Keys string `json:"keys"`
	// NoQuorum is true if the voter had no quorum. The data may then be much older than Time.
	NoQuorum bool `json:"no_quorum,omitempty"`
}

// Content is a bundle without its snapshot.
type Content struct {
	Manifest
	Files map[string][]byte
}

// IsBundle is false if the file was encrypted by another program.
func (c Content) IsBundle() bool { return c.Format != 0 }

// Reasons why a bundle cannot be read.
var (
	ErrWrongKey = errors.New("the key does not fit this bundle")
	ErrDamaged  = errors.New("the bundle is damaged or incomplete")
)

// Write encrypts c and a snapshot of this size for the public keys.
func Write(w io.Writer, to Recipients, c Content, snapshot io.Reader, size int64) error {
	recipients, err := to.parse()
	if err != nil {
		return err
	}
	c.Format, c.Keys = format, to.Digest()
	manifest, err := json.Marshal(c.Manifest)
	if err != nil {
		return err
	}
	encrypted, err := age.Encrypt(w, recipients...)
	if err != nil {
		return err
	}
	archive := tar.NewWriter(encrypted)
	add := func(name string, size int64, r io.Reader) error {
		if name != snapshotName && size > maxFile {
			return fmt.Errorf("%s is larger than %d KiB", name, maxFile>>10)
		}
		if err := archive.WriteHeader(&tar.Header{Name: name, Size: size, Mode: 0o600, ModTime: c.Time}); err != nil {
			return err
		}
		_, err := io.CopyN(archive, r, size)
		return err
	}
	if err := add(manifestName, int64(len(manifest)), bytes.NewReader(manifest)); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(c.Files)) {
		if err := add(name, int64(len(c.Files[name])), bytes.NewReader(c.Files[name])); err != nil {
			return err
		}
	}
	if err := add(snapshotName, size, snapshot); err != nil {
		return err
	}
	return errors.Join(archive.Close(), encrypted.Close())
}

// Read decrypts a bundle to its end, and copies the snapshot to a writer. After an error the copy
// is worthless. Other backup jobs encrypt with age too. Of their files it copies all, and returns no content.
func Read(r io.Reader, key Key, snapshot io.Writer) (Content, error) {
	limited := &io.LimitedReader{R: r, N: maxHeader}
	plain, err := age.Decrypt(bufio.NewReader(limited), key.identities...)
	if _, is := errors.AsType[*age.NoIdentityMatchError](err); is {
		return Content{}, ErrWrongKey
	}
	if err != nil {
		return Content{}, damaged(err)
	}
	limited.N = 1 << 62
	buffered := bufio.NewReader(blamingReader{plain})
	name, err := buffered.Peek(len(manifestName) + 1) // a tar archive begins with the name of its first file
	if err != nil && err != io.EOF {
		return Content{}, err
	}
	if string(name) != manifestName+"\x00" {
		_, err := io.Copy(snapshot, buffered)
		return Content{}, err
	}
	c, err := unpack(buffered, snapshot)
	if err != nil {
		return Content{}, err
	}
	// Only age's last chunk proves that nothing was cut off.
	if _, err := io.Copy(io.Discard, buffered); err != nil {
		return Content{}, err
	}
	return c, nil
}

func unpack(r io.Reader, snapshot io.Writer) (Content, error) {
	c, archive := Content{Files: map[string][]byte{}}, tar.NewReader(r)
	for range maxFiles {
		h, err := archive.Next()
		switch {
		case errors.Is(err, io.EOF):
			return c, damaged(errors.New("it has no snapshot"))
		case err != nil:
			return c, damaged(err)
		case h.Name == snapshotName:
			if err := json.Unmarshal(c.Files[manifestName], &c.Manifest); err != nil {
				return c, damaged(fmt.Errorf("its manifest: %w", err))
			}
			if c.Format != format {
				return c, fmt.Errorf("the bundle has format %d, and this version reads %d: upgrade Suffrage", c.Format, format)
			}
			delete(c.Files, manifestName)
			_, err := io.Copy(snapshot, blamingReader{archive})
			return c, err
		case h.Size > maxFile:
			return c, damaged(fmt.Errorf("%.40q is too large", h.Name))
		}
		if c.Files[h.Name], err = io.ReadAll(archive); err != nil {
			return c, damaged(err)
		}
	}
	return c, damaged(errors.New("it has too many files"))
}

func damaged(err error) error {
	if errors.Is(err, ErrDamaged) {
		return err
	}
	return fmt.Errorf("%w (%.200s)", ErrDamaged, err.Error())
}

// blamingReader tells errors of the bundle from those of the disk that it is copied to.
type blamingReader struct{ io.Reader }

func (r blamingReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err != nil && err != io.EOF {
		err = damaged(err)
	}
	return n, err
}
