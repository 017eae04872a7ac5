package backup

import (
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"suffrage/snapshots"
)

func TestBareRefusalNamesTheOtherLookup(t *testing.T) {
	for _, c := range []struct{ server, lookup, code, want string }{
		{"s3.example:9000", "", "AccessDenied", "dns"},
		{"s3.example", "path", "NoSuchBucket", "dns"},
		{"s3.example", "dns", "NoSuchBucket", "path"},
		{"s3.example", "", "InvalidAccessKeyId", ""},
		{"192.0.2.1:9000", "", "AccessDenied", ""},
		{"s3.amazonaws.com", "", "AccessDenied", ""},
	} {
		s := S3{bucket: snapshots.Bucket{Server: c.server, Name: "backups"}, config: snapshots.Config{S3Lookup: c.lookup}}
		said := s.answerAdvice(minio.ErrorResponse{StatusCode: 403, Code: c.code})
		if _, got, _ := strings.Cut(said, "snapshots.s3_lookup "); got != c.want {
			t.Errorf("%+v: %s", c, said)
		}
	}
}
