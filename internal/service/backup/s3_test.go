package backup

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"suffrage/fitness"
	"suffrage/internal/host/secret"
	"suffrage/internal/service/backup/s3test"
	"suffrage/snapshots"
)

func secrets(t *testing.T, access, key string, more ...string) (dir string) {
	dir = t.TempDir()
	must(t, os.WriteFile(secret.File(dir), fmt.Appendf(nil, "s3_access_key: %s\ns3_secret_key: %s\n%s", access, key, strings.Join(more, "\n")), 0o600))
	return dir
}

// Only the host's secrets are credentials, and a server that quotes them does not get them into an error.
func TestS3Credentials(t *testing.T) {
	var calls atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		calls.Add(1)
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, "<Error><Code>AccessDenied</Code><Message>%s \u202e</Message></Error>", req.Header.Get("Authorization"))
	}))
	defer server.Close()
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD"} {
		t.Setenv(name, "from-the-environment")
	}
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", server.URL)
	if _, err := OpenS3(snapshots.Config{S3: server.URL + "/bucket"}, t.TempDir()); err == nil || !strings.Contains(err.Error(), "S3 needs s3_access_key") || calls.Load() > 0 {
		t.Errorf("without secrets: %v, after %d requests", err, calls.Load())
	}
	p, err := OpenS3(snapshots.Config{S3: server.URL + "/bucket"}, secrets(t, "my-access", "my-secret"))
	must(t, err)
	if err := put(t, p, nameOf("h1", 1), "x"); err == nil || !strings.Contains(err.Error(), "Credential=[hidden]/") || strings.Contains(err.Error(), "\u202e") {
		t.Errorf("refused: %v", err)
	}
}

// Amazon and Backblaze answer so for a bucket with Object Lock.
func TestS3ObjectLock(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Header.Get("Content-MD5") != "ndTkYSaMgDT1yFZOFVxnpg==" { // of x
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, "<Error><Code>InvalidRequest</Code><Message>Content-MD5 OR x-amz-checksum- HTTP header is required</Message></Error>")
		}
	}))
	defer server.Close()
	p, err := OpenS3(snapshots.Config{S3: server.URL + "/bucket", S3Region: "eu"}, secrets(t, "my-access", "my-secret"))
	must(t, err)
	must(t, put(t, p, nameOf("h1", 1), "x"))
}

func refusal(status int, code, message, more string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message>%s</Error>", code, message, more)
	}
}

func page(status int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprint(w, "<html><head><title>nginx</title></head></html>")
	}
}

func emptyBucket(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<ListBucketResult/>") }

func list(ctx context.Context, c snapshots.Config, dir string) error {
	p, err := OpenS3(c, dir)
	if err == nil {
		_, err = p.List(ctx)
	}
	return err
}

func wantError(t *testing.T, why string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && (!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2")) {
		t.Errorf("%s: got %v, want %q", why, err, want)
	}
}

func TestS3Refusals(t *testing.T) {
	for _, tt := range []struct {
		why    string
		answer http.HandlerFunc
		want   string
	}{
		{"another region", refusal(400, "AuthorizationHeaderMalformed", "the region 'eu' is wrong", "<Region>garage</Region>"), "snapshots.s3_region garage"},
		{"a region that is a command", refusal(400, "InvalidRegion", "", "<Region>a; reboot</Region>"), "correct snapshots.s3_region"},
		{"Cloudflare's regions", refusal(400, "InvalidRegionName", "Must be one of: weur, auto", ""), "correct snapshots.s3_region"},
		{"another endpoint", refusal(301, "PermanentRedirect", "Use the specified endpoint.", ""), "the server in snapshots.s3"},
		{"no bucket in the path", refusal(403, "SecondLevelDomainForbidden", "Please use virtual hosted style to access.", ""), "snapshots.s3_lookup dns"},
		{"a wrong clock", refusal(403, "RequestTimeTooSkewed", "The difference is too large.", ""), "clock"},
		{"an old token", refusal(400, "InvalidToken", "hunter2 is malformed.", ""), "a new s3_session_token"},
		{"a full bucket", refusal(403, "QuotaExceeded", "", ""), "snapshots.s3_keep"},
		{"no bucket", refusal(404, "NoSuchBucket", "", ""), "create it"},
		{"a wrong key", refusal(403, "SignatureDoesNotMatch", "", ""), "check s3_access_key and s3_secret_key"},
		{"MinIO's console", refusal(400, "InvalidArgument", "S3 API Requests must be made to API port.", ""), "the port in snapshots.s3"},
		{"a login page", page(200), "no S3 server"},
		{"a reverse proxy's limit", page(413), "answers 413 Request Entity Too Large: raise the limit"},
		{"a proxy's password", page(407), "password into s3_proxy"},
	} {
		server := httptest.NewServer(tt.answer)
		err := list(t.Context(), snapshots.Config{S3: server.URL + "/bucket", S3Region: "eu"}, secrets(t, "my-access", "my-secret", "s3_session_token: hunter2"))
		wantError(t, tt.why, err, tt.want)
		server.Close()
	}
}

// newTLSServer also returns the files of its certificate, which is its own CA, and of its key.
func newTLSServer(t *testing.T) (server *httptest.Server, cert, key string) {
	server = httptest.NewUnstartedServer(http.HandlerFunc(emptyBucket))
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	private, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	dir := t.TempDir()
	cert, key = filepath.Join(dir, "ca.crt"), filepath.Join(dir, "key")
	must(t, err, os.WriteFile(cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o644),
		os.WriteFile(key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))
	return server, cert, key
}

// newProxy connects every CONNECT to one server, and ignores its target. It returns the setting for it.
func newProxy(t *testing.T, to string) string {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		server, err := net.Dial("tcp", to)
		if err != nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		defer server.Close()
		client, _, _ := http.NewResponseController(w).Hijack() // HTTP/1 allows it
		defer client.Close()
		fmt.Fprint(client, "HTTP/1.1 200 OK\r\n\r\n")
		go io.Copy(client, server)
		_, _ = io.Copy(server, client)
	}))
	t.Cleanup(proxy.Close)
	return "s3_proxy: " + proxy.URL
}

func TestS3Connections(t *testing.T) {
	type config = snapshots.Config
	serve := func(h http.HandlerFunc) string {
		server := httptest.NewServer(h)
		t.Cleanup(server.Close)
		return server.Listener.Addr().String()
	}
	server, ca, key := newTLSServer(t)
	secure, plain := server.Listener.Addr().String(), serve(emptyBucket)
	dnsOnly := serve(func(w http.ResponseWriter, req *http.Request) {
		if req.Host != "bucket.s3.test" || req.Header.Get("X-Amz-Security-Token") != "hunter2" {
			w.WriteHeader(http.StatusForbidden)
		}
		emptyBucket(w, req)
	})
	for _, tt := range []struct {
		why          string
		config       config
		secret, want string
	}{
		{"an unknown CA", config{S3: "https://" + secure}, "", "config set --local snapshots.s3_ca /etc/suffrage/s3-ca.crt"},
		{"a private CA", config{S3: "https://" + secure, S3CA: ca}, "s3_proxy: none", ""},
		{"any certificate", config{S3: "https://" + secure, S3SkipVerify: true}, "", ""},
		{"no CA in the file", config{S3: "https://" + secure, S3CA: key}, "", "has no certificate"},
		{"no file", config{S3: "https://" + secure, S3CA: ca + ".none"}, "", "snapshots.s3_ca: "},
		{"a proxy", config{S3: "https://example.com", S3CA: ca}, newProxy(t, secure), ""},
		{"another name", config{S3: "https://s3.test", S3CA: ca}, newProxy(t, secure), "a name from the certificate"},
		{"no name for the bucket", config{S3: "https://s3.test", S3CA: ca, S3Lookup: "dns"}, newProxy(t, secure), "snapshots.s3_lookup path"},
		{"the bucket in the name, and a token", config{S3: "http://s3.test", S3Lookup: "dns"}, "s3_session_token: hunter2\ns3_proxy: http://" + dnsOnly, ""},
		{"a proxy that refuses", config{S3: "https://s3.test"}, "s3_proxy: http://me:hunter2@" + serve(page(407)), "407 Proxy Authentication Required: correct s3_proxy"},
		{"a proxy without a scheme", config{S3: "https://" + secure}, "s3_proxy: me:hunter2@proxy", "no URL of a proxy"},
		{"TLS to a plain server", config{S3: "https://" + plain}, "", "with http://"},
		{"no TLS to a server with it", config{S3: "http://" + secure}, "", "with https://"},
	} {
		t.Run(tt.why, func(t *testing.T) {
			t.Parallel() // the library waits between its attempts
			tt.config.S3, tt.config.S3Region = tt.config.S3+"/bucket", "eu"
			wantError(t, tt.why, list(t.Context(), tt.config, secrets(t, "my-access", "my-secret", tt.secret)), tt.want)
		})
	}
}

func TestS3NetworkErrors(t *testing.T) {
	s := &S3{config: snapshots.Config{S3Timeout: fitness.Duration(time.Hour)}}
	for want, err := range map[string]error{
		"its name and port in snapshots.s3": &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED},
		"correct s3_proxy":                  &net.OpError{Op: "proxyconnect", Err: &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}},
		"with http://":                      tls.RecordHeaderError{},
		"snapshots.s3_timeout 2h":           context.DeadlineExceeded,
		"renew the server's certificate":    x509.CertificateInvalidError{Reason: x509.Expired},
	} {
		wantError(t, err.Error(), s.explain(&url.Error{Op: "Put", Err: err}), want)
	}
	if p := (Place{Destination: s}); p.Timeout(time.Minute) != time.Hour || p.Timeout(2*time.Hour) != 2*time.Hour {
		t.Error("s3_timeout must raise a timeout, and lower none")
	}
}

func TestS3WithoutSettings(t *testing.T) {
	server, ca, _ := newTLSServer(t)
	for option, want := range map[string]string{"": "write 's3_ca: ", "s3_ca: " + ca: "", "s3_lookup: host": "auto, dns or path", "s3_metadata: true": "http://ADDRESS", "s3_keep: hunter2": "wrong type"} {
		p, err := OpenS3WithoutSettings(server.URL+"/bucket", secrets(t, "my-access", "my-secret", "s3_region: eu", option))
		if err == nil {
			_, err = p.List(t.Context())
		}
		wantError(t, option, err, want)
	}
}

func TestBucketKeepsItsOwnNumber(t *testing.T) {
	var s state
	for i := range int64(4) {
		s.add(receipt{Place: "h2", Name: nameOf("h1", i), Intact: true})
		s.add(receipt{Place: "https://s3.test/bucket", Name: nameOf("h1", i), Intact: true})
	}
	for inBucket, want := range map[int]int{0: 2 + 2, 1: 2 + 3, 4: 2 + 0} {
		if old := s.expired(2, inBucket); len(old) != want {
			t.Errorf("s3_keep %d: %+v expired, want %d", inBucket, old, want)
		}
	}
}

func TestS3Server(t *testing.T) {
	program, dir := s3test.Program(t, "make fleet"), t.TempDir()
	must(t, os.WriteFile(dir+"/s3.json", []byte(s3test.Users), 0o600))
	ip := fmt.Sprintf("127.80.%d.%d", os.Getpid()>>8&255, os.Getpid()&255)
	args, server := s3test.Args(ip, dir)
	_, ca, key := newTLSServer(t) // for example.com and its subdomains, which only the proxy leads here
	weed := exec.CommandContext(t.Context(), program, append(args, "-s3.port.https=8443", "-s3.cert.file="+ca, "-s3.key.file="+key, "-s3.domainName=example.com")...)
	weed.Dir, weed.Stderr, weed.SysProcAttr = dir, t.Output(), &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, weed.Start())
	t.Cleanup(func() { _ = weed.Wait() }) // it was killed
	s3test.CreateBucket(t, server, func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	})
	type config = snapshots.Config
	open := func(c config, key string, more ...string) Place {
		p, err := OpenS3(c, secrets(t, s3test.AccessKey, key, more...))
		must(t, err)
		return p
	}
	const bucket, good = "/" + s3test.Bucket, s3test.SecretKey
	plain, secure, named, proxy := "http://"+server+bucket, "https://"+ip+":8443"+bucket, "https://example.com"+bucket, newProxy(t, ip+":8443")
	streams(t, open(config{S3: plain + "/fleet/one"}, good))
	conforms(t, open(config{S3: plain + "/fleet"}, good))
	conforms(t, open(config{S3: secure, S3SkipVerify: true}, good))
	conforms(t, open(config{S3: named + "/path", S3CA: ca}, good, proxy))
	conforms(t, open(config{S3: named + "/dns", S3CA: ca, S3Lookup: snapshots.LookupDNS}, good, proxy))
	for want, p := range map[string]Place{
		"check s3_access_key and s3_secret_key": open(config{S3: plain}, "wrong-key"),
		"snapshots.s3_ca":                       open(config{S3: named}, good, proxy),
		"a name from the certificate":           open(config{S3: secure, S3CA: ca}, good),
		"with http://":                          open(config{S3: "https://" + server + bucket}, good),
		"with https://":                         open(config{S3: "http://" + ip + ":8443" + bucket}, good),
	} {
		wantError(t, p.Name, put(t, p, nameOf("h1", 1), "x"), want)
	}
	_, err := open(config{S3: plain + "-none"}, good).List(t.Context())
	wantError(t, "no bucket", err, "create it")
}
