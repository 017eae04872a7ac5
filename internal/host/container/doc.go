// Package container does systemd's job on a host whose K3s server runs in a container.
//
// There are two containers with the same volumes and the same network namespace. Each has a manager,
// which starts its services and restarts them when they exit:
//
//	RunK3s       the entry point of K3s's container: k3s.service and k3s-agent.service
//	RunServices  the main process of Suffrage's container: agent, controller and CA
//
// The services keep the names of their systemd units, so settings and checks are the same on all hosts.
// A Client reaches both managers through sockets in the data directory. Nobody needs Docker's socket.
//
// The contract:
//
//   - The entry point reads the fence before every start: its own first one, an ordered one, and a
//     restart. K3s's server starts only without the fence, and K3s's agent only with it. So it does not
//     matter who starts the container.
//   - While K3s restores a snapshot, its server does not start.
//   - A process that runs already goes on behind the fence.
//   - K3s starts without Suffrage's container.
//   - The entry point outlives upgrades of Suffrage's container. So both sides ignore unknown JSON fields.
//
// The files, in the folder "container" of the data directory:
//
//	k3s.sock, services.sock  the managers' sockets
//	network.sock             hands out K3s's network namespace
//	hold.sock                holds K3s's writes while etcd's leader moves
//	NAME.sock.lock           keeps a second container from taking the socket
//	UNIT.enabled             this service of Suffrage starts with its container
//	k3s.service.disabled     K3s's server does not start with its container, because a restore is open
package container
