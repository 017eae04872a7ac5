package container

import (
	"context"
	"net"

	"suffrage/internal/host/writehold"
)

// HoldServer is the entry point of K3s's container. Only that container may change the network.
func HoldServer(data string) writehold.Server {
	return writehold.Server{Name: "K3s's container", Socket: stateFile(data, "hold.sock"), WhyAbsent: "needs a restart before it can hold"}
}

// serveHolds does the work of suffrage-hold.service, until stop is called. It outlasts the context, because the leader moves away
// while the container stops.
func serveHolds(ctx context.Context, o Options) (stop func(), err error) {
	ctx = context.WithoutCancel(ctx)
	return serveInTurn(HoldServer(o.Data).Socket, o.Log, func(agent net.Conn) { writehold.Serve(ctx, agent, o.Log) })
}
