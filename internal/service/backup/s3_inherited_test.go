package backup

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"suffrage/internal/service/inherit"
	"suffrage/snapshots"
)

func TestInheritedBucket(t *testing.T) {
	server, caFile, _ := newTLSServer(t)
	ca, err := os.ReadFile(caFile)
	must(t, err)
	files, own := inherit.Files{Dir: t.TempDir(), Kept: t.TempDir()}, snapshots.DefaultConfig()
	save := func(b inherit.Bucket) {
		data, err := json.Marshal(b)
		must(t, err, os.WriteFile(filepath.Join(files.Kept, "inherited-s3"), data, 0o600))
	}
	if places, err := OpenHostBucket(own, files); err != nil || len(places) > 0 {
		t.Errorf("without a bucket: %v, %v", places, err)
	}

	url := server.URL + "/bucket"
	save(inherit.Bucket{URL: url, Region: "eu", Keep: 30, CA: string(ca), AccessKey: "my-access", SecretKey: "hunter2"})
	places, err := OpenHostBucket(own, files)
	must(t, err)
	named, err := OpenNamedBucket(url+"/folder", own, files)
	must(t, err)
	for _, p := range append(places, named) {
		_, err = p.List(t.Context())
		must(t, err)
	}
	if keep := keepInBucket(places); keep != 30 {
		t.Errorf("it keeps %d bundles", keep)
	}
	_, err = OpenNamedBucket(serveURL(t, emptyBucket)+"/bucket", own, files)
	wantError(t, "another server", err, "S3 needs s3_access_key")

	save(inherit.Bucket{URL: url})
	_, err = OpenHostBucket(own, files)
	wantError(t, "the other voter used a role", err, "inherited the bucket "+url+": S3 needs")
	save(inherit.Bucket{URL: "hunter2"})
	_, err = OpenHostBucket(own, files)
	wantError(t, "a damaged file", err, "is damaged")
}
