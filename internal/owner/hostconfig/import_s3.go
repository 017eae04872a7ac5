package hostconfig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/apiserver"
	"suffrage/internal/base/config"
	"suffrage/internal/base/durable"
	"suffrage/internal/base/text"
	"suffrage/internal/fleet"
	"suffrage/internal/fleet/settings"
	"suffrage/internal/host/secret"
	"suffrage/internal/owner/action"
	"suffrage/internal/owner/backupfile"
	"suffrage/internal/owner/localk3s"
	"suffrage/internal/owner/machine"
	"suffrage/internal/service/backup"
	"suffrage/internal/show/view"
)

var importS3Command = advice.Sudo("suffrage snapshot import-s3")

// OfferK3sBucket returns a note if K3s on this host has a bucket and Suffrage has none, or "".
func OfferK3sBucket(ctx context.Context, s settings.Settings) string {
	if bucket, err := backup.OpenHostBucket(s.Snapshots, machine.InheritFiles(s)); len(bucket) > 0 || err != nil || !s.Distro().MovesVotes {
		return ""
	}
	if options, _ := findK3sS3(ctx, s); options == nil { // the import reports settings that it cannot read
		return ""
	}
	return fmt.Sprintf("note: K3s has an S3 bucket for its snapshots, and Suffrage has none.\n  → To use the same one: %s", importS3Command)
}

// ImportS3 is the action that copies K3s's options for S3 into this host's settings and secrets. It uses only the
// client's Progress, so it works without etcd.
type ImportS3 struct {
	// Path is the settings file.
	Path string
}

// Prepare shows what the import sets. The commit returns what it has changed, also after an error.
func (a *ImportS3) Prepare(ctx context.Context, f *fleet.Client, _ action.StateFunc) (p action.Preview, _ action.Commit[*view.SettingsChanged], err error) {
	defer f.Progress.IfSlow("Reading K3s's options")()
	changes, err := readS3Import(ctx, a.Path)
	if err != nil {
		return p, nil, err
	}
	p.Report, p.Question = changes.String(), "Send this host's backups there?"
	p.Digest = action.Digest(p.Report, changes.ca)
	return p, func() (*view.SettingsChanged, error) {
		done, err := changes.write(ctx, f.Progress)
		return &done, err
	}, nil
}

// s3Import has the changes that an import makes.
type s3Import struct {
	host              settings.Settings
	settings, secrets settings.Change
	ca                []byte
}

// readS3Import reads K3s's options for S3, and checks that Suffrage can use them. It changes nothing.
func readS3Import(ctx context.Context, path string) (s3Import, error) {
	if os.Geteuid() != 0 {
		return s3Import{}, config.Invalid(advice.Errorf("only root can read K3s's keys: %s", importS3Command))
	}
	s, err := settings.Load(path)
	if err != nil {
		return s3Import{}, err
	}
	options, err := findK3sS3(ctx, s)
	if err != nil {
		return s3Import{}, fmt.Errorf("nothing was changed: read K3s's settings on %s: %w", s.Host, err)
	}
	plan, err := planS3Import(ctx, s, options)
	if err != nil {
		err = fmt.Errorf("nothing was changed on %s: %w", s.Host, err)
	}
	return plan, err
}

func planS3Import(ctx context.Context, s settings.Settings, o k3sS3) (p s3Import, err error) {
	if o == nil {
		return p, errors.New("no K3s server here has etcd-s3: run this on one that has, or set the bucket as docs/4-operate/snapshots.md#s3 shows")
	}
	if name := o.secretName(); name != "" {
		if o, err = readK3sSecret(ctx, apiserver.Config{Kubeconfig: localk3s.AdminKubeconfig(s)}, name); err != nil {
			return p, fmt.Errorf("K3s's options are in the Secret %s, so its server must run here: %w", text.Line(name), err)
		}
	}
	if o["bucket"] == "" {
		return p, errors.New("K3s has etcd-s3, but no etcd-s3-bucket")
	}
	p.host = s
	if p.ca, err = o.certificates(s.K3s.DataDir); err != nil {
		return p, err
	}
	values := o.settings()
	if values["snapshots.s3_ca"] = ""; p.ca != nil {
		values["snapshots.s3_ca"] = p.caFile()
	}
	p.settings, p.secrets = changeOf(values), changeOf(o.secrets())
	own, err := secret.Load(s.Dir)
	if err == nil && cmp.Or(p.secrets.Set[secret.KeyS3SecretKey], own.S3SecretKey.Reveal(), s.Snapshots.S3Metadata) == "" {
		err = advice.Errorf("K3s's options have no keys. Run one of these commands, and then the import again.\nIf K3s uses this machine's IAM role:\n  %s\nIf its keys are in ~/.aws/credentials:\n  %s",
			backup.RoleCommand, advice.Sudo("suffrage config set --local s3_access_key - s3_secret_key -"))
	}
	if err != nil {
		return p, err
	}
	_, _, err = p.settings.ApplyLocal("K3s's options", []byte("host: "+s.Host)) // before the first file is written
	return p, errors.Join(err, checkSecrets(p.secrets.Set))
}

// changeOf unsets the keys without a value, so that no option of an earlier bucket stays.
func changeOf(values map[string]string) settings.Change {
	c := settings.Change{Set: map[string]string{}}
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if value := strings.TrimSpace(values[key]); value != "" {
			c.Set[key] = value
		} else {
			c.Unset = append(c.Unset, key)
		}
	}
	return c
}

func (p s3Import) caFile() string { return filepath.Join(p.host.Dir, "s3-ca.crt") }

// String shows what the import sets, without the values of secrets.
func (p s3Import) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "From K3s's options, %s gets:\n", p.host.Host)
	for _, key := range slices.Sorted(maps.Keys(p.settings.Set)) {
		fmt.Fprintf(&b, "  %s: %s\n", key, p.settings.Set[key])
	}
	for _, key := range slices.Sorted(maps.Keys(p.secrets.Set)) {
		fmt.Fprintf(&b, "  %s: %s\n", key, secret.New(p.secrets.Set[key]))
	}
	if old := p.host.Snapshots.S3; old != "" {
		fmt.Fprintf(&b, "This replaces the settings for %s.\n", old)
	}
	return b.String()
}

// write writes the files, and lists the bucket. Every run does all steps, so a second run completes an interrupted one.
func (p s3Import) write(ctx context.Context, progress fleet.Progress) (view.SettingsChanged, error) {
	done, err := ChangeSecrets(p.host.Path, p.secrets)
	if err == nil && p.ca != nil {
		if err = durable.WriteFile(p.caFile(), p.ca, 0o644); err == nil {
			done.Did = append(done.Did, "write "+p.caFile())
		}
	}
	if err != nil {
		return done, err
	}
	local, err := ChangeLocal(ctx, p.host.Path, p.settings, progress)
	maps.Copy(done.Set, local.Set)
	done.Unset, done.Did, done.Changed = slices.Concat(done.Unset, local.Unset), append(done.Did, local.Did...), done.Changed || local.Changed
	if err != nil {
		return done, err
	}
	defer progress.IfSlow("Waiting for the bucket")()
	if _, err := backupfile.ListBucket(ctx, p.host.Path, p.settings.Set["snapshots.s3"]); err != nil {
		return done, fmt.Errorf("%s has the settings, but cannot list the bucket: %w", p.host.Host, err)
	}
	return done, nil
}
