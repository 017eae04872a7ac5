package manifest

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"

	"suffrage/internal/base/durable"
)

// FileState is the content, mode, owner and time of a file or directory.
type FileState struct {
	Content  []byte      `json:"content,omitempty"`
	Mode     fs.FileMode `json:"mode"`
	UID      int         `json:"uid"`
	GID      int         `json:"gid"`
	Modified time.Time   `json:"modified"`
}

// ReadFileState returns the state of a file or directory, or nil if it does not exist.
func ReadFileState(path string) (*FileState, error) {
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	st := info.Sys().(*syscall.Stat_t)
	f := &FileState{Mode: info.Mode().Perm(), UID: int(st.Uid), GID: int(st.Gid), Modified: info.ModTime()}
	if info.IsDir() {
		return f, nil
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is neither a file nor a directory (%s): move it away", path, info.Mode().Type())
	}
	f.Content, err = ReadSmallFile(path)
	return f, err
}

// Checksum returns the SHA-256 in hexadecimal.
func Checksum(b []byte) string {
	s := sha256.Sum256(b)
	return hex.EncodeToString(s[:])
}

// ReplaceFile writes a file atomically with the mode, owner and time of f, and returns when it is on the disk.
func ReplaceFile(path string, content []byte, f FileState) error {
	w := durable.Writer{Prepare: func(temp *os.File) error {
		return errors.Join(temp.Chown(f.UID, f.GID), os.Chtimes(temp.Name(), time.Time{}, f.Modified)) // a zero time changes nothing
	}}
	if err := w.WriteFile(path, content, f.Mode); err != nil {
		return fmt.Errorf("standby: %w", err)
	}
	return nil
}

// MaxFileSize bounds a file that people or installers write, in bytes.
const MaxFileSize = 1 << 20

// ReadSmallFile reads a regular file, and fails if it is larger than maxFileSize.
func ReadSmallFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > MaxFileSize {
		return nil, fmt.Errorf("%s: not a file of at most %d KiB", path, MaxFileSize>>10)
	}
	return os.ReadFile(path)
}
