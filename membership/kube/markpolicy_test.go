package kube_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"suffrage/deploy"
	"suffrage/internal/base/apiserver"
	"suffrage/membership/kube"
	"suffrage/mesh-tests/kubetest"
)

// A K3s agent has two sets of credentials: its kubelet's, and those of K3s's own controllers.
func TestHostCannotMarkItself(t *testing.T) {
	t.Parallel()
	const (
		kubelet, newKubelet, controller = "system:node:h4", "system:node:h5", "system:k3s-controller"
		standby                         = "system:serviceaccount:suffrage:suffrage-standby"
		rbac                            = "/apis/rbac.authorization.k8s.io/v1/"
		bindings                        = "/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings"
	)
	s := kubetest.New(t, kubelet, newKubelet, controller, standby)
	s.Create(t, rbac+"clusterroles", `{"metadata":{"name":"k3s"},
		"rules":[{"apiGroups":[""],"resources":["nodes/status"],"verbs":["patch"]}]}`)
	s.Create(t, rbac+"clusterrolebindings", `{"metadata":{"name":"k3s"},"roleRef":{"kind":"ClusterRole","name":"k3s"},
		"subjects":[{"kind":"User","name":"`+controller+`"}]}`)
	s.Create(t, nodes, `{"metadata":{"name":"h1","annotations":{"suffrage.io/pinned":"true"}}}`)
	s.Create(t, nodes, `{"metadata":{"name":"h4"}}`)
	n, err := kube.New(s.Config(standby))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(n.Close)

	annotate := func(user, node, annotations string) error {
		if code, text := s.PatchAs(t, user, nodes+"/"+node, `{"metadata":{"annotations":{`+annotations+`}}}`); code != http.StatusOK {
			return fmt.Errorf("%s on %s: %d: %s", user, node, code, text)
		}
		return nil
	}
	wantDenied := func(err error) error {
		if err == nil || !strings.Contains(err.Error(), "a host may not change Suffrage's marks") {
			return errors.Join(errors.New("the policy has not denied it"), err)
		}
		return nil
	}
	awaitProtected := func(want bool) {
		until(t, func() error {
			if got, err := n.AreMarksProtected(patient(t)); err != nil || got != want {
				return errors.Join(fmt.Errorf("protected: %t", got), err)
			}
			return nil
		})
	}

	// Before the upgrade both can set a mark.
	awaitProtected(false)
	until(t, func() error {
		return errors.Join(annotate(kubelet, "h4", `"suffrage.io/eligible":"true"`),
			annotate(controller, "h4/status", `"suffrage.io/eligible":"false"`))
	})

	policy, err := deploy.MarkPolicy()
	if err := errors.Join(err, apiserver.Apply(patient(t), s.Config(kubetest.Admin), policy)); err != nil {
		t.Fatal(err)
	}
	awaitProtected(true)
	until(t, func() error { // the policy counts a moment later
		return wantDenied(annotate(kubelet, "h4?dryRun=All", `"suffrage.io/eligible-reason":"wired"`))
	})
	for _, way := range [][2]string{{kubelet, "h4"}, {kubelet, "h4/status"}, {controller, "h4/status"}} {
		for _, change := range []string{`"suffrage.io/eligible":"true"`, `"suffrage.io/eligible":null`, `"suffrage.io/pinned":"true"`} {
			if err := wantDenied(annotate(way[0], way[1], change)); err != nil {
				t.Errorf("%s: %s: %v", way, change, err)
			}
		}
		if err := annotate(way[0], way[1], `"flannel.alpha.coreos.com/public-ip":"`+way[1]+`","suffrage.io/eligible":"false"`); err != nil {
			t.Errorf("another annotation beside the same mark: %v", err)
		}
	}
	if err := wantDenied(annotate(controller, "h1/status", `"suffrage.io/pinned":null`)); err != nil {
		t.Errorf("another host's pin: %v", err)
	}
	if code, text := s.PatchAs(t, kubelet, nodes+"/h4/status", `{"status":{"nodeInfo":{"bootID":"2"}}}`); code != http.StatusOK {
		t.Errorf("the kubelet's status: %s", text)
	}

	for _, try := range []struct {
		annotations string
		want        int
	}{{`{"suffrage.io/eligible":"true"}`, http.StatusForbidden}, {"null", http.StatusCreated}} {
		code, text := s.CreateAs(t, newKubelet, nodes, `{"metadata":{"name":"h5","annotations":`+try.annotations+`}}`)
		if code != try.want {
			t.Errorf("a new Node with the annotations %s: %d: %s", try.annotations, code, text)
		}
	}

	// The owner's marks from before have stayed, and the owner can set more.
	if err := annotate(kubetest.Admin, "h5", `"suffrage.io/eligible":"true"`); err != nil {
		t.Error(err)
	}
	admin, err := kube.New(s.Config(kubetest.Admin))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(admin.Close)
	look, err := admin.Look(patient(t))
	if got := fmt.Sprint(look.Marks); err != nil || got != "map[h1:pinned h4:ineligible h5:eligible]" {
		t.Errorf("the marks are %s: %v", got, err)
	}

	s.Patch(t, bindings+"/suffrage-marks", `{"spec":{"validationActions":["Warn"]}}`)
	awaitProtected(false)
}
