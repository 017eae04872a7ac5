package k3sconfig

import (
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// maxOwnKeys limits the host's own keys in a report.
const maxOwnKeys = 200

// managedFlags belong to a host, and a standby need not match the servers in them. Suffrage sets or
// checks them itself, or they count for one start only.
var managedFlags = []string{
	"agent-token", "agent-token-file", "cluster-init", "cluster-reset", "cluster-reset-restore-path", "config", "node-ip", "node-name",
	"server", "token", "token-file",
}

// ownKeys returns the sorted keys of the settings that do not travel, for fitness.K3sCarry.Own. A
// label, a taint and a component's argument each have their own key: "node-taint=CriticalAddonsOnly".
func (s Settings) ownKeys() (keys []string) {
	for flag, values := range s {
		if _, carried := defaultOf(flag); carried || flag == sanFlag || slices.Contains(managedFlags, flag) || !reportableFlag.MatchString(flag) {
			continue
		}
		if flagTypeOf(flag) != listFlag && len(values) > 0 {
			values = values[len(values)-1:]
		}
		for _, v := range values {
			if filepath.Base(v.From) != gradeDropIn {
				keys = append(keys, ownKeysOf(flag, v.Value)...)
			}
		}
	}
	keys = slices.DeleteFunc(keys, func(key string) bool { return !reportablePath.MatchString(key) })
	slices.Sort(keys)
	keys = slices.Compact(keys)
	return keys[:min(len(keys), maxOwnKeys)]
}

// unknownFlags returns the sorted flags that Suffrage has not classified, for fitness.K3sCarry.Unknown.
func (s Settings) unknownFlags() (flags []string) {
	for flag, values := range s {
		isClassified := IsKnownFlag(flag) || slices.Contains(newerFlags, flag) || IsSharedVariable(flag)
		if !isClassified && len(values) > 0 && reportableFlag.MatchString(flag) {
			flags = append(flags, flag)
		}
	}
	slices.Sort(flags)
	return flags[:min(len(flags), maxOwnKeys)]
}

// ownKeysOf returns the keys under which a report lists one value of a host's own flag. They contain only names,
// because the value may be secret.
func ownKeysOf(flag, value string) (keys []string) {
	switch on, _ := strconv.ParseBool(value); {
	case value == "", flagTypeOf(flag) == switchFlag && !on:
	case flag == "node-label", flag == "node-taint":
		for item := range strings.SplitSeq(value, ",") {
			keys = append(keys, flag+"="+item[:strings.IndexAny(item+"=", "=:")])
		}
	case flagTypeOf(flag) == listFlag && strings.HasSuffix(flag, "-arg"):
		if key, kind := argumentKey(flag, value); kind == hostArgument || slices.Contains(agentFlags, flag) {
			keys = append(keys, key)
		}
	default:
		keys = append(keys, flag)
	}
	return keys
}
