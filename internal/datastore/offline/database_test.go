package offline

import (
	"encoding/json"
	"testing"
	"time"

	coordination "k8s.io/api/coordination/v1"
	meta "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"suffrage/internal/datastore/member/membertest"
	"suffrage/membership"
)

func TestLastWrite(t *testing.T) {
	compared, renewed := time.Date(2026, 3, 1, 22, 0, 0, 0, time.UTC), time.Date(2026, 3, 1, 22, 4, 0, 0, time.UTC)
	lease := coordination.Lease{Spec: coordination.LeaseSpec{RenewTime: &meta.MicroTime{Time: renewed}}}
	object := runtime.Unknown{TypeMeta: runtime.TypeMeta{Kind: "Lease"}, Raw: must(lease.Marshal())}
	dir := killedMember(t)
	for _, write := range []struct {
		key, value string
		want       time.Time
	}{
		{"/other", `{"at": "2030-01-01T00:00:00Z"}`, time.Time{}},
		{"/suffrage/data", string(must(json.Marshal(membership.Data{At: compared}))), compared},
		{"/registry/leases/kube-node-lease/h1", "k8s\x00" + string(must(object.Marshal())), renewed},
		{"/registry/pods/default/a", "k8s\x00", renewed},
	} {
		membertest.PutInLog(t, dir, write.key, write.value)
		saved := must(Rescue(t.Context(), dir, "h1", t.TempDir(), func(warning string) { t.Error(warning) }))
		if got := LastWrite(saved.Path); !got.Equal(write.want) {
			t.Errorf("after %s: %v, want %v", write.key, got, write.want)
		}
	}
}
