package snapshots

import (
	"bytes"
	"compress/bzip2"
	"compress/gzip"
	"compress/lzw"
	"compress/zlib"
	"errors"
	"io"

	"github.com/klauspost/compress/zstd"
	"github.com/mikelolasagasti/xz"
	"github.com/pierrec/lz4/v4"
)

// headSize is how much of a file tells what it is. It holds both of bbolt's first pages, of up to 64 KiB.
const headSize = 65 << 10

// maxWindow bounds the memory of one decompressor. The highest levels of zstd and xz need no more.
const maxWindow = 128 << 20

// compression is one way to compress a single file.
type compression struct {
	name string
	// magics are the bytes with which such a file can begin. Without any, a database has to come out.
	magics []string
	// open returns a reader that needs no Close.
	open func(io.Reader) (io.Reader, error)
}

var compressions = []compression{
	{"gzip", []string{"\x1f\x8b\x08"}, openGzip},
	{"zstd", []string{"\x28\xb5\x2f\xfd", "\x50\x2a\x4d\x18"}, openZstd}, // pzstd begins with a frame to skip
	{"xz", []string{"\xfd7zXZ\x00"}, openXZ},
	{"bzip2", []string{"BZh"}, openBzip2},
	{"lz4", []string{"\x04\x22\x4d\x18"}, func(r io.Reader) (io.Reader, error) { return lz4.NewReader(r), nil }},
	// Gardener's etcd-backup-restore writes these two. Its LZW has no header, unlike that of compress(1).
	{"zlib", nil, func(r io.Reader) (io.Reader, error) { return zlib.NewReader(r) }},
	{"LZW", nil, func(r io.Reader) (io.Reader, error) { return lzw.NewReader(r, lzw.LSB, 8), nil }},
}

// zipMethods are the methods of a zip archive that Go does not know by itself.
var zipMethods = map[uint16]func(io.Reader) (io.Reader, error){12: openBzip2, 93: openZstd, 95: openXZ}

// unreadable says what to do with the other files that people take for a backup, by their first bytes.
var unreadable = map[string]string{
	ageMagic:              "encrypted with age: unpack it, and name the encrypted file",
	"7z\xbc\xaf\x27\x1c":  "a 7z archive: unpack it first",
	"\x1f\x9d":            "packed with compress: unpack it first",
	"Salted__":            "encrypted with openssl: decrypt it first",
	"-----BEGIN PGP MESS": "encrypted with GnuPG: decrypt it first",
	"-----BEGIN AGE ENCR": "encrypted with age --armor: decrypt it first",
	"SQLite format 3\x00": "a database of SQLite, not of etcd: K3s reads it as server/db/state.db",
}

// zipEncrypted is the flag of a file with a password in a zip archive.
const zipEncrypted = 1

// databaseMagicEnd is how many bytes tell whether a file is a database.
const databaseMagicEnd = pageHeader + 4

const ageMagic = "age-encryption.org/"

func hasAt(head []byte, offset int, magic string) bool {
	return len(head) >= offset && bytes.HasPrefix(head[offset:], []byte(magic))
}

// isDatabase looks for bbolt's magic number, behind a page header.
func isDatabase(head []byte) bool { return hasAt(head, pageHeader, "\xed\xda\x0c\xed") }
func isZip(head []byte) bool      { return hasAt(head, 0, "PK\x03\x04") }
func isTar(head []byte) bool      { return hasAt(head, 257, "ustar") }

// compressionOf returns nil for a file that is not compressed.
func compressionOf(head []byte) *compression {
	for _, c := range compressions {
		if c.wrote(head) {
			return &c
		}
	}
	return nil
}

func (c compression) wrote(head []byte) bool {
	if c.magics == nil {
		r, err := c.open(bytes.NewReader(head))
		return err == nil && isDatabase(readHead(r, databaseMagicEnd))
	}
	for _, magic := range c.magics {
		if hasAt(head, 0, magic) {
			return true
		}
	}
	return false
}

// readHead returns as many of the first n bytes as can be read.
func readHead(r io.Reader, n int) []byte {
	head := make([]byte, n)
	n, _ = io.ReadFull(r, head)
	return head[:n]
}

// whyUnreadable is empty for a file of an unknown kind.
func whyUnreadable(head []byte) string {
	for magic, why := range unreadable {
		if hasAt(head, 0, magic) {
			return why
		}
	}
	return ""
}

func openBzip2(r io.Reader) (io.Reader, error) { return bzip2.NewReader(r), nil }
func openXZ(r io.Reader) (io.Reader, error)    { return xz.NewReader(r, maxWindow) }

// openZstd starts no goroutine.
func openZstd(r io.Reader) (io.Reader, error) {
	return zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
}

func openGzip(r io.Reader) (io.Reader, error) {
	z, err := gzip.NewReader(r)
	return paddedGzip{z}, err
}

// paddedGzip ignores what follows the compressed data, as gzip does. BSD's tar pads its output with zeros.
type paddedGzip struct{ io.Reader }

func (z paddedGzip) Read(p []byte) (int, error) {
	n, err := z.Reader.Read(p)
	if errors.Is(err, gzip.ErrHeader) {
		err = io.EOF
	}
	return n, err
}
