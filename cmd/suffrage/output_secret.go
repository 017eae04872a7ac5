package main

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"
)

// protectableFile is what makeAnswerPrivate needs of an os.File.
type protectableFile interface {
	Stat() (fs.FileInfo, error)
	Chmod(fs.FileMode) error
	Fd() uintptr
}

// makeAnswerPrivate gives standard output the mode 0600 if it is a regular file. Call it before a secret is printed, and
// print none after an error. It cannot reach a file behind a pipe.
//
// On a filesystem without modes it only warns, because a USB stick is a good place for a key.
func makeAnswerPrivate(c *cobra.Command) error {
	answer, isSafe := c.OutOrStdout().(*safeWriter)
	if !isSafe {
		return nil
	}
	file, isFile := answer.Writer.(protectableFile)
	if !isFile {
		return nil
	}
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() {
		return err
	}

	refusal := file.Chmod(0o600)
	info, err := file.Stat()
	switch {
	case err != nil:
		return err
	case info.Mode()&0o077 == 0: // perhaps already, as on NFS, where root may not change a user's file
		return nil
	case refusal == nil, errors.Is(refusal, errors.ErrUnsupported), isOnFAT(file):
		fmt.Fprintln(c.ErrOrStderr(), "warning: the output's filesystem has no file modes, so other users may be able to read this secret")
		return nil
	}
	return fmt.Errorf("other users can read the output file, and its mode cannot be changed (%w)", refusal)
}

// isOnFAT is needed because FAT and exFAT refuse a mode with the same error as a missing permission.
func isOnFAT(file protectableFile) bool {
	var stat unix.Statfs_t
	return unix.Fstatfs(int(file.Fd()), &stat) == nil && (stat.Type == unix.MSDOS_SUPER_MAGIC || stat.Type == unix.EXFAT_SUPER_MAGIC)
}
