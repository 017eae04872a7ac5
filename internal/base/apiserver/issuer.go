package apiserver

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	api "k8s.io/client-go/tools/clientcmd/api"

	"suffrage/internal/base/durable"
	"suffrage/internal/base/poll"
)

// The service accounts of deploy/kubernetes-k3s.
const (
	ServerAccount    = "suffrage"
	StandbyAccount   = "suffrage-standby"
	authorityAccount = "suffrage-authority"
	spareAccount     = "suffrage-authority-spare"
)

// serverName is in the certificate of every API server of K3s, whatever its address.
const serverName = "kubernetes.default.svc"

// Issuer makes kubeconfigs for the hosts of a fleet.
type Issuer struct {
	// File is the issuer's own kubeconfig.
	File string
	// Servers are the addresses of all hosts that may have an API server.
	Servers   func() []string
	Namespace string
}

// session is an open connection of the issuer, or of an administrator.
type session struct {
	*Client
	cfg       *rest.Config
	namespace string
}

func (i Issuer) open() (session, error) {
	cfg, err := Config{Kubeconfig: i.File, Servers: i.Servers}.Server()
	if err != nil {
		return session{}, err
	}
	return openSession(cfg, i.Namespace)
}

func openSession(cfg *rest.Config, namespace string) (session, error) {
	if err := rest.LoadTLSFiles(cfg); err != nil {
		return session{}, fmt.Errorf("apiserver: read the kubeconfig's certificates: %w", err)
	}
	if len(cfg.CAData) == 0 {
		return session{}, errors.New("apiserver: the kubeconfig names no authority")
	}
	c, err := raw(cfg)
	return session{c, cfg, namespace}, err
}

// Begin gives the issuer access, by an administrator of the cluster. server is where the API server
// listens, such as https://10.0.0.1:6443; other ones listen on the same port.
func (i Issuer) Begin(ctx context.Context, admin *rest.Config, server string, validity time.Duration) error {
	s, err := openSession(admin, i.Namespace)
	if err != nil {
		return err
	}
	defer s.Close()
	return i.become(ctx, s, server, authorityAccount, validity)
}

// become replaces the issuer's kubeconfig by one of an account.
func (i Issuer) become(ctx context.Context, s session, server, account string, validity time.Duration) error {
	token, err := s.token(ctx, account, "", validity)
	if err != nil {
		return err
	}
	return i.save(server, s.cfg.CAData, token)
}

func (i Issuer) save(server string, ca []byte, token string) error {
	text, err := kubeconfig(server, ca, token)
	if err == nil {
		err = durable.WriteFile(i.File, text, 0o600)
	}
	if err != nil {
		return fmt.Errorf("apiserver: keep the authority's kubeconfig: %w", err)
	}
	return nil
}

// Refresh renews the issuer's token if that is due. It also takes K3s's current CA certificates from a
// server that the old ones still verify, as after k3s certificate rotate-ca.
func (i Issuer) Refresh(ctx context.Context, validity time.Duration) error {
	s, err := i.open()
	if err != nil {
		return err
	}
	defer s.Close()
	ca, err := Body(s.Verb("GET").AbsPath("/cacerts").Do(ctx))
	if failed := s.Failed("read K3s's CA", err, ""); err != nil && Away(failed) {
		return failed
	}
	if err == nil && !bytes.Equal(ca, s.cfg.CAData) && x509.NewCertPool().AppendCertsFromPEM(ca) {
		s.cfg.CAData = ca
		if err := i.save(s.cfg.Host, ca, s.cfg.BearerToken); err != nil {
			return err
		}
	}
	if ClaimsOf(s.cfg.BearerToken).Due(time.Now()) {
		return i.become(ctx, s, s.cfg.Host, authorityAccount, validity)
	}
	return nil
}

// Issue makes a kubeconfig for a host. Its token is bound to the Secret of id. With readOnly, only a server's may write.
func (i Issuer) Issue(ctx context.Context, id, host string, readOnly bool, validity time.Duration) ([]byte, error) {
	s, err := i.open()
	if err != nil {
		return nil, err
	}
	defer s.Close()
	account, secret := StandbyAccount, secretOf(id)
	servers, err := s.servers(ctx)
	if err == nil {
		err = s.create(ctx, "secrets", "Secret", secret)
	}
	switch {
	case apierrors.IsForbidden(err): // the rules are an older version's, where all hosts share one account
		account, secret = ServerAccount, ""
	case err != nil:
		return nil, err
	case !readOnly || slices.Contains(servers, host):
		account = ServerAccount
	}
	token, err := s.token(ctx, account, secret, validity)
	if err != nil {
		return nil, err
	}
	return kubeconfig(s.cfg.Host, s.cfg.CAData, token)
}

// IssueAsAdmin makes the kubeconfig of a server without the issuer. It fails for a host whose tokens are revoked.
func IssueAsAdmin(ctx context.Context, admin *rest.Config, namespace, id string, validity time.Duration) ([]byte, error) {
	s, err := openSession(admin, namespace)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	token, err := s.token(ctx, ServerAccount, secretOf(id), validity)
	if err != nil {
		return nil, err
	}
	return kubeconfig(s.cfg.Host, s.cfg.CAData, token)
}

// Revoke ends the tokens of one host. The API server remembers a good token for ten seconds.
func (i Issuer) Revoke(ctx context.Context, id string) error {
	s, err := i.open()
	if err != nil {
		return err
	}
	defer s.Close()
	return s.delete(ctx, "secrets", secretOf(id))
}

// RevokeAll ends every token of every account, also those that somebody made with a copy of the issuer's.
// The issuer has a token that works at each step, so an interrupted run can be repeated.
func (i Issuer) RevokeAll(ctx context.Context, validity time.Duration) error {
	for _, account := range []string{spareAccount, authorityAccount} {
		err := i.retry(ctx, func(s session) error {
			if ClaimsOf(s.cfg.BearerToken).Account == account {
				return nil
			}
			if err := s.recreate(ctx, account); err != nil {
				return err
			}
			return i.become(ctx, s, s.cfg.Host, account, validity)
		})
		if err != nil {
			return err
		}
	}
	return i.retry(ctx, func(s session) error {
		if err := s.delete(ctx, "serviceaccounts", spareAccount); err != nil {
			return err
		}
		return errors.Join(s.recreate(ctx, ServerAccount), s.recreate(ctx, StandbyAccount))
	})
}

// retry repeats a step while an API server does not know a new account yet.
func (i Issuer) retry(ctx context.Context, step func(session) error) error {
	for {
		s, err := i.open()
		if err != nil {
			return err
		}
		err = step(s)
		s.Close()
		if !apierrors.IsUnauthorized(err) || !poll.Sleep(ctx, 200*time.Millisecond) {
			return err
		}
	}
}

// Cluster names the cluster: it is ClusterOf the authority of its API servers.
func (i Issuer) Cluster() (string, error) {
	own, err := Config{Kubeconfig: i.File}.Server()
	if err != nil {
		return "", err
	}
	return ClusterOf(own.CAData), nil
}

// ClusterOf names a cluster by the certificate of its authority, as K3s's tokens do.
func ClusterOf(ca []byte) string {
	sum := sha256.Sum256(ca)
	return hex.EncodeToString(sum[:])
}

// Readable reports whether this process has a kubeconfig to issue from.
func (i Issuer) Readable() bool {
	_, err := os.Stat(i.File)
	return err == nil
}

func kubeconfig(server string, ca []byte, token string) ([]byte, error) {
	const fleet = "fleet"
	c := api.NewConfig()
	c.Clusters[fleet] = &api.Cluster{Server: server, TLSServerName: serverName, CertificateAuthorityData: ca}
	c.AuthInfos[ServerAccount] = &api.AuthInfo{Token: token}
	c.Contexts[fleet] = &api.Context{Cluster: fleet, AuthInfo: ServerAccount}
	c.CurrentContext = fleet
	return clientcmd.Write(*c)
}

// AsAdmin returns the credentials of a kubeconfig for any API server that this Config reaches.
func (c Config) AsAdmin(file string) (*rest.Config, error) {
	own, err := c.Server()
	if err != nil {
		return nil, err
	}
	admin, err := Config{Kubeconfig: file, Servers: c.Servers}.Server()
	if err != nil {
		return nil, err
	}
	admin.Host, admin.ServerName = own.Host, own.ServerName
	return admin, nil
}
