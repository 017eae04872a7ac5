package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"suffrage/internal/base/text"
	"suffrage/internal/host/secret"
	"suffrage/internal/service/inherit"
	"suffrage/snapshots"
)

// maxObjects bounds the list of one folder.
const maxObjects = 10_000

// IsURL tells a bucket from a host or a path.
func IsURL(place string) bool {
	return strings.HasPrefix(place, "https://") || strings.HasPrefix(place, "http://")
}

// S3 is a folder in a bucket. Its errors have no credentials in them.
type S3 struct {
	bucket  snapshots.Bucket
	config  snapshots.Config
	client  *minio.Client
	secrets secret.Secrets
	role    *role // nil if the secrets have keys
	// inherited has the values for what the settings and secrets leave unset.
	inherited inherit.Bucket
	// optionsFile has the options on a machine without a settings file. It is empty elsewhere.
	optionsFile string
}

// OpenS3 does not connect yet. It uses the keys among the secrets in dir, or else the metadata service that the
// settings name. It takes none from the environment or from the files of other programs.
func OpenS3(c snapshots.Config, dir string) (Place, error) { return (&S3{config: c}).open(dir) }

// OpenS3WithoutSettings is for a fresh machine. It takes the options, such as s3_ca, from the file of the secrets.
func OpenS3WithoutSettings(url, dir string) (Place, error) {
	s := &S3{config: snapshots.DefaultConfig(), optionsFile: secret.File(dir)}
	if err := secret.LoadOthers(dir, &s.config); err != nil {
		return Place{}, err
	}
	if err := s.config.Validate(); err != nil {
		return Place{}, fmt.Errorf("%s: %w", s.optionsFile, err)
	}
	s.config.S3 = url
	return s.open(dir)
}

var lookups = map[string]minio.BucketLookupType{snapshots.LookupDNS: minio.BucketLookupDNS, snapshots.LookupPath: minio.BucketLookupPath}

func (s *S3) open(dir string) (_ Place, err error) {
	s.config = s.inherited.FillConfig(s.config)
	if s.bucket, err = snapshots.ParseBucket(s.config.S3); err != nil {
		return Place{}, err
	}
	if s.secrets, err = secret.Load(dir); err != nil {
		return Place{}, err
	}
	s.secrets = s.inherited.FillSecrets(s.secrets, s.config)
	keys, err := s.chooseCredentials(dir)
	if err != nil {
		return Place{}, err
	}
	transport, err := s.newTransport()
	if err != nil {
		return Place{}, err
	}
	s.client, err = minio.New(s.bucket.Server, &minio.Options{
		Creds:  keys,
		Secure: s.bucket.Secure, Region: s.config.S3Region, BucketLookup: lookups[s.config.S3Lookup], Transport: listChecker{transport}, MaxRetries: 3,
	})
	return Place{s.bucket.String(), s}, s.explain(err)
}

// chooseCredentials prefers keys to a role, as K3s does.
func (s *S3) chooseCredentials(dir string) (_ *credentials.Credentials, err error) {
	if s.secrets.S3AccessKey.IsSet() && s.secrets.S3SecretKey.IsSet() {
		return credentials.NewStaticV4(s.secrets.S3AccessKey.Reveal(), s.secrets.S3SecretKey.Reveal(), s.secrets.S3SessionToken.Reveal()), nil
	}
	if s.config.S3Metadata == "" {
		return nil, fmt.Errorf("S3 needs %s and %s in %s, or snapshots.s3_metadata for an IAM role: see docs/4-operate/snapshots.md#s3",
			secret.KeyS3AccessKey, secret.KeyS3SecretKey, secret.File(dir))
	}
	if s.role, err = newRole(s.config.S3Metadata); err != nil {
		return nil, err
	}
	return credentials.New(s.role), nil
}

// Timeout returns the time for one call to a place: the usual one, or snapshots.s3_timeout if that is longer.
func (p Place) Timeout(usual time.Duration) time.Duration {
	if s, is := p.Destination.(*S3); is {
		return max(usual, s.config.S3Timeout.Std())
	}
	return usual
}

// keepInBucket returns snapshots.s3_keep of the bucket among the places, or 0.
func keepInBucket(places []Place) int {
	for _, p := range places {
		if s, is := p.Destination.(*S3); is {
			return s.config.S3Keep
		}
	}
	return 0
}

func (s *S3) key(name string) string { return path.Join(s.bucket.Folder, name) }

// smallestPart is S3's limit. It allows 10,000 parts.
const smallestPart = 5 << 20

// Put stores the note of a suspect copy first, so that no list shows the copy without it. A bucket tells no SHA-256.
func (s *S3) Put(ctx context.Context, p snapshots.Parcel, r io.ReaderAt) (string, error) {
	if p.Doubt != "" {
		note := strings.NewReader(p.NoteText())
		if err := s.putObject(ctx, p.NoteName(), note, note.Size()); err != nil {
			return "", err
		}
	}
	return "", s.putObject(ctx, p.Name, r, p.Size)
}

// Hash returns "", because only a download shows what a bucket has.
func (s *S3) Hash(context.Context, string) (string, error) { return "", nil }

// putObject streams one part after the other. A bucket with Object Lock demands a checksum before each part.
// Only such a bucket gets it, because a part then leaves in one burst, however slowly r reads.
func (s *S3) putObject(ctx context.Context, name string, r io.ReaderAt, size int64) error {
	_, err := s.client.PutObject(ctx, s.bucket.Name, s.key(name), io.NewSectionReader(r, 0, size), size, minio.PutObjectOptions{NumThreads: 1})
	if strings.Contains(strings.ToLower(minio.ToErrorResponse(err).Message), "content-md5") {
		_, err = s.client.PutObject(ctx, s.bucket.Name, s.key(name), io.NewSectionReader(r, 0, size), size, minio.PutObjectOptions{PartSize: smallestPart, SendContentMd5: true})
	}
	return s.explain(err)
}

// Get reads a copy in one request.
func (s *S3) Get(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	body, info, _, err := minio.Core{Client: s.client}.GetObject(ctx, s.bucket.Name, s.key(name), minio.GetObjectOptions{})
	if err == nil && info.Size < 0 {
		err = errors.Join(errors.New("its answer has no size"), body.Close())
	}
	return body, info.Size, s.explain(err)
}

// Remove removes a copy, and then its note.
func (s *S3) Remove(ctx context.Context, p snapshots.Parcel) error {
	if err := s.removeObject(ctx, p.Name); err != nil || p.Doubt == "" {
		return err
	}
	return s.removeObject(ctx, p.NoteName())
}

// removeObject also removes the parts of an interrupted upload.
func (s *S3) removeObject(ctx context.Context, name string) error {
	_ = s.client.RemoveIncompleteUpload(ctx, s.bucket.Name, s.key(name)) // the credentials need not allow it
	if err := s.explain(s.client.RemoveObject(ctx, s.bucket.Name, s.key(name), minio.RemoveObjectOptions{})); !errors.Is(err, errNoCopy) {
		return err
	}
	return nil
}

// List also returns what others have put into the folder, such as K3s's snapshots.
func (s *S3) List(ctx context.Context) (files []snapshots.File, err error) {
	prefix, seen := strings.TrimPrefix(s.bucket.Folder+"/", "/"), 0
	notes := snapshots.DoubtNotes{}
	for object := range s.client.ListObjectsIter(ctx, s.bucket.Name, minio.ListObjectsOptions{Prefix: prefix}) {
		if object.Err != nil {
			return nil, s.explain(object.Err)
		}
		if seen++; seen > maxObjects {
			return nil, fmt.Errorf("it has more than %d objects: name a folder that has only backups", maxObjects)
		}
		name := strings.TrimPrefix(object.Key, prefix)
		if notes.Add(name) {
			continue
		}
		if name != "" && !strings.Contains(name, "/") && name == text.Line(name) {
			files = append(files, describeCopy(name, object.Size, object.LastModified))
		}
	}
	notes.Mark(files)
	return files, s.explain(ctx.Err())
}

// OpenHostBucket returns the bucket in a host's settings, or else the one that it has inherited. The list is empty if
// there is neither.
func OpenHostBucket(c snapshots.Config, files inherit.Files) ([]Place, error) {
	inherited, err := files.Bucket(c)
	if err != nil || c.S3 == "" && inherited.URL == "" {
		return nil, err
	}
	p, err := (&S3{config: c, inherited: inherited}).open(files.Dir)
	switch {
	case err == nil:
		return []Place{p}, nil
	case inherited.URL != "":
		return nil, fmt.Errorf("this host has inherited the bucket %s: %w", inherited.URL, err)
	}
	return nil, err
}

// OpenNamedBucket opens the URL that the owner has typed. Inherited keys and options count only for their own server.
func OpenNamedBucket(url string, c snapshots.Config, files inherit.Files) (Place, error) {
	inherited, _ := files.Bucket(c) // a damaged file must not prevent a restore with the host's own keys
	if !isSameServer(url, inherited.URL) {
		inherited = inherit.Bucket{}
	}
	c.S3 = url
	return (&S3{config: c, inherited: inherited}).open(files.Dir)
}

func isSameServer(url1, url2 string) bool {
	a, err1 := snapshots.ParseBucket(url1)
	b, err2 := snapshots.ParseBucket(url2)
	return err1 == nil && err2 == nil && a.Server == b.Server && a.Secure == b.Secure
}
