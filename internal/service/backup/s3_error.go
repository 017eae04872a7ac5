package backup

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/xml"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/text"
	"suffrage/internal/host/secret"
	"suffrage/snapshots"
)

// explain names the cause of an error, and the setting that fixes it. It keeps no error of the library, because a
// server may quote the request.
func (s *S3) explain(err error) error {
	answer := minio.ToErrorResponse(err)
	switch {
	case err == nil, errors.Is(err, context.Canceled):
		return err
	case answer.Code == minio.NoSuchKey:
		return errNoCopy
	}
	if failed, is := errors.AsType[*url.Error](err); is {
		err = failed.Err // its URL would fill the message
	}
	said := strings.TrimSuffix(text.Clip(text.Line(s.role.redact(s.secrets.Redact(err.Error()))), 200), ".")
	if isPage(answer) {
		said = fmt.Sprintf("the server answers %d %s", answer.StatusCode, http.StatusText(answer.StatusCode))
	}
	if advice := cmp.Or(s.connectionAdvice(err), s.answerAdvice(answer)); advice != "" {
		said += ": " + advice
	}
	return errors.New(said)
}

func isPage(answer minio.ErrorResponse) bool { return strings.HasPrefix(answer.Message, "<") }

// howToSet says how to give an option a value on this machine.
func (s *S3) howToSet(key, value string) string {
	if s.optionsFile != "" {
		return fmt.Sprintf("write '%s: %s' into %s", key, value, s.optionsFile)
	}
	return fmt.Sprintf("run: %s", advice.Sudo("suffrage config set --local snapshots.%s %s", key, value))
}

func isA[E error](err error) bool {
	_, is := errors.AsType[E](err)
	return is
}

const notS3 = "that is no S3 server: correct the name and the port in snapshots.s3, or let the requests pass the proxy's login"

// connectionAdvice is for errors without an answer from an S3 server.
func (s *S3) connectionAdvice(err error) string {
	operation := ""
	if op, is := errors.AsType[*net.OpError](err); is {
		operation = op.Op
	}
	timeout, isNet := errors.AsType[net.Error](err)
	switch wrongName := isA[x509.HostnameError](err) || isA[*net.DNSError](err); {
	case errors.Is(err, errNoRoleKeys):
		return "give this machine an IAM role, or correct snapshots.s3_metadata"
	case operation == "proxyconnect", operation == "socks connect", errors.Is(err, errProxyRefuses):
		return "correct " + secret.KeyS3Proxy + ", or set it to " + secret.NoProxy
	case isA[x509.UnknownAuthorityError](err) && s.config.S3CA != "":
		return "snapshots.s3_ca has another CA: to trust this one, add its certificate to " + s.config.S3CA
	case isA[x509.UnknownAuthorityError](err):
		return "to trust its CA, copy the CA's certificate to /etc/suffrage/s3-ca.crt, and " + s.howToSet("s3_ca", "/etc/suffrage/s3-ca.crt")
	case wrongName && s.config.S3Lookup == snapshots.LookupDNS:
		return "if the server has no name for each bucket, " + s.howToSet("s3_lookup", snapshots.LookupPath)
	case isA[x509.HostnameError](err):
		return "write a name from the certificate into snapshots.s3. To accept any certificate, " + s.howToSet("s3_skip_verify", "true")
	case isA[x509.CertificateInvalidError](err):
		return "check this host's clock, or renew the server's certificate. To accept any certificate, " + s.howToSet("s3_skip_verify", "true")
	case errors.Is(err, http.ErrSchemeMismatch), isA[tls.RecordHeaderError](err):
		return "the server has no TLS at this port: begin snapshots.s3 with http://"
	case operation == "dial", wrongName:
		return "check that the server runs, and its name and port in snapshots.s3. If this host needs a proxy, set " + secret.KeyS3Proxy
	case isNet && timeout.Timeout():
		longer := min(24*time.Hour, max(30*time.Minute, 2*s.config.S3Timeout.Std()))
		return "check that this host reaches the server. If it is only slow, " + s.howToSet("s3_timeout", longer.String())
	case errors.Is(err, errWebPage), isA[xml.UnmarshalError](err), isA[*xml.SyntaxError](err):
		return notS3
	}
	return ""
}

// regionName keeps a server from putting anything else into a command.
var regionName = regexp.MustCompile(`^[A-Za-z0-9][\w-]{0,39}$`)

// answerAdvice is for the server's own errors. Providers agree on few codes, so it also reads their words.
func (s *S3) answerAdvice(answer minio.ErrorResponse) string {
	says := func(words ...string) bool {
		all := strings.ToLower(answer.Code + " " + answer.Message)
		return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(all, word) })
	}
	switch status := answer.StatusCode; {
	case status == 0:
		return ""
	case says("http request to an https server", "http request was sent to https port"):
		return "the server needs TLS: begin snapshots.s3 with https://"
	case status == http.StatusProxyAuthRequired:
		return "write the proxy's user and password into " + secret.KeyS3Proxy
	case status == http.StatusRequestEntityTooLarge:
		return "raise the limit for requests in the server or its reverse proxy to 32 MiB, such as nginx's client_max_body_size"
	case isPage(answer) && status >= http.StatusInternalServerError:
		return "a proxy does not reach the S3 server: check that the server runs"
	case isPage(answer), says("api port"):
		return notS3
	case says("virtual host", "virtual-host", "virtualhost", "path style", "path-style", "pathstyle"):
		return "the server wants the bucket in its name, so " + s.howToSet("s3_lookup", snapshots.LookupDNS)
	case says("requesttimetooskewed"):
		return "the clock of this host or of the server is wrong: check both with timedatectl"
	case says("expiredtoken", "invalidtoken", "tokenrefreshrequired") && s.role == nil:
		return "set a new " + secret.KeyS3SessionToken + ", or use keys that do not expire"
	case says("region", "redirect", "locationconstraint") && answer.Region != s.config.S3Region && regionName.MatchString(answer.Region):
		return "the bucket is in another region, so " + s.howToSet("s3_region", answer.Region)
	case says("region", "redirect", "locationconstraint"), status/100 == 3:
		return "correct snapshots.s3_region, or the server in snapshots.s3"
	case says("quota", "storagefull"), status == http.StatusInsufficientStorage:
		return "the bucket is full: free space there, and lower snapshots.s3_keep"
	case answer.Code == minio.NoSuchBucket:
		return "create it, or correct snapshots.s3" + s.lookupAdvice(answer)
	case answer.Code == minio.InvalidAccessKeyID && strings.HasPrefix(s.secrets.S3AccessKey.Reveal(), "ASIA") && !s.secrets.S3SessionToken.IsSet():
		return "this is a temporary key of Amazon's: set its " + secret.KeyS3SessionToken
	case status == http.StatusForbidden && s.role != nil:
		return "allow this machine's IAM role to list, read, write and delete in the bucket" + s.lookupAdvice(answer)
	case status == http.StatusForbidden, status == http.StatusUnauthorized:
		return fmt.Sprintf("check %s and %s, and what they may do", secret.KeyS3AccessKey, secret.KeyS3SecretKey) + s.lookupAdvice(answer)
	}
	return ""
}

// lookupAdvice adds a second cause to a refusal. A server that looks for the bucket in another part of the request may
// only say that access is denied, or that there is no such bucket.
func (s *S3) lookupAdvice(answer minio.ErrorResponse) string {
	server := url.URL{Host: s.bucket.Server}
	switch {
	case answer.Code != minio.AccessDenied && answer.Code != minio.NoSuchBucket:
		return ""
	case s3utils.IsVirtualHostSupported(server, s.bucket.Name): // these providers name the true cause
		return ""
	case s.config.S3Lookup == snapshots.LookupDNS:
		return ". If the server wants the bucket in the path, " + s.howToSet("s3_lookup", snapshots.LookupPath)
	case net.ParseIP(server.Hostname()) != nil: // an address has no place for the bucket
		return ""
	}
	return ". If the server wants the bucket in its name, " + s.howToSet("s3_lookup", snapshots.LookupDNS)
}
