package snapshots

import (
	"context"
	"errors"
	"io"
	"net/url"
	"os"
	"path"
	"strings"
)

const bundleSuffix = ".age"

// Parcel is a bundle as a Destination gets it.
type Parcel struct {
	// Name has no directory.
	Name  string
	Size  int64
	Doubt Doubt
}

// Destination keeps copies outside this host.
type Destination interface {
	// Put stores a copy and its doubt. The copy gets its name only when it is complete. Put returns the SHA-256 of what is
	// stored, in hexadecimal, or "" if the destination cannot tell.
	Put(ctx context.Context, p Parcel, r io.ReaderAt) (sha256 string, err error)
	// Get reads a copy and tells its size. The error wraps fs.ErrNotExist if the destination says that it has none.
	Get(ctx context.Context, name string) (io.ReadCloser, int64, error)
	// Hash has the destination read a copy anew. Its result is that of Put, and its errors are those of Get.
	Hash(ctx context.Context, name string) (sha256 string, err error)
	// Remove succeeds if the copy is gone already.
	Remove(ctx context.Context, p Parcel) error
	// List returns all copies. The path of each is its name.
	List(ctx context.Context) ([]File, error)
}

// Bundle is the name of the bundle with this snapshot: 20260806T120000Z_h3_48213.age.
func (n Name) Bundle() string { return strings.TrimSuffix(n.String(), suffix) + bundleSuffix }

// ParseBundleName accepts exactly what Name.Bundle writes.
func ParseBundleName(s string) (Name, error) {
	base, ok := strings.CutSuffix(s, bundleSuffix)
	if !ok {
		return Name{}, ErrName
	}
	return ParseName(base + suffix)
}

const bucketForm = "https://SERVER/BUCKET or https://SERVER/BUCKET/FOLDER, without credentials"

// Bucket is a folder on an S3 server.
type Bucket struct {
	Secure               bool
	Server, Name, Folder string
}

// ParseBucket reads the URL of a bucket. Its error does not quote it.
func ParseBucket(raw string) (Bucket, error) {
	u, err := url.Parse(raw)
	if err == nil && len(raw) <= 300 && (u.Scheme == "https" || u.Scheme == "http") && u.Hostname() != "" && u.User == nil && !strings.ContainsAny(raw, "?#% ") {
		if name, folder, _ := strings.Cut(strings.Trim(path.Clean("/"+u.Path), "/"), "/"); name != "" {
			return Bucket{u.Scheme == "https", u.Host, name, folder}, nil
		}
	}
	return Bucket{}, errors.New("that is no URL of an S3 bucket: write " + bucketForm)
}

func (b Bucket) String() string {
	scheme := "http://"
	if b.Secure {
		scheme = "https://"
	}
	return scheme + path.Join(b.Server, b.Name, b.Folder)
}

// Sparing writes to a file only as long as etcd's log has room on its filesystem.
func Sparing(f *os.File) io.Writer { return struct{ io.Writer }{&sparing{File: f}} }
