package inherit

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/host/secret"
	"suffrage/snapshots"
)

const bucketURL = "https://s3.test/bucket"

func (f *fleet) setS3Keys(host, key string) {
	_, err := secret.Change(f.hosts[host].Dir, map[string]string{secret.KeyS3AccessKey: "id", secret.KeyS3SecretKey: key}, os.Getegid())
	f.must(err)
}

func (f *fleet) wantBucket(host string, want Bucket) {
	f.t.Helper()
	if got, err := f.hosts[host].Give(f.t.Context(), f.voters[0]); err != nil || got.Bucket != want {
		f.t.Errorf("%s has %+v, %v; want %+v", host, got.Bucket, err, want)
	}
}

func TestBucketFollowsTheVotes(t *testing.T) {
	const ca, hour = "-----BEGIN CERTIFICATE-----\nYQ==\n-----END CERTIFICATE-----\n", fitness.Duration(time.Hour)
	f, caFile := newFleet(t), filepath.Join(t.TempDir(), "ca.pem")
	f.must(os.WriteFile(caFile, []byte(ca+strings.ReplaceAll(ca, "CERTIFICATE", "PRIVATE KEY")), 0o600))
	f.snapshots["l1"] = snapshots.Config{S3: bucketURL, S3Region: "eu", S3Lookup: "dns", S3Timeout: hour, S3Keep: 30, S3CA: caFile}
	f.snapshots["w3"] = snapshots.Config{S3: bucketURL + "/own"}
	f.setS3Keys("l1", "hunter2")
	if got, _ := f.hosts["l1"].Give(t.Context(), "w1"); got.Bucket != (Bucket{}) {
		t.Errorf("a standby gets %+v", got)
	}
	f.swap("l1", "w1")
	f.off["l1"] = true
	f.swap("l2", "w2")
	f.swap("l3", "w3")
	want := Bucket{URL: bucketURL, Region: "eu", Lookup: "dns", Timeout: hour, Keep: 30, CA: ca, AccessKey: "id", SecretKey: "hunter2"}
	f.wantBucket("w2", want)
	f.wantBucket("w3", Bucket{URL: bucketURL + "/own"})
	if info, err := os.Stat(filepath.Join(f.hosts["w2"].Kept, bucketFile)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file of the bucket: %v, %v", info, err)
	}
	if strings.Contains(f.log.String(), "hunter2") {
		t.Errorf("the log has a key:\n%s", &f.log)
	}

	// What root sets wins, and what it removes stays away.
	f.setS3Keys("w2", "renewed")
	f.snapshots["w2"] = snapshots.Config{S3Region: "us"}
	want.SecretKey, want.Region = "renewed", "us"
	f.wantBucket("w2", want)
	_, err := f.hosts["w2"].ForgetBucket()
	f.must(err)
	f.step()
	f.wantBucket("w2", Bucket{})
}

func TestBrokenBucketBlocksNothingElse(t *testing.T) {
	f := newFleet(t)
	key := f.set("l2", "ntfy://host/topic")
	f.snapshots["l1"] = snapshots.Config{S3: "no URL"}
	f.snapshots["l2"] = snapshots.Config{S3: bucketURL, S3CA: filepath.Join(t.TempDir(), "missing")}
	f.swap("l2", "w1")
	f.want("w1", []string{key}, []string{"ntfy://host/topic"})
	f.wantBucket("w1", Bucket{URL: bucketURL})
}
