package guest

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/base/durable"
	"suffrage/internal/k3s/additions"
)

// A playbook may empty /etc/rancher/k3s, and nobody could compute again what came with the vote. So a host with carried
// settings has a spare copy of all of Suffrage's files there. It is in K3s's own folder "server": only root reads that,
// the agent may write there, both containers mount it in Docker, and it ends with that K3s.

// spareCopy is the content of additions.SpareCopy.
type spareCopy struct {
	// Cluster is the digest of the cluster's CA, or empty before the server has joined.
	Cluster string `json:"cluster"`
	// Files are by their paths in K3s's directory of drop-ins.
	Files map[string]spareFile `json:"files"`
}

type spareFile struct {
	Mode    fs.FileMode `json:"mode"`
	Content []byte      `json:"content"`
}

func (k K3s) sparePath() string { return k.path(k.Paths.DataDir, additions.SpareCopy) }

func (k K3s) identifyCluster() string {
	ca, err := os.ReadFile(k.path(k.Paths.DataDir, "server", "tls", "server-ca.crt"))
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%.8x", sha256.Sum256(ca))
}

// readSpareCopy returns no files if the copy is missing or damaged, or if it is of another cluster or promotion.
func (k K3s) readSpareCopy() (map[string]spareFile, error) {
	text, err := os.ReadFile(k.sparePath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	var spare spareCopy
	if json.Unmarshal(text, &spare) != nil {
		return nil, nil
	}

	cluster := k.identifyCluster()
	areKnown := cluster != "" && spare.Cluster != ""
	if areKnown && cluster != spare.Cluster {
		return nil, nil
	}

	// An older release promotes a host without removing the copy.
	receipt, err := os.ReadFile(k.path(k.Paths.ConfigDir, additions.ReceiptFile))
	if err == nil && !bytes.Equal(receipt, spare.Files[additions.ReceiptFile].Content) {
		return nil, nil
	}
	return spare.Files, nil
}

// findLostFiles returns the files of the spare copy that K3s's directory of drop-ins should have, and lacks.
func (k K3s) findLostFiles() (map[string]spareFile, error) {
	files, err := k.readSpareCopy()
	if err != nil {
		return nil, err
	}

	// Suffrage itself deletes some of its other files, such as that of a step down.
	wasEmptied := !k.exists(k.Paths.ConfigDir, string(additions.Carried)) || !k.exists(k.Paths.ConfigDir, additions.RecordFile)
	maps.DeleteFunc(files, func(name string, _ spareFile) bool {
		isNeeded := wasEmptied || strings.HasPrefix(name, additions.CarriedFolder+"/")
		return !isNeeded || !filepath.IsLocal(name) || k.exists(k.Paths.ConfigDir, name)
	})
	return files, nil
}

// RestoreLostFiles writes the lost files again. The two that show a loss come last, so a crash hides none.
func (k K3s) RestoreLostFiles() error {
	lost, err := k.findLostFiles()
	if err != nil {
		return fmt.Errorf("read the copy of the carried settings on %s: %w", k.Name, err)
	}

	last := []string{additions.RecordFile, string(additions.Carried)}
	names := slices.Sorted(maps.Keys(lost))
	slices.SortStableFunc(names, func(a, b string) int { return slices.Index(last, a) - slices.Index(last, b) })

	for _, name := range names {
		err := k.makeFolderFor(name)
		if err == nil {
			err = durable.Writer{Exclusive: true}.WriteFile(k.path(k.Paths.ConfigDir, name), lost[name].Content, lost[name].Mode.Perm())
		}
		if err != nil && !errors.Is(err, fs.ErrExist) { // a start of K3s may restore them at the same time
			return fmt.Errorf("restore the carried settings on %s: %w", k.Name, err)
		}
	}
	return nil
}

// makeFolderFor makes the missing folders above one of Suffrage's files. The agent's umask would hide them from kubectl.
func (k K3s) makeFolderFor(name string) error {
	var missing []string
	for dir := filepath.Dir(filepath.Join("/", k.Paths.ConfigDir, name)); dir != "/" && !k.exists(dir); dir = filepath.Dir(dir) {
		missing = append(missing, k.path(dir))
	}

	for _, dir := range slices.Backward(missing) {
		mode := fs.FileMode(0o755)
		if filepath.Base(dir) == additions.CarriedFolder {
			mode = 0o700
		}

		err := errors.Join(os.MkdirAll(dir, mode), os.Chmod(dir, mode), durable.Sync(filepath.Dir(dir)))
		if err != nil {
			return err
		}
	}
	return nil
}

// updateSpareCopy follows Suffrage's files on a server, and removes the copy from an agent.
func (k K3s) updateSpareCopy(role additions.Role) error {
	if role == additions.Undecided {
		return nil
	}
	if role == additions.Agent {
		return k.removeSpareCopy()
	}

	files, err := k.readOwnFiles()
	if err != nil {
		return fmt.Errorf("copy the carried settings on %s: %w", k.Name, err)
	}

	// Either nothing was carried, or somebody is deleting the files right now.
	isComplete := len(files[string(additions.Carried)].Content) > 0 && len(files[additions.RecordFile].Content) > 0
	if !isComplete {
		return k.removeUnusableCopy()
	}

	text, err := json.Marshal(spareCopy{Cluster: k.identifyCluster(), Files: files})
	if err != nil {
		return err
	}

	old, err := os.ReadFile(k.sparePath())
	if err == nil && bytes.Equal(old, text) {
		return nil
	}

	err = errors.Join(os.MkdirAll(filepath.Dir(k.sparePath()), 0o700), durable.WriteFile(k.sparePath(), text, 0o600))
	if err != nil {
		return fmt.Errorf("copy the carried settings on %s: %w", k.Name, err)
	}
	return nil
}

// readOwnFiles reads those of Suffrage's files among K3s's drop-ins that exist. It reads the two that show a loss last.
func (k K3s) readOwnFiles() (map[string]spareFile, error) {
	entries, err := os.ReadDir(k.path(k.Paths.ConfigDir, additions.CarriedFolder))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}

	var names []string
	for _, entry := range entries {
		isPartial := strings.HasPrefix(entry.Name(), ".")
		if entry.Type().IsRegular() && !isPartial {
			names = append(names, additions.CarriedFolder+"/"+entry.Name())
		}
	}
	names = append(names, additions.EnvironmentFile, additions.CarriedVariables, string(additions.DropIn), string(additions.Grade))
	names = append(names, additions.RecordFile, string(additions.Carried))

	files := map[string]spareFile{}
	for _, name := range names {
		info, statErr := os.Stat(k.path(k.Paths.ConfigDir, name))
		content, readErr := os.ReadFile(k.path(k.Paths.ConfigDir, name))
		err := errors.Join(statErr, readErr)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		files[name] = spareFile{Mode: info.Mode().Perm(), Content: content}
	}
	return files, nil
}

// removeUnusableCopy removes the secrets of an earlier cluster.
func (k K3s) removeUnusableCopy() error {
	files, err := k.readSpareCopy()
	if err != nil || len(files) > 0 {
		return err
	}
	return k.removeSpareCopy()
}

func (k K3s) removeSpareCopy() error {
	if !k.exists(k.Paths.DataDir, additions.SpareCopy) {
		return nil
	}
	return errors.Join(os.RemoveAll(k.sparePath()), durable.Sync(filepath.Dir(k.sparePath())))
}
