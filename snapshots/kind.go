package snapshots

import (
	"archive/zip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"syscall"
)

// Kind is what the first bytes of a file say. Its name says nothing: K3s's snapshots have no suffix.
type Kind int

// The kinds of files.
const (
	KindUnknown Kind = iota
	KindDatabase
	// KindZip is what K3s writes with etcd-snapshot-compress.
	KindZip
	// KindBundle is encrypted with age.
	KindBundle
)

// KindOf reads the beginning of a file. What cannot be read, or is no regular file, is unknown.
func KindOf(path string) Kind {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return KindUnknown
	}
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return KindUnknown
	}
	defer f.Close()
	return kindOf(f)
}

func kindOf(r io.Reader) Kind {
	var first [20]byte
	n, _ := io.ReadFull(r, first[:])
	switch head := string(first[:n]); {
	case strings.HasPrefix(head, "PK\x03\x04"):
		return KindZip
	case strings.HasPrefix(head, "age-encryption.org/"):
		return KindBundle
	case n == len(first) && head[16:] == "\xed\xda\x0c\xed": // bbolt's magic number, behind a page header
		return KindDatabase
	}
	return KindUnknown
}

// isOtherArchive reports whether a zip archive is intact and has something else than one database.
func isOtherArchive(path string) bool {
	archive, err := zip.OpenReader(path)
	if err != nil {
		return false
	}
	defer archive.Close()
	if len(archive.File) != 1 {
		return true
	}
	r, err := archive.File[0].Open()
	if err != nil {
		return false
	}
	defer r.Close()
	return kindOf(r) != KindDatabase
}

// Unzip writes the only file of a zip archive to w, which has to be a file in dir. It first checks that
// there is room.
func Unzip(ctx context.Context, path string, w io.Writer, dir string) error {
	damaged := func(err error) error { return bad(path, "it is a zip archive that is damaged or cut off (%v)", err) }
	archive, err := zip.OpenReader(path)
	if err != nil {
		return damaged(err)
	}
	defer archive.Close()
	if n := len(archive.File); n != 1 {
		return bad(path, "it is a zip archive with %d files: unpack it, and name the snapshot", n)
	}
	// The reader fails if there is more than this size.
	if err := needFree(dir, int64(min(archive.File[0].UncompressedSize64, 1<<60)), "the unpacked snapshot"); err != nil {
		return err
	}
	r, err := archive.File[0].Open()
	if err != nil {
		return damaged(err)
	}
	defer r.Close()
	_, err = io.Copy(w, &ctxReader{ctx, r})
	if _, disk := errors.AsType[*os.PathError](err); err == nil || disk || ctx.Err() != nil {
		return err
	}
	return damaged(err)
}

// withDatabase calls use with the path of a snapshot's database. It unpacks a zip archive into dir for
// that time.
func withDatabase[T any](ctx context.Context, path, dir string, use func(string) (T, error)) (result T, err error) {
	switch KindOf(path) {
	case KindBundle:
		return result, fmt.Errorf("%s is an encrypted bundle\n  → To check it: suffrage snapshot verify FILE\n  → To restore it: sudo suffrage init --from FILE", path)
	case KindZip:
	default:
		return use(path)
	}
	if err := makeDir(dir); err != nil {
		return result, err
	}
	f, err := os.CreateTemp(dir, "suffrage-unzipped-*"+partial)
	if err != nil {
		return result, err
	}
	defer os.Remove(f.Name())
	if err := errors.Join(Unzip(ctx, path, f, dir), f.Close()); err != nil {
		return result, err
	}
	result, err = use(f.Name())
	if damage, ok := errors.AsType[*badFile](err); ok {
		err = bad(path, "unpacked, %s", damage.why)
	}
	return result, err
}
