// Package bundle writes and reads the one file from which a fleet can be restored.
//
// A bundle is a tar archive, compressed with zstd and then encrypted with age. The manifest comes first, then the other
// files, and the snapshot last. Both directions stream, and never hold the snapshot in memory. Without Suffrage,
// "age -d -i KEY FILE | zstd -d | tar x" unpacks it. Stored bundles may lack the compression.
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
	"github.com/klauspost/compress/zstd"

	"suffrage/snapshots"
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
	// K3sSetup has K3s's version, and the settings that all its servers share.
	K3sSetup = "k3s.json"
	// SealedPrefix begins the name of a file that Seal wrote. It has K3sToken and K3sSetup.
	SealedPrefix = "k3s-sealed-"

	manifestName = "manifest.json"
	snapshotName = "snapshot.db"
)

const (
	// format is raised only by a change that older versions would read wrongly.
	format = 1
	// maxContent bounds all files but the snapshot together, unpacked. K3s's manifests take the most.
	maxContent = 48 << 20
	maxFiles   = 32
	// maxHeader bounds what age may read before it has found a key, and maxTrailer what may follow the snapshot.
	maxHeader, maxTrailer = 1 << 20, 1 << 20
	// window is how far back the compression looks, and so its memory. maxWindow admits all usual levels of zstd.
	window, maxWindow = 1 << 20, 8 << 20
	// headSize holds the first block of zstd, which has at most 128 KiB.
	headSize = 132 << 10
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
	// Doubt is why its host did not count it as a good backup.
	Doubt snapshots.Doubt `json:"doubt,omitempty"`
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

// Write compresses c and a snapshot of this size, and encrypts them for the public keys.
func Write(w io.Writer, to Recipients, c Content, snapshot io.Reader, size int64) error {
	recipients, err := to.parse()
	if err != nil {
		return err
	}
	c.Format, c.Keys = format, to.Digest()
	encrypted, err := age.Encrypt(w, recipients...)
	if err != nil {
		return err
	}
	// One goroutine and the fastest level leave the CPU to etcd. age finds damage, so zstd needs no checksum.
	compressed, err := zstd.NewWriter(encrypted, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1),
		zstd.WithWindowSize(window), zstd.WithEncoderCRC(false))
	if err != nil {
		return err
	}
	if err := pack(compressed, c, snapshot, size); err != nil {
		return err
	}
	return errors.Join(compressed.Close(), encrypted.Close())
}

func pack(w io.Writer, c Content, snapshot io.Reader, size int64) error {
	manifest, err := json.Marshal(c.Manifest)
	if err != nil {
		return err
	}
	archive, left := tar.NewWriter(w), int64(maxContent)
	add := func(name string, size int64, r io.Reader) error {
		if err := archive.WriteHeader(&tar.Header{Name: name, Size: size, Mode: 0o600, ModTime: c.Time}); err != nil {
			return err
		}
		_, err := io.CopyN(archive, r, size)
		return err
	}
	addFile := func(name string, content []byte) error {
		if left -= int64(len(content)); left < 0 {
			return fmt.Errorf("with %s the files beside the snapshot are larger than %d MiB", name, maxContent>>20)
		}
		return add(name, int64(len(content)), bytes.NewReader(content))
	}

	if err := addFile(manifestName, manifest); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(c.Files)) {
		if err := addFile(name, c.Files[name]); err != nil {
			return err
		}
	}
	if err := add(snapshotName, size, snapshot); err != nil {
		return err
	}
	return archive.Close()
}

// Read decrypts a bundle to its end, and copies the snapshot to a writer. It first gives the snapshot's unpacked size to
// checkRoom, which may refuse it. After an error the copy is worthless.
//
// Other backup jobs encrypt with age too. Of their files it copies all, and returns no content.
func Read(r io.Reader, key Key, snapshot io.Writer, checkRoom func(size int64) error) (Content, error) {
	limited := &io.LimitedReader{R: r, N: maxHeader}
	plain, err := age.Decrypt(bufio.NewReader(limited), key.identities...)
	if _, is := errors.AsType[*age.NoIdentityMatchError](err); is {
		return Content{}, ErrWrongKey
	}
	if err != nil {
		return Content{}, damaged(err)
	}
	limited.N = 1 << 62
	buffered := bufio.NewReaderSize(blamingReader{plain}, headSize)
	head, err := buffered.Peek(headSize)
	if err != nil && err != io.EOF {
		return Content{}, err
	}

	switch {
	case beginsWithManifest(bytes.NewReader(head)):
		return unpack(buffered, snapshot, checkRoom)
	case beginsWithManifest(decompress(bytes.NewReader(head))):
		return unpack(decompress(buffered), snapshot, checkRoom)
	}
	_, err = io.Copy(snapshot, buffered)
	return Content{}, err
}

// beginsWithManifest relies on tar, which begins with the name of its first file.
func beginsWithManifest(r io.Reader) bool {
	name := make([]byte, len(manifestName)+1)
	_, err := io.ReadFull(r, name)
	return err == nil && string(name) == manifestName+"\x00"
}

// decompress starts no goroutine, so its result needs no Close.
func decompress(r io.Reader) io.Reader {
	// only an option could be wrong
	plain, _ := zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
	return blamingReader{plain}
}

// unpack reads the archive to its end, because only age's last chunk proves that nothing was cut off.
func unpack(r io.Reader, snapshot io.Writer, checkRoom func(size int64) error) (Content, error) {
	archive := tar.NewReader(r)
	c, size, err := readFiles(archive)
	if err != nil {
		return Content{}, err
	}
	if err := checkRoom(size); err != nil {
		return Content{}, err
	}
	if _, err := io.Copy(snapshot, blamingReader{archive}); err != nil {
		return Content{}, err
	}
	switch _, err := io.CopyN(io.Discard, r, maxTrailer); err {
	case io.EOF:
		return c, nil
	case nil:
		return Content{}, damaged(errors.New("it goes on after its snapshot"))
	default:
		return Content{}, err
	}
}

// readFiles reads up to the snapshot, and returns the size of that.
func readFiles(archive *tar.Reader) (c Content, snapshotSize int64, err error) {
	c.Files = map[string][]byte{}
	left := int64(maxContent)
	for range maxFiles {
		h, err := archive.Next()
		switch {
		case errors.Is(err, io.EOF):
			return c, 0, damaged(errors.New("it has no snapshot"))
		case err != nil:
			return c, 0, damaged(err)
		case h.Name == snapshotName:
			return c, h.Size, c.decodeManifest()
		case h.Size > left:
			return c, 0, damaged(fmt.Errorf("%.40q is too large", h.Name))
		}
		left -= h.Size
		if c.Files[h.Name], err = io.ReadAll(archive); err != nil {
			return c, 0, damaged(err)
		}
	}
	return c, 0, damaged(errors.New("it has too many files"))
}

// decodeManifest moves the manifest from the files into its fields.
func (c *Content) decodeManifest() error {
	if err := json.Unmarshal(c.Files[manifestName], &c.Manifest); err != nil {
		return damaged(fmt.Errorf("its manifest: %w", err))
	}
	if c.Format != format {
		return fmt.Errorf("the bundle has format %d, and this version reads %d: upgrade Suffrage", c.Format, format)
	}
	c.Doubt = c.Doubt.OrNoQuorum(c.NoQuorum)
	delete(c.Files, manifestName)
	return nil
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
