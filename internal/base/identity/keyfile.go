package identity

import (
	"crypto"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
)

// maxPEM bounds key, certificate and request files, in bytes; ours are under 2 KiB.
const maxPEM = 64 << 10

// Save writes the key to a new file of mode 0600. The file appears whole and on disk, or not at all;
// if the path exists the error is fs.ErrExist and nothing changes.
func (k *Key) Save(path string) error { return saveKey(path, k.private) }

func saveKey(path string, private crypto.Signer) error {
	data, err := encodePKCS8(private)
	if err != nil {
		return err
	}
	if err := writeNew(path, data, 0o600); err != nil {
		if errors.Is(err, fs.ErrExist) {
			return advice.Errorf("identity: save key %s: %w: a key is never overwritten. '%s' prints its entry; move the key away if it is no longer in any host list",
				path, fs.ErrExist, advice.Run("suffrage identity show"))
		}
		return fmt.Errorf("identity: save key: %w", err)
	}
	return nil
}

// LoadKey reads a key that Save wrote. It refuses what is not a regular file (a symbolic link to one
// is fine) and a mode wider than 0600, each with ErrKeyFile.
func LoadKey(path string) (*Key, error) {
	data, err := readKeyFile(path)
	if err != nil {
		return nil, err
	}
	k, err := parseKey(data)
	if err != nil {
		return nil, fmt.Errorf("identity: read key %s: %w", path, err)
	}
	return k, nil
}

func readKeyFile(path string) ([]byte, error) {
	f, err := open(path)
	if err != nil {
		if errors.Is(err, fs.ErrNotExist) {
			return nil, advice.Errorf("identity: read key %s: %w: '%s' makes one", path, fs.ErrNotExist, advice.Run("suffrage identity init"))
		}
		return nil, fmt.Errorf("identity: read key: %w", err)
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, fmt.Errorf("identity: read key: %w", err)
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("identity: read key %s: %w: not a regular file (%s)", path, ErrKeyFile, info.Mode().Type())
	}
	if mode := info.Mode().Perm(); mode&^0o600 != 0 {
		return nil, advice.Errorf("identity: read key %s: %w: mode %04o is wider than 0600; if nobody else can have read it, run: %s",
			path, ErrKeyFile, mode, advice.Run("chmod 0600 %s", path))
	}
	data, err := durable.ReadAll(f, maxPEM)
	if err != nil {
		return nil, fmt.Errorf("identity: read key %s: %w: %w", path, ErrKeyFile, err)
	}
	return data, nil
}

// open does not wait for the writer of a named pipe.
func open(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
}

// readPEMFile reads a public file of bounded size: a certificate or a request.
func readPEMFile(path string) ([]byte, error) { return readBoundedFile(path, maxPEM) }

func readBoundedFile(path string, most int) ([]byte, error) {
	f, err := open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s: not a regular file", path)
	}
	data, err := durable.ReadAll(f, most)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return data, nil
}

// writeNew makes a file that was not there. Of two writers at once, one gets fs.ErrExist.
func writeNew(path string, data []byte, mode fs.FileMode) error {
	if _, err := os.Lstat(path); err == nil {
		return fmt.Errorf("%s: %w", path, fs.ErrExist)
	}
	return durable.Writer{Exclusive: true}.WriteFile(path, data, mode)
}
