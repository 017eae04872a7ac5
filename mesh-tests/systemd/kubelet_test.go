package systemd

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"
)

// podsMesh is the network of the hosts that run pods.
const podsMesh = "10.213.98."

// kubeletFiles let K3s run pods inside systemd-nspawn.
var kubeletFiles = map[string]string{
	// The kubelet reads the kernel's log and sets three of its values. It gets plain files
	// instead, because the kernel belongs to the machine.
	"/etc/rc.local": `#!/bin/sh -e
ln -sf /dev/null /dev/kmsg
for pair in vm/overcommit_memory=1 kernel/panic=10 kernel/panic_on_oops=1; do
  file=$(mktemp -p /run)
  echo ${pair#*=} >$file
  mount --bind $file /proc/sys/${pair%=*}
done
`,
	// Pods get no limits, so the machine needs no cgroup controllers.
	"/var/lib/rancher/k3s/agent/etc/kubelet.conf.d/50-lab.conf": `apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupsPerQOS: false
enforceNodeAllocatable: [none]
localStorageCapacityIsolation: false
oomScoreAdj: 0
containerLogMaxSize: 1Gi
`,
	"/var/lib/rancher/k3s/agent/etc/containerd/config.toml.tmpl": `version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "` + podImage + `"
  disable_cgroup = true
  disable_apparmor = true
  restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
  bin_dir = "{{ .NodeConfig.AgentConfig.CNIBinDir }}"
  conf_dir = "{{ .NodeConfig.AgentConfig.CNIConfDir }}"
`,
	// Debian has no CNI plugin for flannel. It only passes the node's subnet to the plugin bridge.
	"/usr/local/sbin/flannel": `#!/bin/sh -e
. /run/flannel/subnet.env
exec /usr/lib/cni/bridge <<END
{"cniVersion": "1.0.0", "name": "cbr0", "type": "bridge", "isDefaultGateway": true, "hairpinMode": true,
 "forceAddress": true, "mtu": $FLANNEL_MTU, "ipam": {"type": "host-local", "subnet": "${FLANNEL_SUBNET%.*}.0/24"}}
END
`,
}

// bootNode boots a host that can run a kubelet, with the image of makePodImage.
func bootNode(t *testing.T, host, address, image string, more ...string) *machine {
	t.Helper()
	m := assemble(t, host, address, more...)
	m.prepareNode(image)
	m.power()
	return m
}

// prepareNode gives a host that is off what a kubelet needs.
func (m *machine) prepareNode(image string) {
	m.t.Helper()
	host, address := m.name, m.address
	m.kubelet = true
	// The overlays of containerd cannot be on the host's own overlay.
	lib := filepath.Join(m.dir, "root/var/lib")
	m.outside("mount", "-t", "tmpfs", "-o", "mode=0755", labMount, lib)
	m.outside("cp", "-a", filepath.Join(lab.root, "var/lib")+"/.", lib)
	// K3s needs a default route. No host has this address.
	m.outside("ip", "-n", name(host), "route", "replace", "default", "via", address[:strings.LastIndex(address, ".")]+".254")
	for path, content := range kubeletFiles {
		m.put(path, content)
	}
	m.put("/var/lib/rancher/k3s/agent/images/pod.tar", image)
	m.outside("chmod", "0755", filepath.Join(m.dir, "root/etc/rc.local"), filepath.Join(m.dir, "root/usr/local/sbin/flannel"))
	// On other hosts a generator enables this unit.
	wants := filepath.Join(m.dir, "root/etc/systemd/system/multi-user.target.wants")
	m.must(errors.Join(os.MkdirAll(wants, 0o755), os.Symlink("/usr/lib/systemd/system/rc-local.service", wants+"/rc-local.service")))
}

const (
	podImage = "lab.invalid/pod:1"
	// coreDNSImage is the name in the manifest of K3s 1.36.3.
	coreDNSImage = "rancher/mirrored-coredns-coredns:1.14.6"
)

// makePodImage returns an image of ./pod.
func makePodImage(t *testing.T) string {
	t.Helper()
	return saveImages(t, map[string]string{podImage: buildPod(t)})
}

// makeOrdinaryImages adds the image of CoreDNS.
func makeOrdinaryImages(t *testing.T) string {
	t.Helper()
	return saveImages(t, map[string]string{podImage: buildPod(t), coreDNSImage: runLabScript(t, "tools/coredns.sh")})
}

func buildPod(t *testing.T) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "pod")
	build := exec.Command("go", "build", "-ldflags=-s", "-o", path, "./pod")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("go build: %v: %s", err, out)
	}
	return path
}

// saveImages takes the path of one program for each image's name. It returns the images in the format of "docker save".
func saveImages(t *testing.T, programs map[string]string) string {
	t.Helper()
	files := map[string]string{}
	var manifests []string
	for image, path := range programs {
		program, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		layer := archive(t, map[string]string{"program": string(program)})
		digest := fmt.Sprintf("%x", sha256.Sum256([]byte(layer)))
		files[digest+".tar"] = layer
		files[digest+".json"] = fmt.Sprintf(`{"os": "linux", "architecture": %q, "config": {"Entrypoint": ["/program"]},
			"rootfs": {"type": "layers", "diff_ids": ["sha256:%s"]}}`, runtime.GOARCH, digest)
		manifests = append(manifests, fmt.Sprintf(`{"Config": "%s.json", "RepoTags": [%q], "Layers": ["%[1]s.tar"]}`, digest, image))
	}
	files["manifest.json"] = "[" + strings.Join(manifests, ",") + "]"
	return archive(t, files)
}

// readHomeLab returns the manifests of testdata/homelab.yaml, with its pods on these three servers.
func readHomeLab(t *testing.T, first, second, third string) string {
	t.Helper()
	manifests, err := os.ReadFile("testdata/homelab.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return strings.NewReplacer("SERVER1", first, "SERVER2", second, "SERVER3", third).Replace(string(manifests))
}

func archive(t *testing.T, files map[string]string) string {
	t.Helper()
	folder := fstest.MapFS{}
	for name, content := range files {
		folder[name] = &fstest.MapFile{Data: []byte(content), Mode: 0o755}
	}
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	if err := errors.Join(w.AddFS(folder), w.Close()); err != nil {
		t.Fatal(err)
	}
	return out.String()
}
