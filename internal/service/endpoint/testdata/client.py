"""client.py HOST PORT DIR: uses the prefix /app/ through Python's gRPC."""
import os
import sys

import etcd3
import grpc

host, port, files = sys.argv[1:]
etcd = etcd3.client(host, int(port), files + "/ca.crt", files + "/client.key", files + "/client.crt",
                    timeout=60, grpc_options=[("grpc.enable_http_proxy", 0)])
lease = etcd.lease(600)
events, cancel = etcd.watch_prefix("/app/")
etcd.put("/app/k", "v", lease=lease)
assert next(events).value == b"v"
cancel()
assert etcd.get("/app/k")[0] == b"v"
assert etcd.replace("/app/k", "v", "w")
assert lease.refresh()[0].TTL == 600
assert etcd.status().version.startswith("3.")
assert [m.name for m in etcd.members] == ["h9"]
try:
    etcd.get("/suffrage/policy")
    sys.exit("a key outside the prefix was read")
except grpc.RpcError as refusal:
    assert refusal.code() == grpc.StatusCode.PERMISSION_DENIED, refusal
# etcd3 cannot stop its watch thread. After etcd.close() that thread prints an exception, and Python aborts if it is
# shutting down just then. So exit without a shutdown.
os._exit(0)
