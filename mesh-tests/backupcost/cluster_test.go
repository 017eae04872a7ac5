package backupcost

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"path"
	"strings"
	"time"

	apps "k8s.io/api/apps/v1"
	coordination "k8s.io/api/coordination/v1"
	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// cluster writes what an API server would, while applications are installed and upgraded.
type cluster struct {
	random
	// write deletes a key if the value is nil.
	write  func(key string, value []byte)
	now    time.Time
	nodes  []*core.Node
	leases []*coordination.Lease
}

func newCluster(source rand.Source, write func(key string, value []byte)) *cluster {
	return &cluster{random: newRandom(source), write: write, now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
}

// tick returns a later time with each call.
func (c *cluster) tick() meta.Time {
	c.now = c.now.Add(time.Duration(c.Int64N(int64(2 * time.Second))))
	return meta.Time{Time: c.now}
}

func (c *cluster) newMeta(namespace, name string, labels map[string]string) meta.ObjectMeta {
	return meta.ObjectMeta{Namespace: namespace, Name: name, UID: c.uid(), CreationTimestamp: c.tick(), Labels: labels}
}

func keyOf(o builtIn) string {
	return path.Join("/registry", strings.ToLower(kindOf(o))+"s", o.GetNamespace(), o.GetName())
}

func (c *cluster) put(apiVersion string, o builtIn) {
	o.SetManagedFields(nil)
	o.SetManagedFields(managedFields(apiVersion, o, c.tick().Time))
	c.write(keyOf(o), encode(apiVersion, o))
}

func ownedBy(o builtIn) []meta.OwnerReference {
	return []meta.OwnerReference{{APIVersion: "apps/v1", Kind: kindOf(o), Name: o.GetName(), UID: o.GetUID(), Controller: new(true)}}
}

// addApplication installs a Helm chart, and upgrades it up to two times.
func (c *cluster) addApplication() {
	if len(c.nodes) < 3 || c.IntN(10) == 0 {
		c.addNode()
	}
	namespace, name := c.word(), c.word()+"-"+c.word()
	labels := map[string]string{
		"app.kubernetes.io/name": name, "app.kubernetes.io/instance": c.word(), "app.kubernetes.io/managed-by": "Helm",
		"helm.sh/chart": fmt.Sprintf("%s-%d.%d.0", name, c.IntN(9), c.IntN(30)),
	}
	for range 1 + c.IntN(2) {
		data := map[string]string{c.word() + ".yaml": c.configFile(c.size(1500))}
		c.put("v1", &core.ConfigMap{ObjectMeta: c.newMeta(namespace, name+"-"+c.word(), labels), Data: data})
		c.addSecret(namespace, name+"-"+c.word(), c.size(2000))
		c.addCustomResource(c.newMeta(namespace, name+"-"+c.word(), labels))
	}
	c.put("v1", &core.Service{ObjectMeta: c.newMeta(namespace, name, labels), Spec: core.ServiceSpec{
		Type: core.ServiceTypeClusterIP, ClusterIP: c.ip(), Selector: labels, SessionAffinity: core.ServiceAffinityNone,
		Ports: []core.ServicePort{{Name: "http", Protocol: core.ProtocolTCP, Port: 80, TargetPort: intstr.FromInt(8000 + c.IntN(2000))}},
	}})

	deployment := &apps.Deployment{ObjectMeta: c.newMeta(namespace, name, labels), Spec: apps.DeploymentSpec{
		Replicas: new(1 + c.Int32N(5)), Selector: &meta.LabelSelector{MatchLabels: labels},
		Template: core.PodTemplateSpec{ObjectMeta: meta.ObjectMeta{Labels: labels}, Spec: c.newPodSpec()},
	}}
	var pods []*core.Pod
	for release := range 1 + c.IntN(3) {
		c.addSecret(namespace, fmt.Sprintf("sh.helm.release.v1.%s.v%d", name, release+1), c.size(4000))
		former := pods
		pods = c.rollOut(deployment)
		for _, pod := range former {
			c.write(keyOf(pod), nil)
		}
		c.renewLeases()
	}
}

// addSecret writes one as an API server with secrets-encryption does. Nothing of it can be compressed.
func (c *cluster) addSecret(namespace, name string, size int) {
	const metadataSize = 500
	c.write(path.Join("/registry/secrets", namespace, name), append([]byte("k8s:enc:aescbc:v1:aescbckey:"), c.bytes(metadataSize+size)...))
}

func (c *cluster) addCustomResource(m meta.ObjectMeta) {
	const apiVersion = "routes.example/v1"
	var rules []any
	for range c.size(4) {
		rules = append(rules, map[string]any{"name": c.word(), "match": c.setting(), "weight": c.IntN(100), c.word(): c.setting()})
	}
	object := map[string]any{"apiVersion": apiVersion, "kind": "Route", "metadata": &m, "spec": map[string]any{"rules": rules}}
	for _, reason := range []string{"Progressing", "Ready"} {
		object["status"] = map[string]any{"conditions": []meta.Condition{
			{Type: "Ready", Status: meta.ConditionTrue, Reason: reason, Message: "Applied sha1:" + c.hex(40), LastTransitionTime: c.tick()},
		}}
		m.ManagedFields = managedFields(apiVersion, object, c.now)
		c.write(path.Join("/registry/routes.example/routes", m.Namespace, m.Name), must(json.Marshal(object)))
	}
}

func (c *cluster) newPodSpec() core.PodSpec {
	spec := core.PodSpec{
		RestartPolicy: core.RestartPolicyAlways, DNSPolicy: core.DNSClusterFirst, SchedulerName: core.DefaultSchedulerName,
		ServiceAccountName: c.word(), TerminationGracePeriodSeconds: new(int64(30)),
	}
	for range 1 + c.IntN(2) {
		volume := c.word() + "-" + c.suffix(5)
		container := core.Container{
			Name: c.word(), Args: []string{"--" + c.word() + "=" + c.setting()}, ImagePullPolicy: core.PullIfNotPresent,
			TerminationMessagePath: core.TerminationMessagePathDefault, TerminationMessagePolicy: core.TerminationMessageReadFile,
			VolumeMounts: []core.VolumeMount{{Name: volume, MountPath: "/etc/" + c.word()}},
			Resources: core.ResourceRequirements{Requests: core.ResourceList{
				core.ResourceCPU:    *resource.NewMilliQuantity(10*c.Int64N(100), resource.DecimalSI),
				core.ResourceMemory: *resource.NewQuantity(c.Int64N(64)<<24, resource.BinarySI),
			}},
			ReadinessProbe: &core.Probe{PeriodSeconds: 10, FailureThreshold: 3, ProbeHandler: core.ProbeHandler{
				HTTPGet: &core.HTTPGetAction{Path: "/" + c.word(), Port: intstr.FromInt(8000 + c.IntN(2000)), Scheme: core.URISchemeHTTP},
			}},
		}
		for range c.size(4) {
			container.Env = append(container.Env, core.EnvVar{Name: strings.ToUpper(c.word() + "_" + c.word()), Value: c.setting()})
		}
		spec.Containers = append(spec.Containers, container)
		source := core.VolumeSource{Secret: &core.SecretVolumeSource{SecretName: c.word()}}
		spec.Volumes = append(spec.Volumes, core.Volume{Name: volume, VolumeSource: source})
	}
	return spec
}

// rollOut gives a Deployment new images, and returns its new pods.
func (c *cluster) rollOut(d *apps.Deployment) (pods []*core.Pod) {
	for i := range d.Spec.Template.Spec.Containers {
		d.Spec.Template.Spec.Containers[i].Image = c.image()
	}
	d.Generation++
	c.put("apps/v1", d)
	set := &apps.ReplicaSet{
		ObjectMeta: c.newMeta(d.Namespace, d.Name+"-"+c.suffix(10), d.Labels),
		Spec:       apps.ReplicaSetSpec{Replicas: d.Spec.Replicas, Selector: d.Spec.Selector, Template: d.Spec.Template},
	}
	set.OwnerReferences = ownedBy(d)
	c.put("apps/v1", set)
	for range *d.Spec.Replicas {
		pods = append(pods, c.startPod(set))
		set.Status.ReadyReplicas++
		c.put("apps/v1", set)
	}
	progress := apps.DeploymentCondition{
		Type: apps.DeploymentProgressing, Status: core.ConditionTrue, LastUpdateTime: c.tick(),
		Reason: "NewReplicaSetAvailable", Message: set.Name,
	}
	d.Status = apps.DeploymentStatus{ObservedGeneration: d.Generation, ReadyReplicas: *d.Spec.Replicas}
	d.Status.Conditions = []apps.DeploymentCondition{progress}
	c.put("apps/v1", d)
	return pods
}

func (c *cluster) startPod(set *apps.ReplicaSet) *core.Pod {
	pod := &core.Pod{ObjectMeta: c.newMeta(set.Namespace, set.Name+"-"+c.suffix(5), set.Labels), Spec: set.Spec.Template.Spec}
	pod.OwnerReferences = ownedBy(set)
	c.put("v1", pod)

	pod.Spec.NodeName = c.nodes[c.IntN(len(c.nodes))].Name
	c.put("v1", pod)
	c.addEvent(pod, "Scheduled", fmt.Sprintf("Assigned %s/%s to %s", pod.Namespace, pod.Name, pod.Spec.NodeName))

	pod.Status = core.PodStatus{
		Phase: core.PodRunning, HostIP: c.ip(), PodIP: c.ip(), StartTime: new(c.tick()), QOSClass: core.PodQOSBurstable,
	}
	for _, condition := range []core.PodConditionType{core.PodScheduled, core.PodInitialized, core.ContainersReady, core.PodReady} {
		pod.Status.Conditions = append(pod.Status.Conditions,
			core.PodCondition{Type: condition, Status: core.ConditionTrue, LastTransitionTime: c.tick()})
	}
	for _, container := range pod.Spec.Containers {
		pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, core.ContainerStatus{
			Name: container.Name, Ready: true, Image: container.Image, ImageID: container.Image + "@sha256:" + c.hex(64),
			ContainerID: "containerd://" + c.hex(64), State: core.ContainerState{Running: &core.ContainerStateRunning{StartedAt: c.tick()}},
		})
		c.put("v1", pod)
		c.addEvent(pod, "Pulled", fmt.Sprintf("Pulled image %q in %dms", container.Image, c.IntN(20_000)))
		c.addEvent(pod, "Started", "Started container "+container.Name)
	}
	return pod
}

func (c *cluster) addEvent(pod *core.Pod, reason, message string) {
	at := c.tick()
	c.put("v1", &core.Event{
		ObjectMeta:     c.newMeta(pod.Namespace, fmt.Sprintf("%s.%x", pod.Name, at.UnixNano()), nil),
		InvolvedObject: core.ObjectReference{APIVersion: "v1", Kind: "Pod", Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID},
		Reason:         reason, Message: message, Type: core.EventTypeNormal, Count: 1, FirstTimestamp: at, LastTimestamp: at,
		Source: core.EventSource{Component: "kubelet", Host: pod.Spec.NodeName},
	})
}

func (c *cluster) addNode() {
	name := c.word() + "-" + c.suffix(4)
	node := &core.Node{ObjectMeta: c.newMeta("", name, map[string]string{core.LabelHostname: name, core.LabelOSStable: "linux"})}
	node.Status.Addresses = []core.NodeAddress{{Type: core.NodeInternalIP, Address: c.ip()}}
	node.Status.NodeInfo = core.NodeSystemInfo{MachineID: c.hex(32), SystemUUID: string(c.uid()), BootID: string(c.uid())}
	for range 30 {
		image := c.image()
		node.Status.Images = append(node.Status.Images,
			core.ContainerImage{Names: []string{image + "@sha256:" + c.hex(64), image}, SizeBytes: c.Int64N(1 << 30)})
	}
	c.put("v1", node)
	c.nodes = append(c.nodes, node)
	c.leases = append(c.leases, &coordination.Lease{
		ObjectMeta: c.newMeta(core.NamespaceNodeLease, name, nil),
		Spec:       coordination.LeaseSpec{HolderIdentity: &name, LeaseDurationSeconds: new(int32(40))},
	})
}

func (c *cluster) renewLeases() {
	for range 20 {
		lease := c.leases[c.IntN(len(c.leases))]
		lease.Spec.RenewTime = &meta.MicroTime{Time: c.tick().Time}
		c.put("coordination.k8s.io/v1", lease)
	}
}
