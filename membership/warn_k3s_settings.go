package membership

import (
	"maps"
	"slices"
	"strings"

	"suffrage/fitness"
	"suffrage/internal/base/advice"
	"suffrage/internal/k3s/k3scarry"
)

// A host reports the cluster-wide settings of K3s's next start. This file compares them with those of the other voters,
// and with those of the K3s that runs there.

// findSettingsProblems returns what is wrong with a voter's cluster-wide settings. voters are from listSettingsOfVoters.
func findSettingsProblems(h *Host, voters []k3scarry.Source) (all []HostProblem) {
	i := slices.IndexFunc(voters, func(v k3scarry.Source) bool { return v.Host == h.Name })
	if i < 0 {
		return nil
	}

	add := func(code, text string, keys []string, next advice.Text) {
		if len(keys) > 0 {
			all = append(all, HostProblem{Host: h.Name, Code: code, Text: text + strings.Join(keys, ", "), Next: next.Plain(), Advice: next})
		}
	}

	outdated, differing := compareWithVoters(voters[i], voters)
	add(carriedDiffers, h.Name+" got K3s settings with its vote that differ from another server's now: ", outdated,
		advice.Textf("if the other server is wrong, correct its config.yaml. If it is right, delete the lines of those settings from "+
			"config.yaml.d/suffrage-carried.yaml on %s, and put any new values in config.yaml there%s; then restart K3s",
			h.Name, describeVariables(outdated)))

	add(settingsDiffer, "K3s's next start on "+h.Name+" would have other cluster-wide settings than another voter: ", differing,
		advice.Textf("before K3s restarts, give %s that voter's values in config.yaml, or its files. Or finish your change on all servers. "+
			"If config.yaml.d/suffrage-carried.yaml overrides one, delete its lines there%s", h.Name, describeVariables(differing)))

	// If all voters have lost a setting, only the running K3s shows it.
	isNamed := func(key string) bool { return k3scarry.Disagree(key, voters...) }
	add(settingsPending, "K3s on "+h.Name+" runs with cluster-wide settings that its next start would lose or change: ",
		slices.DeleteFunc(h.findPendingSettings(), isNamed),
		advice.Textf("if you meant that, restart K3s on %s. Otherwise set them in its config.yaml first. The annotation "+
			"k3s.io/node-args has the running values: %s", h.Name, advice.Run("kubectl describe node %s", h.Name)))
	return all
}

// listSettingsOfVoters returns the settings of the voters that have K3s, and whose agents answer.
func (a *assessment) listSettingsOfVoters() (voters []k3scarry.Source) {
	for _, name := range a.names {
		h := a.hosts[name]
		reportsSettings := h.Reachable && h.Facts.K3sCarry != nil
		if !a.listed[name] || !reportsSettings || h.lacksK3s() {
			continue
		}

		// A host that joins may still report the settings from before its order.
		isIncoming := a.in.Open != nil && slices.Contains(a.in.Open.About(), name)
		if !isIncoming {
			voters = append(voters, k3scarry.Source{Host: name, Settings: h.Facts.K3sCarry, MayLack: h.Grade() == fitness.EtcdOnly})
		}
	}
	return voters
}

// compareWithVoters returns the keys in which a voter is the odd one, each with the host that it differs from. outdated
// are carried ones.
func compareWithVoters(own k3scarry.Source, voters []k3scarry.Source) (outdated, differing []string) {
	keys := map[string]bool{}
	for _, v := range voters {
		for key := range v.Settings.Digests {
			keys[key] = true
		}
	}

	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if !k3scarry.Disagree(key, voters...) {
			continue
		}

		if isOutdated(own, key, voters) {
			i := slices.IndexFunc(voters, func(other k3scarry.Source) bool { return k3scarry.Disagree(key, own, other) })
			outdated = append(outdated, describeDifference(own, voters[i], key))
			continue
		}

		model, found := chooseModel(key, voters)
		if found && k3scarry.Disagree(key, own, model) {
			differing = append(differing, describeDifference(own, model, key))
		}
	}
	return outdated, differing
}

func isCarried(s k3scarry.Source, key string) bool { return slices.Contains(s.Settings.Carried, key) }

// isOutdated reports whether a voter has a carried value that another one lacks, and that the owner has set on none. An
// owner who deletes a setting from all config.yaml files finds nothing to delete on this host.
func isOutdated(own k3scarry.Source, key string, voters []k3scarry.Source) bool {
	isDisputed := slices.ContainsFunc(voters, func(other k3scarry.Source) bool { return k3scarry.Disagree(key, own, other) })
	isConfirmed := slices.ContainsFunc(voters, func(other k3scarry.Source) bool {
		return !isCarried(other, key) && other.Settings.Digests[key] == own.Settings.Digests[key]
	})
	return isCarried(own, key) && isDisputed && !isConfirmed
}

// chooseModel returns a voter with the most common value of a key. One that lacks the key is never the model, because
// most voters may have lost it.
func chooseModel(key string, voters []k3scarry.Source) (model k3scarry.Source, found bool) {
	most := 0
	for _, v := range voters {
		digest := v.Settings.Digests[key]
		if digest == "" || digest == k3scarry.NotCarried || isOutdated(v, key, voters) {
			continue
		}

		count := 0
		for _, other := range voters {
			if other.Settings.Digests[key] == digest {
				count++
			}
		}
		if count > most {
			model, most = v, count
		}
	}
	return model, most > 0
}

func describeDifference(own, other k3scarry.Source, key string) string {
	switch {
	case own.Settings.Digests[key] == "":
		return key + " (missing, but set on " + other.Host + ")"
	case other.Settings.Digests[key] == "":
		return key + " (not set on " + other.Host + ")"
	}
	return key + " (another value on " + other.Host + ")"
}

// findPendingSettings returns the keys with which K3s runs on a promoted host, and which its next start lacks or changes.
func (h *Host) findPendingSettings() (keys []string) {
	if h.Node == nil {
		return nil
	}

	for _, setting := range strings.Fields(h.Node.K3sSettings) {
		key, digest, _ := strings.Cut(setting, ":")
		if h.Facts.K3sSettings[key] != digest {
			keys = append(keys, key)
		}
	}
	return keys
}

// describeVariables continues an advice about these settings if K3s takes one of them only from its environment.
func describeVariables(settings []string) string {
	if !slices.ContainsFunc(settings, func(s string) bool { return strings.HasPrefix(s, "K3S_") }) {
		return ""
	}
	return " (a variable belongs in k3s.service.env, and is carried in suffrage-carried.env)"
}
