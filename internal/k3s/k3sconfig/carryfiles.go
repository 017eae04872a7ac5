package k3sconfig

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"

	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
)

const (
	// carriedDir has the files that carriedFile names, and receiptFile. K3s ignores folders among its drop-ins.
	carriedDir  = additions.CarriedFolder
	receiptFile = "receipt.json"
	// partialManifest is a manifest while it is written. K3s ignores names that begin with a dot.
	partialManifest = ".suffrage-partial"
)

// QuotaDropIn is where Suffrage tells the owner to raise etcd's quota. It sorts after carriedFile and the owner's usual
// drop-ins, because the last value counts. Suffrage deletes it when the host loses its vote. Otherwise it would override
// the quota that comes with the next vote.
const QuotaDropIn = "zz-suffrage-quota.yaml"

// receipt says what was carried to this host. It is written before everything else and removed last.
type receipt struct {
	Operation string `json:"operation"`
	// Manifests has the SHA-256 of each, by its path in K3s's manifests folder.
	Manifests map[string]string `json:"manifests,omitempty"`
}

// carriedStore returns the store for the folder with the files that came from other servers.
func (k Home) carriedStore() durable.Folder {
	return k.folder(filepath.Join(k.Config, carriedDir))
}

// manifestsDir returns the folder whose manifests K3s applies.
func (k Home) manifestsDir() string { return filepath.Join(k.DataDir, "server", "manifests") }

// checksum returns the SHA-256 in hexadecimal.
func checksum(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }

// isDelivered reports whether all carried settings for this operation are on the disk.
func (k Home) isDelivered(operation string) bool {
	var r receipt
	_, unread := k.carriedStore().ReadJSON(receiptFile, &r)
	_, err := os.Stat(filepath.Join(k.Config, carriedFile))
	return unread == nil && err == nil && r.Operation == operation
}

// WriteCarriedFiles writes a delivery's receipt, files and manifests. K3s's agent reads none of them, so it may
// still run.
func (k Home) WriteCarriedFiles(d *Delivery) error {
	if d == nil {
		return nil
	}
	dir := k.carriedStore()
	if err := errors.Join(durable.MkdirPublic(k.Config), os.Mkdir(dir.Path, 0o700), durable.Sync(k.Config)); err != nil {
		return fmt.Errorf("host: make the folder for carried files: %w", err)
	}
	r := receipt{d.operation, map[string]string{}}
	for name, content := range d.manifests {
		r.Manifests[name] = checksum(content)
	}
	if err := dir.WriteJSON(receiptFile, r); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(d.files)) {
		if err := dir.WritePrivate(name, d.files[name]); err != nil {
			return err
		}
	}
	if err := k.writeManifests(d.manifests); err != nil {
		return fmt.Errorf("host: write the servers' manifests to %s: %w", k.manifestsDir(), err)
	}
	return nil
}

// writeManifests adds the carried manifests to K3s's folder. It replaces no file, and follows no link out of the
// folder.
func (k Home) writeManifests(manifests map[string][]byte) error {
	if len(manifests) == 0 {
		return nil
	}
	if err := os.MkdirAll(k.manifestsDir(), 0o700); err != nil {
		return err
	}
	root, err := os.OpenRoot(k.manifestsDir())
	if err != nil {
		return err
	}
	defer root.Close()
	partial := k.folder(k.manifestsDir())
	for _, name := range slices.Sorted(maps.Keys(manifests)) {
		if err := root.MkdirAll(path.Dir(name), 0o700); err != nil {
			return err
		}
		if err := partial.WritePrivate(partialManifest, manifests[name]); err != nil {
			return err
		}
		k.folder(k.Config).MarkCrashPoint("link", name)
		if err := errors.Join(root.Link(partialManifest, name), root.Remove(partialManifest), syncParents(root, name)); err != nil {
			return err
		}
	}
	return durable.Sync(filepath.Dir(k.manifestsDir()))
}

// syncParents syncs the folders above a file, up to the root.
func syncParents(root *os.Root, name string) (err error) {
	for name != "." && err == nil {
		name = path.Dir(name)
		err = durable.Sync(filepath.Join(root.Name(), name))
	}
	return err
}

// CarriedPaths returns the files and the folder with carried settings, as far as they exist.
func (k Home) CarriedPaths() (paths []string) {
	for _, name := range []string{carriedFile, additions.CarriedVariables, carriedDir} {
		if _, err := os.Lstat(filepath.Join(k.Config, name)); err == nil {
			paths = append(paths, filepath.Join(k.Config, name))
		}
	}
	return paths
}

// RemoveCarried removes all that was carried to this host, and QuotaDropIn. It keeps manifests that the owner has changed.
func (k Home) RemoveCarried() error {
	if err := k.removeDropIn(QuotaDropIn); err != nil {
		return err
	}
	return k.removeDelivery()
}

func (k Home) removeDropIn(name string) error {
	if _, err := os.Lstat(filepath.Join(k.Config, name)); err != nil {
		return nil
	}
	return k.folder(k.Config).Remove(name)
}

// removeDelivery removes the carried settings, files and manifests.
func (k Home) removeDelivery() error {
	if err := k.removeSpareCopy(); err != nil {
		return err
	}
	if err := k.removeDropIn(carriedFile); err != nil {
		return err
	}
	if err := k.removeDropIn(additions.CarriedVariables); err != nil {
		return err
	}
	dir := k.carriedStore()
	if _, err := os.Lstat(dir.Path); err != nil {
		return nil
	}
	var r receipt
	if _, err := dir.ReadJSON(receiptFile, &r); err != nil {
		return err
	}
	if err := k.removeManifests(r.Manifests); err != nil {
		return fmt.Errorf("host: remove the carried manifests from %s: %w", k.manifestsDir(), err)
	}
	k.folder(k.Config).MarkCrashPoint("remove", carriedDir)
	if err := errors.Join(os.RemoveAll(dir.Path), removePartialFiles(k.Config), durable.Sync(k.Config)); err != nil {
		return fmt.Errorf("host: remove the carried files: %w", err)
	}
	return nil
}

// removeSpareCopy has to come first, because the other files would be restored from that copy.
func (k Home) removeSpareCopy() error {
	spare := filepath.Join(k.DataDir, additions.SpareCopy)
	if _, err := os.Lstat(spare); err != nil || k.DataDir == "" {
		return nil
	}
	return k.folder(filepath.Dir(spare)).Remove(filepath.Base(spare))
}

// removeManifests removes the carried manifests that still have these checksums, so the owner's edits stay.
func (k Home) removeManifests(checksums map[string]string) error {
	root, err := os.OpenRoot(k.manifestsDir())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer root.Close()
	for _, name := range slices.Sorted(maps.Keys(checksums)) {
		c := collector{bytesLeft: maxCarriedFile}
		if content, err := c.readManifest(root, name); err != nil || checksum(content) != checksums[name] {
			continue
		}
		k.folder(k.Config).MarkCrashPoint("remove", name)
		if err := errors.Join(root.Remove(name), syncParents(root, name)); err != nil {
			return err
		}
	}
	return removePartialFiles(root.Name())
}

// removePartialFiles removes what interrupted writes left in a folder, because it may have secrets.
func removePartialFiles(dir string) error {
	names, err := fs.Glob(os.DirFS(dir), ".suffrage-*")
	for _, name := range names {
		err = errors.Join(err, os.Remove(filepath.Join(dir, name)))
	}
	return err
}
