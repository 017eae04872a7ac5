package kube

import (
	"encoding/json"
	"net/url"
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
