package liveroles

import (
	"os"
	"testing"

	"suffrage/mesh-tests/part"
)

// The role that installs Suffrage delegates too. If it asked only h5, it would start a second fleet there.
func TestAnsibleRoleAsksEachHost(t *testing.T) {
	part.In(part.Ansible)
	r := newRig(t)
	r.must(os.CopyFS(r.dir+"/install", os.DirFS("../../deploy/ansible")))
	r.must(os.Symlink("/bin/false", r.dir+"/systemctl"))
	r.put("group_vars/k3s_cluster.yml", "{suffrage_package: none.deb, suffrage_flavour: k3s, suffrage_first_voters: [h5]}")
	r.options, r.playbooks = []string{"-i", "hosts.yml"}, []string{"install/site.yml"}
	r.want(outcome{fails: true, says: "some hosts are in a fleet"}, "--check", "--limit=h5", "-e", "suffrage_group=k3s_cluster")
}
