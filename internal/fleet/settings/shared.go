package settings

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/base/config"
	"suffrage/internal/rules/distro"
)

// Shared settings are kept once, in etcd. Every host can write there, so the list of keys is closed and
// their bounds are narrower than those of a host's own file. No key names a path, an address or a program.

// sharedKey is one key that the fleet may set.
type sharedKey struct {
	key string
	// group names the keys that must fit each other. A host uses all of a group's values or none.
	group string
	// least and most are its bounds, if it is a number.
	least, most string
	compare     func(a, b *Settings) int
}

func between[T cmp.Ordered](key, group, least, most string, of func(*Settings) T) sharedKey {
	return sharedKey{key, cmp.Or(group, key), least, most, func(a, b *Settings) int { return cmp.Compare(of(a), of(b)) }}
}

// Keys that other packages treat specially.
const (
	KeyQuota     = "member.quota"
	KeyHeartbeat = "member.heartbeat"
	KeyElection  = "member.election_timeout"
	KeyKeep      = "snapshots.keep"
	KeyWindow    = "maintenance.window"
	keyExpose    = "agent.expose_metrics"
	keySeparate  = "controller.separate_machines"
	keyTimeZone  = "maintenance.time_zone"
	keyAt        = "snapshots.at"
)

type duration = fitness.Duration

var sharedKeys = []sharedKey{
	between("agent.period", "samples", "1s", "1m", func(s *Settings) duration { return s.Agent.Period }),
	between("agent.ping_timeout", "samples", "2s", "1m", func(s *Settings) duration { return s.Agent.PingTimeout }),
	between("controller.round", "samples", "1s", "1m", func(s *Settings) duration { return s.Controller.Round }),
	// The longest heartbeat is half the shortest election timeout, so any mix of old and new members keeps its leader.
	between(KeyHeartbeat, "elections", "50ms", "500ms", func(s *Settings) duration { return s.Member.Heartbeat }),
	between(KeyElection, "elections", "1s", "10s", func(s *Settings) duration { return s.Member.ElectionTimeout }),
	between("controller.lease.duration", "elections", "1m", "5m", func(s *Settings) duration { return s.Controller.Lease.Duration }),
	between(KeyQuota, "", "32MiB", "32GiB", func(s *Settings) int64 { return s.Member.Quota }),
	between("controller.stall_time", "", "1m", "2h", func(s *Settings) duration { return s.Controller.StallTime }),
	between("controller.soak", "", "10s", "30m", func(s *Settings) duration { return s.Controller.Soak }),
	between("controller.limits.election_timeout", "", "1s", "10s", func(s *Settings) duration { return s.Controller.Limits.ElectionTimeout }),
	between("controller.limits.wal_fsync", "", "5ms", "1s", func(s *Settings) duration { return s.Controller.Limits.WALFsync }),
	between("controller.limits.backend_commit", "", "10ms", "2s", func(s *Settings) duration { return s.Controller.Limits.BackendCommit }),
	between("controller.limits.storage_quota", "", "32MiB", "32GiB", func(s *Settings) int64 { return s.Controller.Limits.StorageQuota }),
	between("controller.limits.memory_used_max", "", "0.5", "1", func(s *Settings) float64 { return s.Controller.Limits.MemoryUsedMax }),
	// keep has its own group, so that a wrong schedule never lowers it.
	between(KeyKeep, "", "5", "50", func(s *Settings) int { return s.Snapshots.Keep }),
	{key: keyAt, group: "schedule"},
	{key: "snapshots.jitter", group: "schedule"},
	{key: KeyWindow, group: "maintenance"},
	{key: keyTimeZone, group: "maintenance"},
	// Its address and port are fixed, and metrics have no secrets. So any host may switch it on.
	{key: keyExpose, group: keyExpose},
	{key: keySeparate, group: keySeparate},
}

// SharedKeys returns the keys that the fleet may set.
func SharedKeys() (keys []string) {
	for _, k := range sharedKeys {
		keys = append(keys, k.key)
	}
	return keys
}

// SharedRange returns the bounds of a shared key, such as "1s to 1m", or "".
func SharedRange(key string) string {
	if k, _ := findShared(key); k.compare != nil {
		return k.least + " to " + k.most
	}
	return ""
}

func findShared(key string) (sharedKey, bool) {
	i := slices.IndexFunc(sharedKeys, func(k sharedKey) bool { return k.key == key })
	if i < 0 {
		return sharedKey{}, false
	}
	return sharedKeys[i], true
}

// sharedGroups returns the keys of each group, in the order in which a host applies them.
func sharedGroups() (groups [][]string) {
	for i, k := range sharedKeys {
		if i == 0 || sharedKeys[i-1].group != k.group {
			groups = append(groups, nil)
		}
		groups[len(groups)-1] = append(groups[len(groups)-1], k.key)
	}
	return groups
}

// maxShared bounds a shared value, in bytes. The longest schedule has 143.
const maxShared = 200

// parseShared checks one shared key and its value, and returns the value in its stored spelling.
func parseShared(key, value string) (string, error) {
	k, shared := findShared(key)
	s := Default()
	if err := config.Set(&s, key, respell(key, value)); err != nil {
		return "", err
	}
	parsed := config.Values(&s)[key]
	switch {
	case !shared:
		return "", fmt.Errorf("%s is not a shared setting", key)
	case len(parsed) > maxShared:
		return "", config.Problem{Key: key, Found: strconv.Itoa(len(parsed)) + " bytes", Allowed: "at most " + strconv.Itoa(maxShared)}
	case parsed == "":
		return "", config.Problem{Key: key, Found: "nothing", Allowed: fmt.Sprintf("a value; to remove it: %s",
			advice.Run("suffrage config unset %s", key))}
	case k.compare == nil:
		return parsed, nil
	}
	var least, most Settings
	if err := errors.Join(config.Set(&least, key, k.least), config.Set(&most, key, k.most)); err != nil {
		panic(err) // the bounds are constants
	}
	if k.compare(&s, &least) < 0 || k.compare(&s, &most) > 0 {
		return "", config.Problem{Key: key, Found: parsed, Allowed: SharedRange(key) + " for the whole fleet"}
	}
	return parsed, nil
}

// checkShared checks the values on a host whose own file sets none of them. It reports only problems of the
// changed keys and their groups, so that a wrong value elsewhere blocks nothing.
func checkShared(d distro.Distro, values map[string]string, changed []string) error {
	s := blank(d)
	var errs []error
	for _, group := range sharedGroups() {
		next, err := s.withGroup(group, values)
		if err == nil {
			s = next
		} else if slices.ContainsFunc(changed, func(key string) bool { return slices.Contains(group, key) || key == KeyKeep && group[0] == keyAt }) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// blank returns valid settings with only defaults.
func blank(d distro.Distro) Settings {
	s := DefaultFor(d)
	s.Host = "host"
	return s
}

// withGroup returns the settings with the values of one group, except those that the host's own file has.
func (s Settings) withGroup(group []string, values map[string]string) (Settings, error) {
	took, own := map[string]bool{}, s.Member
	for _, key := range group {
		value, set := values[key]
		if !set || s.overrides(key) {
			continue
		}
		value, err := parseShared(key, value)
		if err == nil {
			err = config.Set(&s, key, value)
		}
		if err != nil {
			return s, err
		}
		took[key] = true
	}
	if len(took) == 0 {
		return s, nil
	}
	if took[KeyWindow] && !s.writes("maintenance.reboot") {
		s.Maintenance.Reboot = RebootWhenRequired // its only value
	}
	errs := config.Problems{s.Validate()}
	m, d := s.Member, s.Distro()
	if (took[KeyHeartbeat] || took[KeyElection]) && d.OwnMember && m.ElectionTimeout < 5*m.Heartbeat {
		errs.Add(KeyElection, m.ElectionTimeout.String(), fmt.Sprintf("at least 5 times member.heartbeat (%s)", m.Heartbeat))
	}
	if (took[KeyHeartbeat] || took[KeyElection]) && d.OwnMember && own.ElectionTimeout < 5*own.Heartbeat { // any host can remove them
		errs.Add(KeyElection, own.ElectionTimeout.String(), "at least 5 times member.heartbeat, also without the shared settings")
	}
	if took[KeyElection] && m.ElectionTimeout.Std() < d.ElectionTimeout { // Suffrage's timeouts must outlast K3s's elections
		errs.Add(KeyElection, m.ElectionTimeout.String(), fmt.Sprintf("at least %s with flavour %s", d.ElectionTimeout, d.Name))
	}
	if n := len(s.Snapshots.At); took[keyAt] && s.Snapshots.Keep < 2*n {
		errs.Add(KeyKeep, strconv.Itoa(s.Snapshots.Keep), fmt.Sprintf("at least %d with %d times in snapshots.at, to keep two days", 2*n, n))
	}
	return s, errors.Join(errs...)
}

// writes reports whether the host's own file has the key.
func (s Settings) writes(key string) bool { return s.source != nil && s.source.lines[key] > 0 }

// overrides reports whether the host's own file decides a shared key. Its own window keeps its own time zone.
func (s Settings) overrides(key string) bool {
	return s.writes(key) || key == keyTimeZone && s.writes(KeyWindow)
}

// source says where the values of settings are from.
type source struct {
	lines    map[string]int    // of the keys in the host's own file
	fleet    map[string]string // the shared values that the host can use
	problems []string          // why it cannot use others
	values   map[string]string // of all keys, before Complete
}

// applyShared adds the host's copy of the shared settings. It never fails: what it cannot use becomes a problem
// in the agent's report.
func (s *Settings) applyShared(lines map[string]int) {
	c := s.readCopy()
	from := &source{lines: lines, fleet: map[string]string{}, problems: c.Problems}
	s.source = from
	for _, group := range sharedGroups() {
		next, err := s.withGroup(group, c.Values)
		if err != nil {
			from.problems = append(from.problems, "shared settings do not fit its own file: "+oneLine(err))
			continue
		}
		*s = next
		copyGroup(from.fleet, c.Values, group)
	}
	from.values = config.Values(s)
}

func copyGroup(to, from map[string]string, group []string) {
	for _, key := range group {
		if value, set := from[key]; set {
			to[key] = value
		}
	}
}

func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

// Values returns all settings by key, as the file, the fleet and the defaults give them. It is nil unless they are from Read.
func (s Settings) Values() map[string]string {
	if s.source == nil {
		return nil
	}
	return s.source.values
}

// GrantKeys are the keys with which root grants a power over a host, and that a new host may want too. The
// namespace is one, because the holder of its Lease may give orders.
var GrantKeys = []string{"agent.reboot", "address.ip", "address.serves", "kubernetes.namespace"}

// Facts describes settings from Read, and how they differ from those with which a service started.
func (s Settings) Facts(started Settings) *fitness.SettingsFacts {
	values, defaults := s.Values(), Defaults(s.Distro())
	f := &fitness.SettingsFacts{Fleet: s.source.fleet, Own: map[string]string{}, Granted: map[string]string{}, Problems: slices.Clone(s.source.problems)}
	f.Pending = s.ChangesSince(started).Pending()
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if _, shared := findShared(key); shared && s.overrides(key) {
			f.Own[key] = values[key]
		}
		if slices.Contains(GrantKeys, key) && (s.writes(key) || values[key] != defaults[key]) {
			f.Granted[key] = values[key]
		}
	}
	return f
}

// Defaults returns the default of each key.
func Defaults(d distro.Distro) map[string]string { return config.Values(new(DefaultFor(d))) }
