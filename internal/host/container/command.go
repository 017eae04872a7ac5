package container

import (
	"os"
	"slices"
	"strings"
)

// nodeNameVariable has the hostname of the container in which the Node began. A later container has another one.
const nodeNameVariable = "SUFFRAGE_NODE_NAME"

// adaptCommand returns the command line and the environment with which the owner's K3s runs.
func adaptCommand(given []string) (command, env []string) {
	command, server := cutServerFlag(given)
	env = os.Environ()
	set := func(name, value string) {
		env = slices.DeleteFunc(env, func(v string) bool { return strings.HasPrefix(v, name+"=") })
		env = append(env, name+"="+value)
	}
	// A swap names another server in a settings file. That overrides a variable, but not a flag.
	if server != "" {
		set("K3S_URL", server)
	}
	if name := os.Getenv(nodeNameVariable); name != "" && os.Getenv("K3S_NODE_NAME") == "" {
		set("K3S_NODE_NAME", name)
	}
	return command, env
}

// cutServerFlag takes K3s's --server out of a command line, and returns its last value.
func cutServerFlag(command []string) (rest []string, server string) {
	for i := 0; i < len(command); i++ {
		flag, value, hasValue := strings.Cut(command[i], "=")
		switch isServer := slices.Contains([]string{"--server", "-server", "-s", "--s"}, flag); {
		case isServer && hasValue:
			server = value
		case isServer && i+1 < len(command) && strings.Contains(command[i+1], "://"):
			i++
			server = command[i]
		default:
			rest = append(rest, command[i])
		}
	}
	return rest, server
}
