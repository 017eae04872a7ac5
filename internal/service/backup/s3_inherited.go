package backup

import (
	"fmt"

	"suffrage/internal/service/inherit"
	"suffrage/snapshots"
)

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
