package backup

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"suffrage/snapshots"
)

func serveURL(t *testing.T, h http.HandlerFunc) string {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server.URL
}

// metadataService answers as version 2 of EC2's does. It numbers its keys, and the first ones have expired.
func metadataService() http.HandlerFunc {
	var issued atomic.Int64
	return func(w http.ResponseWriter, req *http.Request) {
		switch {
		case req.Method == http.MethodPut:
			fmt.Fprint(w, "session")
		case req.Header.Get("X-Aws-Ec2-Metadata-Token") != "session":
			w.WriteHeader(http.StatusUnauthorized)
		case path.Base(req.URL.Path) == "security-credentials":
			fmt.Fprint(w, "backups")
		default:
			n := issued.Add(1)
			expires := time.Now().Add(time.Duration(2*n-3) * time.Hour).Format(time.RFC3339)
			fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":"ROLE%d","SecretAccessKey":"key","Token":"hunter2","Expiration":%q}`, n, expires)
		}
	}
}

// clearAWSVariables keeps the credentials of the machine out of a test.
func clearAWSVariables(t *testing.T) {
	for _, name := range []string{"WEB_IDENTITY_TOKEN_FILE", "CONTAINER_CREDENTIALS_RELATIVE_URI", "CONTAINER_CREDENTIALS_FULL_URI",
		"CONTAINER_AUTHORIZATION_TOKEN", "CONTAINER_AUTHORIZATION_TOKEN_FILE"} {
		t.Setenv("AWS_"+name, "")
	}
}

func TestS3Role(t *testing.T) {
	clearAWSVariables(t)
	var signed atomic.Value
	bucket := serveURL(t, func(w http.ResponseWriter, req *http.Request) {
		signed.Store(req.Header.Get("X-Amz-Security-Token") + " " + req.Header.Get("Authorization"))
		emptyBucket(w, req)
	})
	c := snapshots.Config{S3: bucket + "/bucket", S3Region: "eu", S3Metadata: serveURL(t, metadataService()) + "/"}
	p, err := OpenS3(c, t.TempDir())
	must(t, err)
	for _, key := range []string{"ROLE1", "ROLE2", "ROLE2"} {
		_, err := p.List(t.Context())
		if got := fmt.Sprint(signed.Load()); err != nil || !strings.HasPrefix(got, "hunter2 AWS4-HMAC-SHA256 Credential="+key) {
			t.Errorf("got %q, %v; want the key %s", got, err, key)
		}
	}
	must(t, list(t.Context(), c, secrets(t, "my-access", "my-secret")))
	if got := fmt.Sprint(signed.Load()); !strings.Contains(got, "my-access") {
		t.Errorf("the host's keys must win: %s", got)
	}
}

func TestS3RoleErrors(t *testing.T) {
	clearAWSVariables(t)
	bucket := serveURL(t, refusal(403, "AccessDenied", "hunter2 may not list", ""))
	other := serveURL(t, func(http.ResponseWriter, *http.Request) { t.Error("a request went to another server") })
	for want, metadata := range map[string]http.HandlerFunc{
		"give this machine an IAM role": http.NotFound,
		"IAM role to list, read":        metadataService(),
		"307 Temporary Redirect":        http.RedirectHandler(other, http.StatusTemporaryRedirect).ServeHTTP,
	} {
		c := snapshots.Config{S3: bucket + "/bucket", S3Metadata: serveURL(t, metadata)}
		wantError(t, want, list(t.Context(), c, t.TempDir()), want)
	}
	r, err := newRole(serveURL(t, http.NotFound))
	if err != nil {
		t.Fatal(err)
	}
	_, err = r.Client.Get(other)
	wantError(t, "another server", err, "not the address in the settings")
}
