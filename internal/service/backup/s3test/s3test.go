// Package s3test describes SeaweedFS as a real S3 server for tests.
package s3test

import (
	"context"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"suffrage/internal/base/poll/polltest"
)

// The server's only user, and the bucket that CreateBucket makes.
const (
	AccessKey = "test-access-key"
	SecretKey = "test-secret-key"
	Bucket    = "backups"
)

// Users is the content of s3.json in the server's directory.
const Users = `{"identities":[{"name":"test","credentials":[{"accessKey":"` + AccessKey + `","secretKey":"` + SecretKey + `"}],"actions":["Admin","Read","Write","List"]}]}`

// Program returns the path of weed, or skips the test.
func Program(t *testing.T, target string) string {
	t.Helper()
	path := os.Getenv("SUFFRAGE_WEED")
	if path == "" {
		t.Skip("SUFFRAGE_WEED names no S3 server: " + target)
	}
	return path
}

// Args make weed listen only at one IP address, and return where it serves S3.
func Args(ip, dir string) (args []string, server string) {
	return []string{"server", "-s3", "-s3.port=8333", "-s3.port.iceberg=0", "-s3.config=" + dir + "/s3.json", "-dir=" + dir, "-ip=" + ip, "-ip.bind=" + ip,
		"-master.telemetry=false", "-master.peers=none", "-master.volumeSizeLimitMB=512", "-volume.max=32", "-volume.minFreeSpace=1MiB",
		"-filer.localSocket=" + dir + "/filer.sock", "-s3.localSocket=" + dir + "/s3.sock"}, ip + ":8333"
}

// CreateBucket waits until the server has started.
func CreateBucket(t *testing.T, server string, dial func(context.Context, string) (net.Conn, error)) {
	t.Helper()
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }}
	client, err := minio.New(server, &minio.Options{Creds: credentials.NewStaticV4(AccessKey, SecretKey, ""), Transport: transport, MaxRetries: 1})
	if err != nil {
		t.Fatal(err)
	}
	polltest.Until(t, 3*time.Minute, "the S3 server makes a bucket", func() bool {
		return client.MakeBucket(t.Context(), Bucket, minio.MakeBucketOptions{}) == nil
	})
}
