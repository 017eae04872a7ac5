package dbview

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"

	"suffrage/internal/base/advice"
	"suffrage/internal/datastore/database"
)

// objectPrefix matches where an API server stores one kind of object: /registry/RESOURCE/, or /registry/GROUP/RESOURCE/.
// Anybody who writes to etcd chooses these names, so it allows nothing that a shell would act on.
var objectPrefix = regexp.MustCompile(`^/registry/(?:([a-z0-9][a-z0-9-]*\.[a-z0-9.-]+)/)?([a-z][a-z0-9-]*)/$`)

// storedAs are the resources whose keys have another name (SpecialDefaultResourcePrefixes in Kubernetes).
var storedAs = map[string]string{
	"controllers": "replicationcontrollers", "ingress": "ingresses", "minions": "nodes",
}

var (
	// noObjects are the API server's own records.
	noObjects = []string{"masterleases", "peerserverleases", "ranges"}
	// markedFirst are the resources that Kubernetes updates before it deletes them. A full etcd refuses that.
	markedFirst = []string{"pods", "namespaces", "persistentvolumes", "persistentvolumeclaims", "customresourcedefinitions.apiextensions.k8s.io"}
)

// resourceOf returns kubectl's name for the objects under a prefix, or "".
func resourceOf(prefix string) string {
	found := objectPrefix.FindStringSubmatch(prefix)
	switch {
	case found == nil || found[1] == "" && slices.Contains(noObjects, found[2]):
		return ""
	case found[1] != "":
		return found[2] + "." + found[1]
	}
	return cmp.Or(storedAs[found[2]], found[2])
}

// adviseDelete says how to delete the objects under the first of the prefixes, which is the largest. It is empty if they
// are not those of Kubernetes. full means that etcd refuses writes.
func adviseDelete(prefixes []database.Prefix, full bool) []string {
	if len(prefixes) == 0 {
		return nil
	}
	resource := resourceOf(prefixes[0].Prefix)
	intro := "Kubernetes's " + resource + " take the most space. "
	switch {
	case resource == "":
		return nil
	case resource == "events":
		return []string{fmt.Sprintf("%sNothing depends on them:\n    %s", intro, advice.Run("kubectl delete events --all --all-namespaces --wait=false"))}
	case full && slices.Contains(markedFirst, resource):
		return []string{intro + "They cannot be deleted while the alarm is on. Delete other objects."}
	case full:
		intro += "Delete those that nobody needs. One with a finalizer cannot be deleted while the alarm is on."
	default:
		intro += "Delete those that nobody needs."
	}
	return []string{fmt.Sprintf("%s\n    %s\n    %s",
		intro, advice.Run("kubectl get %s --all-namespaces", resource), advice.Run("kubectl delete %s --namespace NAMESPACE NAME", resource))}
}

// adviseDeleteOrRaise returns the two remedies for keys that fill the database. raise is the result of adviseRaise.
func adviseDeleteOrRaise(prefixes []database.Prefix, full bool, raise string) []string {
	if steps := adviseDelete(prefixes, full); steps != nil {
		return append(steps, "or raise the quota "+raise)
	}
	return []string{"delete keys that nobody needs, or raise the quota " + raise}
}
