package apiserver

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	api "k8s.io/client-go/tools/clientcmd/api"

	"suffrage/internal/durable"
)

// The service accounts of deploy/kubernetes-k3s: the hosts', and that of the fleet's authority,
// which may only make tokens of both.
const (
	hostAccount      = "suffrage"
	authorityAccount = "suffrage-authority"
)

// serverName is in the certificate of every API server of K3s, whatever its address.
const serverName = "kubernetes.default.svc"

// Issuer makes kubeconfigs for the hosts of a fleet.
type Issuer struct {
	// File is the issuer's own kubeconfig. Its token is renewed with each one that it makes.
	File string
	// Servers are the addresses of all hosts that may have an API server.
	Servers   func() []string
	Namespace string
}

// Begin gives the issuer access, by an administrator of the cluster. server is where the API server
// listens, such as https://10.0.0.1:6443; other ones listen on the same port.
func (i Issuer) Begin(ctx context.Context, admin *rest.Config, server string, validity time.Duration) error {
	if err := rest.LoadTLSFiles(admin); err != nil {
		return fmt.Errorf("apiserver: read the administrator's certificates: %w", err)
	}
	if len(admin.CAData) == 0 {
		return errors.New("apiserver: the administrator's kubeconfig names no authority")
	}
	token, err := Token(ctx, admin, i.Namespace, authorityAccount, validity)
	if err != nil {
		return err
	}
	text, err := kubeconfig(server, admin.CAData, token)
	if err != nil {
		return err
	}
	return durable.WriteFile(i.File, text, 0o600)
}

// Issue makes a kubeconfig for a host. Its token is good for this long.
func (i Issuer) Issue(ctx context.Context, validity time.Duration) ([]byte, error) {
	own, err := Config{Kubeconfig: i.File, Servers: i.Servers}.Server()
	if err != nil {
		return nil, err
	}
	renewed, err := Token(ctx, own, i.Namespace, authorityAccount, validity)
	if err != nil {
		return nil, err
	}
	token, err := Token(ctx, own, i.Namespace, hostAccount, validity)
	if err != nil {
		return nil, err
	}
	text, err := kubeconfig(own.Host, own.CAData, renewed)
	if err != nil {
		return nil, err
	}
	if err := durable.WriteFile(i.File, text, 0o600); err != nil {
		return nil, fmt.Errorf("apiserver: renew the authority's kubeconfig: %w", err)
	}
	return kubeconfig(own.Host, own.CAData, token)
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
	c.AuthInfos[hostAccount] = &api.AuthInfo{Token: token}
	c.Contexts[fleet] = &api.Context{Cluster: fleet, AuthInfo: hostAccount}
	c.CurrentContext = fleet
	return clientcmd.Write(*c)
}
