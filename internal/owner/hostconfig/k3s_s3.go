package hostconfig

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/secret"
	"suffrage/internal/host/services"
	"suffrage/internal/k3s/k3sconfig"
	"suffrage/internal/rules/distro"
	"suffrage/snapshots"
)

// k3sS3 are K3s's options for S3, by their names after "etcd-s3-". Its flags and its Secret use the same names.
// K3s's pkg/etcd/s3 is the source of what they mean.
type k3sS3 map[string]string

// k3sReadTimeout bounds each read of K3s's unit or Secret.
const k3sReadTimeout = 10 * time.Second

const k3sS3Prefix = "etcd-s3-"

var k3sS3Defaults = k3sS3{"endpoint": "s3.amazonaws.com", "region": "us-east-1"}

// k3sS3Of returns the options for S3 in K3s's settings, or nil if K3s does not use S3.
func k3sS3Of(given k3sconfig.Settings) (k3sS3, error) {
	if on, err := given.On("etcd-s3"); !on {
		return nil, err
	}
	o := k3sS3{"retention": given.Last("etcd-snapshot-retention").Value}
	for flag := range given {
		if name, is := strings.CutPrefix(flag, k3sS3Prefix); is {
			o[name] = given.Last(flag).Value
		}
	}
	return o, nil
}

// findK3sS3 reads the options of this host's K3s server, also if K3s is only a client of Suffrage's etcd.
func findK3sS3(ctx context.Context, s settings.Settings) (k3sS3, error) {
	if !s.Distro().Embedded && !durable.Exists(s.K3s.DataDir) {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, k3sReadTimeout)
	defer cancel()
	unit := distro.K3s.ServerUnit
	if s.Distro().Embedded {
		unit = cmp.Or(s.Agent.Unit, unit)
	}
	k3s, err := services.ReadK3sUnit(ctx, services.LocalManager(), unit)
	if err != nil || k3s.Loaded != "loaded" {
		return nil, err
	}
	given, err := k3s.Settings(s.K3s.ConfigDir)
	if err != nil {
		return nil, err
	}
	return k3sS3Of(given)
}

func (o k3sS3) value(name string) string { return cmp.Or(o[name], k3sS3Defaults[name]) }

func (o k3sS3) isOn(name string) bool {
	on, _ := strconv.ParseBool(o[name]) // K3s ignores another word in its Secret
	return on
}

// secretName returns the Secret that has the options. K3s ignores it if any flag but the retention is set.
func (o k3sS3) secretName() string {
	texts := []string{"access-key", "bucket", "bucket-lookup-type", "endpoint", "endpoint-ca", "folder", "proxy", "region", "secret-key", "session-token"}
	timeout, _ := time.ParseDuration(cmp.Or(o["timeout"], "5m"))
	if slices.ContainsFunc(texts, func(name string) bool { return o.value(name) != k3sS3Defaults[name] }) ||
		o.isOn("insecure") || o.isOn("skip-ssl-verify") || timeout != 5*time.Minute {
		return ""
	}
	return o["config-secret"]
}

// readK3sSecret returns the options in a Secret. It writes the CAs as the flag has them.
func readK3sSecret(ctx context.Context, server apiserver.Config, name string) (k3sS3, error) {
	ctx, cancel := context.WithTimeout(ctx, k3sReadTimeout)
	defer cancel()
	admin, err := server.Server()
	if err != nil {
		return nil, err
	}
	data, err := apiserver.SystemSecret(ctx, admin, name)
	if err != nil {
		return nil, err
	}
	o, cas := k3sS3{}, data[k3sS3Prefix+"endpoint-ca"]
	for key, value := range data {
		if name, is := strings.CutPrefix(key, k3sS3Prefix); is {
			o[name] = string(value)
		}
	}
	if name := o["endpoint-ca-name"]; name != "" {
		more, err := apiserver.SystemConfigMap(ctx, admin, name)
		if err != nil {
			return nil, err
		}
		for _, key := range slices.Sorted(maps.Keys(more)) {
			cas = append(append(cas, '\n'), more[key]...)
		}
	}
	o["endpoint-ca"] = base64.StdEncoding.EncodeToString(cas)
	return o, nil
}

// certificates returns the CAs as PEM. The option has paths, or files in base64. It leaves out keys in these files.
func (o k3sS3) certificates(k3sDataDir string) (all []byte, err error) {
	if o.isOn("skip-ssl-verify") {
		return nil, nil
	}
	sources := strings.Fields(o["endpoint-ca"])
	for _, source := range sources {
		data, notInline := base64.StdEncoding.DecodeString(source)
		if notInline != nil {
			if !filepath.IsAbs(source) {
				source = filepath.Join(k3sDataDir, "server", source) // K3s's working directory
			}
			if data, err = config.ReadFile(source); err != nil {
				return nil, fmt.Errorf("etcd-s3-endpoint-ca: %w", err)
			}
		}
		for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
			if block.Type == "CERTIFICATE" {
				all = append(all, pem.EncodeToMemory(block)...)
			}
		}
	}
	if len(sources) > 0 && all == nil {
		return nil, errors.New("etcd-s3-endpoint-ca has no certificate")
	}
	return all, nil
}

// settings returns the values of all of Suffrage's keys for S3 but s3_ca. An empty one is unset.
func (o k3sS3) settings() map[string]string {
	server := o.value("endpoint")
	switch {
	case strings.Contains(server, "://"):
	case o.isOn("insecure"):
		server = "http://" + server
	default:
		server = "https://" + server
	}
	values := map[string]string{
		"snapshots.s3":        strings.TrimSuffix(server, "/") + path.Join("/", o["bucket"], o["folder"]),
		"snapshots.s3_region": o.value("region"), "snapshots.s3_lookup": "", "snapshots.s3_skip_verify": "", "snapshots.s3_timeout": "", "snapshots.s3_keep": "",
	}
	if lookup := strings.ToLower(o["bucket-lookup-type"]); lookup == snapshots.LookupDNS || lookup == snapshots.LookupPath {
		values["snapshots.s3_lookup"] = lookup
	} else if strings.Contains(server, "aliyun") {
		values["snapshots.s3_lookup"] = snapshots.LookupDNS
	}
	if o.isOn("skip-ssl-verify") {
		values["snapshots.s3_skip_verify"] = "true"
	}
	if timeout, _ := time.ParseDuration(o["timeout"]); timeout > 0 {
		values["snapshots.s3_timeout"] = min(timeout, 24*time.Hour).String()
	}
	if keep, err := strconv.Atoi(o["retention"]); err == nil {
		if keep < 1 { // K3s then deletes none
			keep = snapshots.MaxKeep
		}
		values["snapshots.s3_keep"] = strconv.Itoa(min(keep, snapshots.MaxKeep))
	}
	return values
}

// secrets returns the values of Suffrage's secrets for S3. It has no credentials if K3s has none in its options.
func (o k3sS3) secrets() map[string]string {
	values := map[string]string{secret.KeyS3Proxy: o["proxy"]}
	if o["access-key"] != "" && o["secret-key"] != "" {
		values[secret.KeyS3AccessKey], values[secret.KeyS3SecretKey], values[secret.KeyS3SessionToken] = o["access-key"], o["secret-key"], o["session-token"]
	}
	return values
}
