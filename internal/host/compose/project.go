package compose

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"suffrage/internal/base/advice"
	"suffrage/internal/k3s/k3sconfig"
)

const (
	envFile = ".env"
	// listedFile is Suffrage's file in a project that has an override file already, or lists its files.
	listedFile = "compose.suffrage.yaml"
	// maxFile limits a file of the project or of the archive, in bytes.
	maxFile = 4 << 20
)

// Compose reads the first of the base files that exists, and the first of the override files.
var (
	baseFiles     = []string{"compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"}
	overrideFiles = []string{"compose.override.yml", "compose.override.yaml", "docker-compose.override.yml", "docker-compose.override.yaml"}
)

var (
	listsFiles  = regexp.MustCompile(`(?m)^\s*(?:export\s+)?COMPOSE_FILE[ \t]*=[ \t]*("[^"\n]+"|'[^'\n]+'|[^"'\s#]+(?: +[^\s#]+)*)`)
	serviceName = regexp.MustCompile(`^[a-zA-Z0-9._-]{1,63}$`)
)

// project is the owner's Compose project. Its variables are not expanded.
type project struct {
	dir      string
	hostDir  string   // the same folder as Compose sees it; empty unless .env names it
	env      []byte   // the content of .env
	files    []string // in the order in which Compose merges them
	listed   bool     // .env names the files
	services map[string]service
}

func readProject(dir string) (*project, error) {
	p := &project{dir: dir, services: map[string]service{}}
	if err := p.findFiles(); err != nil {
		return nil, err
	}
	for _, name := range p.files {
		if err := p.merge(name); err != nil {
			return nil, fmt.Errorf("read %s: %w", name, err)
		}
	}
	if _, has := p.services["suffrage"]; has {
		return nil, advice.Errorf("this project has the service suffrage already\n  → To start it: %s",
			advice.Run("docker compose up -d suffrage"))
	}
	if _, has := p.services["install"]; has {
		return nil, errors.New("this project has a service named install, and Suffrage needs that name: rename it")
	}
	return p, nil
}

func (p *project) findFiles() (err error) {
	if p.env, err = p.read(envFile); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if all := listsFiles.FindAllSubmatch(p.env, -1); all != nil {
		return p.useListedFiles(strings.Split(strings.Trim(string(all[len(all)-1][1]), `"'`), ":"))
	}
	base := slices.IndexFunc(baseFiles, p.exists)
	if base < 0 {
		return fmt.Errorf("%s has no compose.yaml or docker-compose.yml\n"+
			"  → Run this in the project's folder, with -v \"$PWD:%[1]s\".\n"+
			"  → If the file has another name, add COMPOSE_FILE=NAME to .env", p.dir)
	}
	p.files = []string{baseFiles[base]}
	if i := slices.IndexFunc(overrideFiles, p.exists); i >= 0 {
		p.files = append(p.files, overrideFiles[i])
	}
	return nil
}

// useListedFiles takes the files of COMPOSE_FILE. Compose resolves all paths from the folder of the first one, so that
// has to be the project's folder.
func (p *project) useListedFiles(files []string) error {
	p.files, p.listed = files, true
	switch first := files[0]; {
	case filepath.IsAbs(first) && p.exists(filepath.Base(first)):
		p.hostDir = filepath.Dir(first)
	case filepath.Dir(first) != ".":
		return fmt.Errorf("COMPOSE_FILE begins with %.80s, which is in another folder: run this command there", first)
	}
	for _, name := range files {
		if filepath.IsAbs(p.relative(name)) && !p.exists(name) {
			return fmt.Errorf("COMPOSE_FILE has %.80s, which is outside the project's folder\n"+
				"  → Mount it too, with: -v %q", name, name+":"+name+":ro")
		}
	}
	return nil
}

// relative turns the host's path of a file in the project's folder into a relative one. It leaves other names as they are.
func (p *project) relative(name string) string {
	if within, err := filepath.Rel(p.hostDir, name); err == nil && filepath.IsLocal(within) {
		return within
	}
	return name
}

// locate returns the path at which this process finds a file that the project names.
func (p *project) locate(name string) string {
	if name = p.relative(name); filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(p.dir, name)
}

func (p *project) exists(name string) bool {
	_, err := os.Stat(p.locate(name))
	return err == nil
}

func (p *project) read(name string) ([]byte, error) {
	path := p.locate(name)
	if info, err := os.Stat(path); err == nil && (!info.Mode().IsRegular() || info.Size() > maxFile) {
		return nil, fmt.Errorf("%s is not a file of at most %d MiB", path, maxFile>>20)
	}
	return os.ReadFile(path)
}

// merge adds a file as Compose does: its volumes and profiles are added, and its other keys replace earlier ones.
func (p *project) merge(name string) error {
	content, err := p.read(name)
	if err != nil {
		return err
	}
	var file struct{ Services map[string]yaml.Node }
	if err := yaml.Unmarshal(content, &file); err != nil {
		return err
	}
	for name, node := range file.Services {
		s := p.services[name]
		earlier := s.Volumes
		s.Volumes = nil
		if err := node.Decode(&s); err != nil {
			return fmt.Errorf("service %.80s: %w", name, err)
		}
		s.Volumes = slices.Concat(earlier, s.Volumes)
		p.services[name] = s
	}
	return nil
}

// overrideFile is the name of Suffrage's file.
func (p *project) overrideFile() string {
	if p.listed || len(p.files) > 1 {
		return listedFile
	}
	extension := filepath.Ext(p.files[0])
	return strings.TrimSuffix(p.files[0], extension) + ".override" + extension
}

// findServer returns the name of the service that runs K3s's server.
func (p *project) findServer(given string) (string, error) {
	all := slices.Sorted(maps.Keys(p.services))
	found := slices.DeleteFunc(slices.Clone(all), func(name string) bool {
		s := p.services[name]
		if given != "" {
			return name != given
		}
		return !strings.Contains(s.Image, "k3s") || s.role() != k3sconfig.ServerRole
	})
	switch {
	case len(found) > 1:
		return "", fmt.Errorf("%s all run a K3s server, and Suffrage needs a project for each: move all but one to other projects", strings.Join(found, ", "))
	case len(found) == 0 || !serviceName.MatchString(found[0]):
		return "", fmt.Errorf("cannot tell which service runs K3s's server: add --service with one of: %s", strings.Join(all, ", "))
	}
	return found[0], nil
}
