package kube

import (
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strings"

	"suffrage/internal/k3s/k3sconfig"
)

// K3s writes its arguments and variables to its Node at each start, without secrets (pkg/nodeconfig). The arguments
// include its settings files, and have each flag apart from its value.
const k3sArgs, k3sVariables = "k3s.io/node-args", "k3s.io/node-env"

// readK3sStart returns the command with which K3s last reached its Node, and the host of the server in its settings.
// What the annotations do not tell is empty.
func readK3sStart(annotations map[string]string) (command, server string) {
	var args []string
	var variables map[string]string
	_ = json.Unmarshal([]byte(annotations[k3sArgs]), &args)
	_ = json.Unmarshal([]byte(annotations[k3sVariables]), &variables)
	server = variables["K3S_URL"]
	for i, arg := range args {
		switch {
		case command == "" && (arg == "server" || arg == "agent"):
			command = arg
		case (arg == "--server" || arg == "-s") && i+1 < len(args):
			server = args[i+1]
		}
	}
	u, err := url.Parse(server)
	if err != nil {
		return command, ""
	}
	return command, u.Hostname()
}

// readRunningSettings returns membership.Node.K3sSettings.
func readRunningSettings(annotations map[string]string) string {
	var args []string
	if json.Unmarshal([]byte(annotations[k3sArgs]), &args) != nil {
		return ""
	}

	// A switch takes its value only after "=".
	var words []string
	for _, arg := range args {
		last := len(words) - 1
		followsFlag := last >= 0 && strings.HasPrefix(words[last], "-") && !strings.Contains(words[last], "=")
		if followsFlag && !strings.HasPrefix(arg, "-") {
			words[last] += "=" + arg
		} else {
			words = append(words, arg)
		}
	}

	// Suffrage sets this when it makes a host a server. On the owner's own servers no setting depends on Suffrage.
	settings := k3sconfig.Settings{}
	settings.Add(words)
	if settings.Last("cluster-init").Value != "false" {
		return ""
	}

	digests := settings.ClusterWide()
	delete(digests, "agent-token") // K3s also masks an empty one

	var all []string
	for _, key := range slices.Sorted(maps.Keys(digests)) {
		all = append(all, key+":"+digests[key])
	}
	return strings.Join(all, " ")
}
