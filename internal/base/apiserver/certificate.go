package apiserver

import (
	"net/http"

	"k8s.io/client-go/rest"
)

// ServerAs is Server with a client certificate in place of the kubeconfig's user. Both arguments are PEM.
func (c Config) ServerAs(cert, key []byte) (*rest.Config, error) {
	own, err := c.Server()
	if err != nil {
		return nil, err
	}
	cfg := rest.AnonymousClientConfig(own)
	cfg.CertData, cfg.KeyData = cert, key
	if c.Servers != nil {
		cfg.Wrap(func(rt http.RoundTripper) http.RoundTripper { return &turns{RoundTripper: rt, servers: c.Servers} })
	}
	return cfg, nil
}
