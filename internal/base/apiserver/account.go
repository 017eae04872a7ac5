package apiserver

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"
)

func secretOf(id string) string { return "host-" + id }

// send makes a request in the session's namespace. The answer is decoded into into, unless that is nil.
func (s session) send(ctx context.Context, verb string, body, into any, path ...string) error {
	req := s.Verb(verb).AbsPath(append([]string{"/api/v1/namespaces", s.namespace}, path...)...)
	if body != nil {
		text, err := json.Marshal(body)
		if err != nil {
			return err
		}
		req.SetHeader("Content-Type", "application/json").Body(text)
	}
	said, err := Body(req.Do(ctx))
	if err != nil {
		return s.Failed(verb+" "+s.namespace+"/"+strings.Join(path, "/"), err, "")
	}
	if into == nil {
		return nil
	}
	return json.Unmarshal(said, into)
}

// create makes an empty object, unless it exists.
func (s session) create(ctx context.Context, plural, kind, name string) error {
	object := map[string]any{"apiVersion": "v1", "kind": kind, "metadata": map[string]string{"name": name}}
	if kind == "ServiceAccount" {
		object["automountServiceAccountToken"] = false
	}
	if err := s.send(ctx, "POST", object, nil, plural); !apierrors.IsAlreadyExists(err) {
		return err
	}
	return nil
}

func (s session) delete(ctx context.Context, plural, name string) error {
	if err := s.send(ctx, "DELETE", nil, nil, plural, name); !apierrors.IsNotFound(err) {
		return err
	}
	return nil
}

// recreate ends all tokens of an account, because they name its UID.
func (s session) recreate(ctx context.Context, account string) error {
	if err := s.delete(ctx, "serviceaccounts", account); err != nil {
		return err
	}
	return s.create(ctx, "serviceaccounts", "ServiceAccount", account)
}

// token makes a token of an account. It ends with the Secret, if one is named. The API server may shorten it.
func (s session) token(ctx context.Context, account, secret string, validity time.Duration) (string, error) {
	spec := map[string]any{"expirationSeconds": int(max(validity, 10*time.Minute).Seconds())}
	if secret != "" {
		spec["boundObjectRef"] = map[string]string{"apiVersion": "v1", "kind": "Secret", "name": secret}
	}
	var made struct{ Status struct{ Token string } }
	err := s.send(ctx, "POST", map[string]any{"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": spec}, &made, "serviceaccounts", account, "token")
	if err == nil && made.Status.Token == "" {
		err = fmt.Errorf("apiserver: make a token of %s/%s: the answer has none", s.namespace, account)
	}
	return made.Status.Token, err
}

// Claims are what a token says about itself. They are not verified.
type Claims struct {
	Account         string
	Issued, Expires time.Time
	// Bound: it ends with its host's Secret.
	Bound bool
}

// ClaimsOf reads a service account's token. Any other text has no claims.
func ClaimsOf(token string) Claims {
	var body struct {
		Sub      string
		Iat, Exp int64
		Private  struct{ Secret any } `json:"kubernetes.io"`
	}
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return Claims{}
	}
	text, err := base64.RawURLEncoding.DecodeString(parts[1])
	if err != nil || json.Unmarshal(text, &body) != nil || body.Exp == 0 {
		return Claims{}
	}
	return Claims{body.Sub[strings.LastIndex(body.Sub, ":")+1:], time.Unix(body.Iat, 0), time.Unix(body.Exp, 0), body.Private.Secret != nil}
}

// Due reports whether two thirds of the token's time are over. A host's certificate is renewed earlier,
// and brings a new token. So this matters if the API server grants less time than it is asked for.
func (c Claims) Due(now time.Time) bool {
	return !c.Expires.IsZero() && now.After(c.Expires.Add(-c.Expires.Sub(c.Issued)/3))
}

// ReadOnly reports whether the kubeconfig has a standby's token now.
func (c Config) ReadOnly() bool {
	cfg, err := c.Server()
	return err == nil && ClaimsOf(cfg.BearerToken).Account == StandbyAccount
}

// Rejected reports whether an API server refuses the credentials. It is false if none answers.
func Rejected(ctx context.Context, cfg *rest.Config) bool {
	c, err := raw(cfg)
	if err != nil {
		return false
	}
	defer c.Close()
	_, err = c.Verb("GET").AbsPath("/api").DoRaw(ctx)
	return apierrors.IsUnauthorized(err)
}
