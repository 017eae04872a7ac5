package backup

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/httpclient"
	"suffrage/internal/host/secret"
)

// RoleCommand lets a machine in Amazon's EC2 use its IAM role. Suffrage only prints it: on other networks anybody
// may answer at that address.
var RoleCommand = advice.Sudo("suffrage config set --local snapshots.s3_metadata %s", credentials.DefaultIAMRoleEndpoint)

// metadataTimeout bounds one request to the metadata service. The library does not pass the caller's deadline on.
const metadataTimeout = 5 * time.Second

var errNoRoleKeys = errors.New("the metadata service gives no keys")

// role gets the temporary keys of the machine's IAM role. The library asks again before they expire.
type role struct {
	credentials.IAM
	keys atomic.Pointer[secret.Secrets] // the newest, to hide them in errors
}

// newRole does not connect yet.
func newRole(metadata string) (*role, error) {
	u, err := url.Parse(metadata)
	if err != nil || u.Host == "" { // the library would use its own default
		return nil, errors.New("snapshots.s3_metadata is no URL: write http://ADDRESS")
	}
	client := httpclient.New(metadataTimeout, httpclient.Options{SingleUse: true}) // a proxy would answer with its own role
	client.Transport = singleHostTransport{u.Host, client.Transport}
	return &role{IAM: credentials.IAM{Endpoint: u.Scheme + "://" + u.Host, Client: client}}, nil
}

// RetrieveWithCredContext asks the metadata service.
func (r *role) RetrieveWithCredContext(c *credentials.CredContext) (credentials.Value, error) {
	v, err := r.IAM.RetrieveWithCredContext(c)
	if err != nil {
		return v, fmt.Errorf("%w: %v", errNoRoleKeys, err) // not wrapped, or it would read as the bucket's error
	}
	r.keys.Store(&secret.Secrets{S3AccessKey: secret.New(v.AccessKeyID), S3SecretKey: secret.New(v.SecretAccessKey), S3SessionToken: secret.New(v.SessionToken)})
	return v, nil
}

// redact hides the role's keys. A nil role has none.
func (r *role) redact(text string) string {
	if r == nil || r.keys.Load() == nil {
		return text
	}
	return r.keys.Load().Redact(text)
}

// singleHostTransport refuses other hosts. One of AWS's variables would lead the library there.
type singleHostTransport struct {
	host string
	next http.RoundTripper
}

func (t singleHostTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.URL.Host != t.host {
		return nil, errors.New("that is not the address in the settings")
	}
	return t.next.RoundTrip(req)
}
