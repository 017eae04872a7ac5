// Package compose adds Suffrage to a Docker Compose project whose K3s server runs already.
//
// The owner's Compose file stays as it is. Setup writes a second file, which Compose merges with it. That
// makes Compose replace K3s's container once. So Setup first saves what only the old container has:
//
//   - its /etc/rancher, with the Node's password and the owner's settings
//   - its hostname, which is the Node's default name, and often the container's ID
//
// Both come from an archive that 'docker compose cp' writes, so Setup needs no access to Docker.
package compose

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"suffrage/internal/base/advice"
	"suffrage/internal/base/durable"
)

// The values of Options.Entrypoint.
const (
	// Replace makes Suffrage's program the entry point.
	Replace = "replace"
	// Keep is for an entry point of the owner's that ends by running Suffrage's.
	Keep = "keep"
)

// ownDir is Suffrage's folder in the project.
const ownDir = "suffrage"

// Options say which project gets Suffrage.
type Options struct {
	// Dir is the project's folder.
	Dir string
	// Service runs K3s's server. If it is empty, Setup looks for it.
	Service string
	// Entrypoint is Keep or Replace. It may be empty for K3s's own image.
	Entrypoint string
	// Etc is a tar archive of /etc in the server's container.
	Etc io.Reader
}

// Result is what `suffrage container setup -o json` prints.
type Result struct {
	// Service runs K3s's server.
	Service string `json:"service"`
	// Hostname is the present container's. It stays the Node's default name.
	Hostname string `json:"hostname"`
	// File is the Compose file that was written.
	File string `json:"file"`
	// Settings is the folder with the copy of /etc/rancher. It is empty if that is on a volume already.
	Settings string `json:"settings,omitempty"`
	// ComposeFile is the value of COMPOSE_FILE that was added to .env. It is empty if Compose finds the file by itself.
	ComposeFile string `json:"compose_file,omitempty"`
	// InProfile says that the service is in a profile, so Compose starts it only on request.
	InProfile bool `json:"in_profile,omitempty"`
}

// Setup writes the files. No container changes until the owner runs 'docker compose up'. After an
// interruption it can run again.
func Setup(o Options) (Result, error) {
	p, etc, plan, err := inspect(o)
	if err != nil {
		return Result{}, fmt.Errorf("nothing was changed: %w", err)
	}
	r := Result{Service: plan.Service, Hostname: etc.hostname, File: p.overrideFile(), InProfile: len(plan.Profiles) > 0}
	own := filepath.Join(o.Dir, ownDir)
	if err := os.MkdirAll(own, 0o700); err != nil {
		return r, err
	}
	// The folder gets secrets, and many owners keep their project in Git.
	if err := errors.Join(giveToOwner(own, o.Dir), p.write(ownDir+"/.gitignore", []byte("*\n"))); err != nil {
		return r, err
	}
	if plan.MountsRancher {
		r.Settings = ownDir + "/rancher"
		if err := etc.saveRancher(filepath.Join(o.Dir, r.Settings), p.services[plan.Service]); err != nil {
			return r, fmt.Errorf("copy /etc/rancher to %s: %w", r.Settings, err)
		}
	}
	if err := p.write(r.File, plan.render()); err != nil || r.File != listedFile {
		return r, err
	}
	// If hostDir is another folder than this one after all, Compose misses this file and replaces no container.
	r.ComposeFile = strings.Join(append(p.files, filepath.Join(p.hostDir, r.File)), ":")
	value := r.ComposeFile
	if strings.ContainsAny(value, " #") {
		value = `"` + value + `"`
	}
	return r, p.write(envFile, fmt.Appendf(p.env,
		"\n# Added by Suffrage. K3s must never start without %s.\nCOMPOSE_FILE=%s\n", r.File, value))
}

// UpCommand starts Suffrage and K3s's server. In a profile it names the services, because the whole profile may also
// have K3s's agent.
func (r Result) UpCommand() advice.Command {
	if r.InProfile {
		return advice.Run("docker compose up -d %s suffrage", r.Service)
	}
	return advice.Run("docker compose up -d")
}

// inspect reads all input, and checks everything that could refuse the set-up.
func inspect(o Options) (*project, *etcArchive, override, error) {
	etc, archiveErr := readEtc(o.Etc) // first, or the command before the pipe reports a broken one
	p, err := readProject(o.Dir)
	if err != nil {
		return nil, nil, override{}, err
	}
	name, err := p.findServer(o.Service)
	if err != nil {
		return nil, nil, override{}, err
	}
	if archiveErr != nil {
		return nil, nil, override{}, fmt.Errorf("%w\n  → Start K3s if it has never run. Then run:\n    %s", archiveErr, Command(name))
	}
	plan, err := p.planOverride(name, etc, o.Entrypoint)
	return p, etc, plan, err
}

// Command is the command line that runs Setup for a service.
func Command(service string) string {
	return "docker compose cp " + service + ":/etc - |\n      docker run --rm -i -v \"$PWD:/compose\" localhost/suffrage container setup"
}

// write replaces a file of the project, and gives it to the project's owner. A file keeps its mode.
func (p *project) write(name string, content []byte) error {
	path, mode := filepath.Join(p.dir, name), fs.FileMode(0o644)
	if info, err := os.Stat(path); err == nil {
		mode = info.Mode().Perm()
	}
	if err := durable.WriteFile(path, content, mode); err != nil {
		return err
	}
	return giveToOwner(path, p.dir)
}

// giveToOwner lets the owner of the project change a file, although root has written it.
func giveToOwner(path, project string) error {
	info, err := os.Stat(project)
	if err != nil || os.Geteuid() != 0 {
		return err
	}
	owner := info.Sys().(*syscall.Stat_t)
	return errors.Join(os.Lchown(path, int(owner.Uid), int(owner.Gid)), durable.Sync(path))
}
