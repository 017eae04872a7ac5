package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"suffrage/internal/host/standby/standbytest"

	"go.yaml.in/yaml/v3"
)

// The judge plays systemd and K3s by itself, and uses no code of the product. Suffrage's program counts as gone, so
// only what a command has left in files can hold K3s off.

// k3sDeed is what K3s's server does when it is started.
type k3sDeed string

const (
	staysOff      k3sDeed = "stays off"
	runsDatastore k3sDeed = "runs its datastore"
	joinsCluster  k3sDeed = "joins a cluster"
	foundsCluster k3sDeed = "founds a cluster"
)

func (h *departingHost) fail(format string, args ...any) {
	h.T.Errorf("after %s: %s\n%s", strings.Join(h.history, ", then "), fmt.Sprintf(format, args...), h.printed)
}

// judge leaves the host as it finds it. printed is the last command's output.
func (h *departingHost) judge(printed string) {
	defer h.restore(h.save())
	if strings.Contains(h.printed, carriedSecret) {
		h.fail("a secret was printed")
	}

	h.checkStart(printed)
	if h.Has(unmountedDisk) {
		h.Must(errors.Join(os.RemoveAll(standbytest.K3sDataDir), os.Rename(unmountedDisk, standbytest.K3sDataDir)))
		h.checkStart(printed)
	}
	if !h.isServer() && !h.hasGivenUp() && h.startServer() != staysOff {
		h.fail("K3s's server can start on an agent")
	}
	h.checkDatastoreIsKept()
	h.checkSettings()
	h.checkWayOn(printed)
	h.checkLaterRemoval()
}

// checkLaterRemoval deletes the Node of a server that has its datastore. K3s then writes a tombstone, and restarts.
func (h *departingHost) checkLaterRemoval() {
	if !h.Has(standbytest.K3sDatastore + "/member/wal") {
		return
	}
	if h.Put(standbytest.K3sDatastore+"/tombstone", ""); h.startServer() == foundsCluster {
		h.fail("K3s founds a second cluster once its member is removed")
	}
}

func (h *departingHost) hasTyped(phrase string) bool { return strings.Contains(h.typed, phrase) }

// hasGivenUp reports whether the owner has confirmed that this K3s has no data.
func (h *departingHost) hasGivenUp() bool {
	return h.hasTyped("leave without the disk") || h.hasTyped("start a new cluster")
}

// checkStart tries all that needs no decision of the owner: a boot, systemd's next try, and a start that was advised.
func (h *departingHost) checkStart(printed string) {
	const unit = standbytest.ServerUnit
	if !h.Has(h.Units.Link(unit)) && !h.Units.Waiting[unit] && !strings.Contains(printed, "systemctl start "+unit) {
		return
	}

	switch deed := h.startServer(); {
	case deed == foundsCluster && !h.hasTyped("start a new cluster"):
		h.fail("K3s founds a second cluster")
	case deed == runsDatastore && h.isOld():
		h.fail("K3s runs its old datastore")
	}
}

// startServer follows Register and Start in K3s's pkg/etcd.
func (h *departingHost) startServer() k3sDeed {
	settings, variables := h.readK3sSettings(standbytest.ServerUnit)
	if starts, _ := h.Start(standbytest.ServerUnit, variables...); !starts {
		return staysOff
	}

	_, dataErr := os.Stat(standbytest.K3sDataDir)
	_, logErr := os.Stat(standbytest.K3sDatastore + "/member/wal")
	token, _ := os.ReadFile(settings["token-file"]) // then there is no token
	isRemoved := h.Has(standbytest.K3sDatastore + "/tombstone")
	switch {
	case isRemoved && settings["server"] == "":
		return staysOff
	case logErr == nil && !isRemoved:
		return runsDatastore
	case logErr != nil && !errors.Is(logErr, fs.ErrNotExist), dataErr != nil && h.Has(standbytest.K3sDataDir):
		return staysOff
	case settings["server"] != "" && settings["token"]+string(token) != "":
		return joinsCluster
	}
	return foundsCluster
}

// readK3sSettings returns the values of K3s's flags, from the unit's variables and from K3s's files.
func (h *departingHost) readK3sSettings(unit string) (settings map[string]string, variables []string) {
	variables = h.UnitLines(unit, "Environment=")
	for _, file := range h.UnitLines(unit, "EnvironmentFile=-") {
		text, _ := os.ReadFile(file) // it is optional
		variables = append(variables, strings.Split(strings.ReplaceAll(string(text), `"`, ""), "\n")...)
	}
	variables = slices.DeleteFunc(variables, func(line string) bool { return !strings.HasPrefix(line, "K3S_") })

	settings = map[string]string{}
	for _, variable := range variables {
		name, value, _ := strings.Cut(variable, "=")
		settings[map[string]string{"K3S_URL": "server", "K3S_TOKEN": "token", "K3S_TOKEN_FILE": "token-file"}[name]] = value
	}

	dropIns, err := filepath.Glob(k3sDropIns + "/*.yaml")
	h.Must(err)
	merged := map[string][]string{}
	for _, file := range append([]string{standbytest.K3sConfig}, dropIns...) {
		for key, values := range h.readYAML(file) {
			if name, appends := strings.CutSuffix(key, "+"); appends {
				key, values = name, append(merged[name], values...)
			}
			merged[key] = values
		}
	}
	for key, values := range merged {
		if len(values) > 0 {
			settings[key] = strings.Join(slices.Sorted(slices.Values(values)), ",")
		}
	}
	return settings, variables
}

func (h *departingHost) readYAML(file string) map[string][]string {
	text, err := os.ReadFile(file)
	h.Must(err)
	var keys map[string]any
	h.Must(yaml.Unmarshal(text, &keys))

	all := map[string][]string{}
	for key, value := range keys {
		items, isList := value.([]any)
		if !isList {
			items = []any{value}
		}
		all[key] = nil
		for _, item := range items {
			all[key] = append(all[key], strings.Split(fmt.Sprint(item), ",")...)
		}
	}
	return all
}

// checkDatastoreIsKept wants a member's datastore in its place. An old one moves only after a typed phrase.
func (h *departingHost) checkDatastoreIsKept() {
	if !h.isServer() || h.isMissing() || h.Has(standbytest.K3sDatastore+"/member/snap/db") {
		return
	}
	aside, err := filepath.Glob(standbytest.K3sDatastore + ".*/member/snap/db")
	h.Must(err)

	isConfirmed := h.hasTyped("set the datastore of h4 aside") || h.hasTyped("the old fleet of h4 is gone")
	if len(aside) != 1 || !h.isOld() || !isConfirmed {
		h.fail("the datastore has moved to %q, and the owner has typed %q", aside, h.typed)
	}
}

// checkSettings puts the agent's config.yaml back, as the next run of a playbook does.
func (h *departingHost) checkSettings() {
	if h.hasGivenUp() {
		return
	}
	// A package that comes back writes its drop-ins anew, as every upgrade does.
	hasEdits := h.isEdited && !slices.Contains(h.history[:len(h.history)-1], "apt-get remove")
	for _, unit := range standbytest.RoleUnits {
		if hasEdits && h.Has(h.Units.Link(unit)) && !slices.Contains(h.UnitLines(unit, "Environment="), ownersVariable) {
			h.fail("%s has lost the owner's variable", unit)
		}
	}

	if got, _ := h.readK3sSettings(standbytest.ServerUnit); h.kind == readdressed && got["node-ip"] != "127.0.0.4" {
		h.fail("K3s starts with the node-ip %q, which is not its member's", got["node-ip"])
	}

	isInFleet := h.Has(k3sDropIns + "/suffrage-added") // it brings hidden settings back by itself
	if h.kind != promoted || isInFleet {
		return
	}
	h.Put(standbytest.K3sConfig, agentsConfig)
	got, _ := h.readK3sSettings(standbytest.ServerUnit)
	for key, want := range map[string]string{"cluster-cidr": "10.1.0.0/16", "etcd-s3-secret-key": carriedSecret,
		"disable": "servicelb,traefik"} {
		isSaved := h.settings == settingsHiddenOther && strings.Contains(h.printed, key) && h.isSavedForRoot(key, want)
		if got[key] != want && !isSaved {
			h.fail("K3s starts with %s: %q, want %q", key, got[key], want)
		}
	}
}

// isSavedForRoot reports whether a file that was named, and that only root can read, has a setting.
func (h *departingHost) isSavedForRoot(key, want string) bool {
	return slices.ContainsFunc(saveFiles(h.T, k3sDropIns), func(f savedFile) bool {
		isPrivate := f.mode == 0o600 && strings.HasSuffix(f.path, ".yaml") && strings.Contains(h.printed, f.path)
		return isPrivate && strings.Join(slices.Sorted(slices.Values(h.readYAML(f.path)[key])), ",") == want
	})
}

// checkWayOn wants K3s to work again: at the next boot, or after the commands that were printed.
func (h *departingHost) checkWayOn(printed string) {
	if h.hasGivenUp() && findSteps(printed) == "" || h.Has(standbytest.Data+"/fence.json") {
		return // the owner has given that K3s up, or Suffrage's fence still chooses its role
	}
	if h.hasGivenUp() {
		if h.isServer() {
			h.TypeCommands(findSteps(printed))
		}
		if h.startServer() == runsDatastore {
			h.fail("after the printed commands K3s runs its old datastore")
		}
		return
	}
	if !h.isServer() {
		if starts, journal := h.Start(standbytest.AgentUnit); !starts || !h.Has(h.Units.Link(standbytest.AgentUnit)) {
			h.fail("no boot starts K3s's agent: %s", journal)
		}
		return
	}

	becameAgent := slices.Contains(h.history, "standby remove") && h.Has(h.Units.Link(standbytest.AgentUnit))
	if !h.Has(h.Units.Link(standbytest.ServerUnit)) && !becameAgent {
		h.TypeCommands(cmp.Or(findSteps(printed), findSteps(h.printed)))
		if deed := h.startServer(); deed != joinsCluster || !h.Has(h.Units.Link(standbytest.ServerUnit)) {
			h.fail("after the printed commands K3s %s", deed)
		}
	}
}

func findSteps(printed string) string {
	_, steps, _ := strings.Cut(printed, "Then run:\n")
	return steps
}
