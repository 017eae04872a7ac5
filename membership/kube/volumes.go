package kube

import (
	"context"
	"path"
	"slices"
	"strings"

	core "k8s.io/api/core/v1"
)

// claimedVolumes has the volume of each claim, by "namespace/name".
type claimedVolumes map[string]core.PersistentVolumeSpec

// readClaimedVolumes returns an empty result if the volumes cannot be read, as with the permissions that older versions
// installed. Then every pod with a claim has no other host, which is safe on a host that stays up.
func (n *Nodes) readClaimedVolumes(ctx context.Context) claimedVolumes {
	byClaim := claimedVolumes{}
	volumes, err := listAll[core.PersistentVolume](ctx, n, listQuery{kind: "PersistentVolumes", accept: fullObjects, size: pageSize})
	if err != nil {
		return byClaim
	}
	for _, v := range volumes {
		// A released volume still names its former claim, and a new claim may have that name.
		if v.Spec.ClaimRef != nil && v.Status.Phase != core.VolumeReleased && v.Status.Phase != core.VolumeFailed {
			byClaim[v.Spec.ClaimRef.Namespace+"/"+v.Spec.ClaimRef.Name] = v.Spec
		}
	}
	return byClaim
}

// claimOf returns the claim of a pod's volume as "namespace/name", or "" unless the pod's replacement would mount it too.
func claimOf(p core.Pod, v core.Volume) string {
	if v.PersistentVolumeClaim == nil {
		return ""
	}
	return p.Namespace + "/" + v.PersistentVolumeClaim.ClaimName
}

func hasClaim(p core.Pod) bool {
	return slices.ContainsFunc(p.Spec.Volumes, func(v core.Volume) bool { return claimOf(p, v) != "" })
}

// allowNode reports whether a Node can mount all claims of a pod.
func (all claimedVolumes) allowNode(p core.Pod, node statusNode) bool {
	return !slices.ContainsFunc(p.Spec.Volumes, func(v core.Volume) bool {
		claim := claimOf(p, v)
		volume, known := all[claim]
		return claim != "" && (!known || !node.canReach(volume))
	})
}

// keepsDataOnHost reports whether a pod can write to its host's files, directly or through a claim. On another Node
// the same path has other files.
func (all claimedVolumes) keepsDataOnHost(p core.Pod) bool {
	return slices.ContainsFunc(p.Spec.Volumes, func(v core.Volume) bool {
		claimed := all[claimOf(p, v)]
		return (mayHoldData(v.HostPath) || mayHoldData(claimed.HostPath) || claimed.Local != nil) && canWrite(p, v)
	})
}

// systemPaths hold devices, sockets and the state of the running system. Many pods mount the time zone without readOnly.
var systemPaths = []string{"/dev", "/proc", "/sys", "/run", "/var/run", "/lib/modules", "/etc/localtime", "/etc/timezone"}

// removableDisks is where desktops mount disks, below a system path.
const removableDisks = "/run/media"

// mayHoldData reports whether a host path can have a pod's data. Its type is optional, so its name counts too.
func mayHoldData(source *core.HostPathVolumeSource) bool {
	if source == nil {
		return false
	}
	withoutData := []core.HostPathType{core.HostPathSocket, core.HostPathCharDev, core.HostPathBlockDev}
	if source.Type != nil && slices.Contains(withoutData, *source.Type) || path.Ext(source.Path) == ".sock" {
		return false
	}
	isWithin := func(dir string) bool { return strings.HasPrefix(path.Clean(source.Path)+"/", dir+"/") }
	return isWithin(removableDisks) || !slices.ContainsFunc(systemPaths, isWithin)
}

// canWrite reports whether any container of a pod can write to a volume.
func canWrite(p core.Pod, v core.Volume) bool {
	if v.PersistentVolumeClaim != nil && v.PersistentVolumeClaim.ReadOnly {
		return false
	}
	return slices.ContainsFunc(slices.Concat(p.Spec.InitContainers, p.Spec.Containers), func(c core.Container) bool {
		return slices.ContainsFunc(c.VolumeMounts, func(m core.VolumeMount) bool { return m.Name == v.Name && !m.ReadOnly }) ||
			slices.ContainsFunc(c.VolumeDevices, func(d core.VolumeDevice) bool { return d.Name == v.Name })
	})
}

// hasEphemeralClaim reports whether a pod has a claim that Kubernetes deletes with it.
func hasEphemeralClaim(p core.Pod) bool {
	return slices.ContainsFunc(p.Spec.Volumes, func(v core.Volume) bool { return v.Ephemeral != nil })
}
