package hostconfig

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/fleet/settings"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/owner/localk3s"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func TestS3Import(t *testing.T) {
	const ca, otherCA = "-----BEGIN CERTIFICATE-----\nYQ==\n-----END CERTIFICATE-----\n", "-----BEGIN CERTIFICATE-----\nYg==\n-----END CERTIFICATE-----\n"
	encode := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		switch req.URL.Path {
		case "/api/v1/namespaces/kube-system/secrets/s3":
			fmt.Fprintf(w, `{"data":{"etcd-s3-bucket":%q,"etcd-s3-access-key":"QQ==","etcd-s3-secret-key":"Uw==","etcd-s3-insecure":"","etcd-s3-endpoint-ca":%q,"etcd-s3-endpoint-ca-name":%q}}`,
				encode("hidden"), encode(ca), encode("cas"))
		case "/api/v1/namespaces/kube-system/configmaps/cas":
			fmt.Fprintf(w, `{"data":{"a.crt":%q}}`, otherCA)
		default:
			http.NotFound(w, req)
		}
	}))
	defer api.Close()
	s := settings.Default()
	s.Host, s.Dir, s.K3s.DataDir = "h1", t.TempDir(), t.TempDir()
	caFile := filepath.Join(s.K3s.DataDir, "server", "s3.pem")
	must(t, os.MkdirAll(filepath.Dir(localk3s.AdminKubeconfig(s)), 0o700))
	must(t, os.WriteFile(caFile, []byte(ca+"-----BEGIN PRIVATE KEY-----\nYw==\n-----END PRIVATE KEY-----\n"), 0o600))
	must(t, os.WriteFile(localk3s.AdminKubeconfig(s), fmt.Appendf(nil, "{current-context: a, contexts: [{name: a, context: {cluster: a}}], clusters: [{name: a, cluster: {server: %q}}]}", api.URL), 0o600))

	const usual = "etcd-s3=true,etcd-s3-bucket=b,etcd-s3-access-key=A,etcd-s3-secret-key=S,"
	for _, tt := range []struct{ flags, want, ca string }{
		{usual, "map[snapshots.s3:https://s3.amazonaws.com/b snapshots.s3_region:us-east-1] map[s3_access_key:A s3_secret_key:S]", ""},
		{usual + "etcd-s3-endpoint=nas:9000,etcd-s3-insecure=true,etcd-s3-folder=/k3s/home/", "s3:http://nas:9000/b/k3s/home ", ""},
		{usual + "etcd-s3-endpoint=https://nas/", "s3:https://nas/b ", ""},
		{usual + "etcd-s3-region=auto", "s3_region:auto", ""},
		{usual + "etcd-s3-endpoint-ca=" + caFile, "s3_ca:" + s.Dir + "/s3-ca.crt", ca},
		{usual + "etcd-s3-endpoint-ca=s3.pem " + encode(otherCA), "s3_ca:", ca + otherCA},
		{usual + "etcd-s3-endpoint-ca=none.pem,etcd-s3-skip-ssl-verify=true", "s3_skip_verify:true", ""},
		{usual + "etcd-s3-bucket-lookup-type=DNS", "s3_lookup:dns", ""},
		{usual + "etcd-s3-endpoint=oss.aliyun.test", "s3_lookup:dns", ""},
		{usual + "etcd-s3-endpoint=oss.aliyun.test,etcd-s3-bucket-lookup-type=path", "s3_lookup:path", ""},
		{usual + "etcd-s3-session-token=T,etcd-s3-proxy=none", "s3_proxy:none s3_secret_key:S s3_session_token:T", ""},
		{usual + "etcd-s3-timeout=90s", "s3_timeout:1m30s", ""},
		{usual + "etcd-snapshot-retention=9", "s3_keep:9", ""},
		{usual + "etcd-snapshot-retention=9,etcd-s3-retention=30", "s3_keep:30", ""},
		{usual + "etcd-s3-retention=0", "s3_keep:1000", ""},
		{"etcd-s3=true,etcd-s3-config-secret=s3,etcd-s3-region=us-east-1,etcd-s3-retention=3", "s3:https://s3.amazonaws.com/hidden ", ca + otherCA},
		{usual + "etcd-s3-config-secret=s3", "s3.amazonaws.com/b ", ""},

		{"etcd-s3-bucket=b", "error: no K3s server here has etcd-s3", ""},
		{usual + "etcd-s3=false", "error: no K3s server here has etcd-s3", ""},
		{"etcd-s3=true", "error: K3s has etcd-s3, but no etcd-s3-bucket", ""},
		{"etcd-s3=true,etcd-s3-bucket=b", "error: K3s's options have no keys", ""},
		{"etcd-s3=true,etcd-s3-config-secret=none", "error: K3s's options are in the Secret none", ""},
		{usual + "etcd-s3-endpoint-ca=" + encode("text"), "error: etcd-s3-endpoint-ca has no certificate", ""},
		{usual + "etcd-s3-proxy=proxy:3128", "error: s3_proxy is no URL", ""},
		{usual + "etcd-s3-folder=a b", "snapshots.s3: found another text", ""},
	} {
		given := k3sconfig.Settings{}
		for pair := range strings.SplitSeq(tt.flags, ",") {
			flag, value, _ := strings.Cut(pair, "=")
			given[flag] = append(given[flag], k3sconfig.Setting{Value: value})
		}
		options, err := k3sS3Of(given)
		must(t, err)
		p, err := planS3Import(t.Context(), s, options)
		got := fmt.Sprint(p.settings.Set, p.secrets.Set)
		if err != nil {
			got = "error: " + err.Error()
		}
		if !strings.Contains(got, tt.want) || string(p.ca) != tt.ca || strings.Contains(p.String(), ": S\n") {
			t.Errorf("%s:\n got %s and %q\nwant %s and %q", tt.flags, got, p.ca, tt.want, tt.ca)
		}
	}
}

// A plan connects to nothing.
func TestS3ImportOffersTheRole(t *testing.T) {
	s := settings.Default()
	s.Host, s.Dir = "h1", t.TempDir()
	if _, err := planS3Import(t.Context(), s, k3sS3{"bucket": "b"}); err == nil || !strings.Contains(err.Error(), "config set --local snapshots.s3_metadata ") {
		t.Errorf("without the setting: %v", err)
	}
	metadata := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the plan asks for keys") }))
	defer metadata.Close()
	s.Snapshots.S3Metadata = metadata.URL
	if p, err := planS3Import(t.Context(), s, k3sS3{"bucket": "b"}); err != nil || p.settings.Touches("snapshots.s3_metadata") {
		t.Errorf("with the setting: %v, %v", p.settings, err)
	}
}
