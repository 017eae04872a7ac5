package install

import (
	"suffrage/internal/base/advice"
	"suffrage/internal/owner/localk3s"
)

// refuseWithoutEtcd refuses a server of a cluster with split roles whose votes are on other servers. Without this
// check it would pass for a server with an external datastore, and init would start a second etcd.
func refuseWithoutEtcd(k *localk3s.Installation) error {
	return advice.Errorf("nothing was changed: K3s on %s runs no etcd, because disable-etcd is set in %s. "+
		"This server can have no vote, so it needs no Suffrage\n%s", k.Node, k.EtcdDisabledIn, adviseFullServer())
}

// refuseWithoutAPIServer refuses to start a fleet on an etcd-only server, because init needs its API server.
// Such a server can join.
func refuseWithoutAPIServer(k *localk3s.Installation) error {
	return advice.Errorf("nothing was changed: K3s on %s runs no API server, because disable-apiserver is set in %s. "+
		"This server can join a fleet, but cannot start one\n%s", k.Node, k.APIDisabledIn, adviseFullServer())
}

func adviseFullServer() advice.Text {
	return advice.Textf("  → Run '%s' on a server that has both etcd and an API server.\n"+
		"  → If none has both, take disable-apiserver out of the settings of one server with etcd, and restart K3s there.",
		advice.Sudo("suffrage init").There())
}
