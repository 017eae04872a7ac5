package inherit

import (
	"cmp"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"path/filepath"

	"suffrage/fitness"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/host/secret"
	"suffrage/snapshots"
)

// maxCA bounds the certificates that travel, in bytes. All values have to fit into one answer of an agent.
const maxCA = 64 << 10

// Bucket is what travels of a host's settings and secrets for S3. It names no file and no metadata service: only a
// host's root may choose what the agent reads there, and whether it uses the machine's IAM role.
type Bucket struct {
	URL          string           `json:"url"`
	Region       string           `json:"region,omitempty"`
	Lookup       string           `json:"lookup,omitempty"`
	Timeout      fitness.Duration `json:"timeout,omitempty"`
	Keep         int              `json:"keep,omitempty"`
	SkipVerify   bool             `json:"skip_verify,omitempty"`
	CA           string           `json:"ca,omitempty"` // PEM
	AccessKey    string           `json:"access_key,omitempty"`
	SecretKey    string           `json:"secret_key,omitempty"`
	SessionToken string           `json:"session_token,omitempty"`
	Proxy        string           `json:"proxy,omitempty"`
}

// FillConfig returns the settings with the bucket's values in place of the unset ones.
func (b Bucket) FillConfig(c snapshots.Config) snapshots.Config {
	c.S3 = cmp.Or(c.S3, b.URL)
	c.S3Region = cmp.Or(c.S3Region, b.Region)
	c.S3Lookup = cmp.Or(c.S3Lookup, b.Lookup)
	c.S3Timeout = cmp.Or(c.S3Timeout, b.Timeout)
	c.S3Keep = cmp.Or(c.S3Keep, b.Keep)
	if b.SkipVerify && c.S3CA == "" {
		c.S3SkipVerify = true
	}
	return c
}

// FillSecrets is FillConfig for the secrets. A host with a key or a role of its own takes none of the bucket's keys.
func (b Bucket) FillSecrets(s secret.Secrets, c snapshots.Config) secret.Secrets {
	inherited := b.Secrets()
	if !s.S3AccessKey.IsSet() && !s.S3SecretKey.IsSet() && c.S3Metadata == "" {
		s.S3AccessKey, s.S3SecretKey, s.S3SessionToken = inherited.S3AccessKey, inherited.S3SecretKey, inherited.S3SessionToken
	}
	if !s.S3Proxy.IsSet() {
		s.S3Proxy = inherited.S3Proxy
	}
	return s
}

// Secrets returns the values that no output may show.
func (b Bucket) Secrets() secret.Secrets {
	return secret.Secrets{
		S3AccessKey: secret.New(b.AccessKey), S3SecretKey: secret.New(b.SecretKey),
		S3SessionToken: secret.New(b.SessionToken), S3Proxy: secret.New(b.Proxy),
	}
}

func (b Bucket) isValid() bool { return b.FillConfig(snapshots.DefaultConfig()).Validate() == nil }

// Bucket returns the inherited bucket. It is zero if there is none, or if the host's settings name their own.
// The error never quotes the file.
func (f Files) Bucket(own snapshots.Config) (Bucket, error) {
	if own.S3 != "" || f.Kept == "" {
		return Bucket{}, nil
	}
	path := filepath.Join(f.Kept, bucketFile)
	data, err := readPlainFile(path)
	if err != nil || data == nil {
		return Bucket{}, err
	}
	var b Bucket
	if json.Unmarshal(data, &b) != nil || !b.isValid() {
		return Bucket{}, fmt.Errorf("%s is damaged: set the bucket on this host, as docs/4-operate/snapshots.md#s3 shows", path)
	}
	return b, nil
}

// ForgetBucket deletes the inherited bucket, and reports whether there was one.
func (f Files) ForgetBucket() (had bool, err error) { return f.forget(bucketFile) }

// bucketToGive returns the bucket that this host uses. With an error it returns as much as it could read.
func (h *Heir) bucketToGive() (Bucket, error) {
	c := h.Snapshots()
	inherited, err := h.Bucket(c)
	if c = inherited.FillConfig(c); c.S3 == "" {
		return Bucket{}, err
	}
	s, err := secret.Load(h.Dir)
	s = inherited.FillSecrets(s, c)
	b := Bucket{
		URL: c.S3, Region: c.S3Region, Lookup: c.S3Lookup, Timeout: c.S3Timeout, Keep: c.S3Keep, SkipVerify: c.S3SkipVerify, CA: inherited.CA,
		AccessKey: s.S3AccessKey.Reveal(), SecretKey: s.S3SecretKey.Reveal(), SessionToken: s.S3SessionToken.Reveal(), Proxy: s.S3Proxy.Reveal(),
	}
	if err == nil && c.S3CA != "" {
		b.CA, err = readCertificates(c.S3CA)
	}
	return b, err
}

// readCertificates leaves out a private key in the same file.
func readCertificates(path string) (string, error) {
	data, err := config.ReadFile(path)
	var all []byte
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			all = append(all, pem.EncodeToMemory(block)...)
		}
	}
	if len(all) > maxCA {
		return "", fmt.Errorf("%s has more than %d KiB of certificates", path, maxCA>>10)
	}
	return string(all), err
}

// saveBucket keeps the first bucket that a voter gives. It replaces that of an earlier vote.
func (h *Heir) saveBucket(from string, b Bucket) error {
	if b.URL == "" || h.vote.got.Bucket.URL != "" || h.Snapshots().S3 != "" {
		return nil
	}
	data, err := json.Marshal(b)
	if err != nil || !b.isValid() {
		return errors.New("its settings for S3 are invalid")
	}
	if err := durable.WriteFile(filepath.Join(h.Kept, bucketFile), data, 0o600); err != nil {
		return err
	}
	h.vote.got.Bucket = b
	h.Log.Info("inherited the S3 bucket", "from", from, "bucket", b.URL)
	return nil
}
