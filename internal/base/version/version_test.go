package version

import (
	"runtime/debug"
	"testing"
)

func TestOf(t *testing.T) {
	const commit = "6d1e44e91c7a1d5adbeba08b0efb011a1e666ca8"
	for _, tt := range []struct{ why, main, commit, modified, want string }{
		{"a tag", "v0.2.0", commit, "false", "0.2.0"},
		{"a tag before a release", "v0.3.0-rc.1", commit, "false", "0.3.0-rc.1"},
		{"no tag yet", "v0.0.0-20261219205134-6d1e44e91c7a", commit, "false", Next + "-dev 6d1e44e"},
		{"after a tag", "v0.1.1-0.20261219205134-6d1e44e91c7a", commit, "false", Next + "-dev 6d1e44e"},
		{"after a tag before a release", "v0.3.0-rc.1.0.20261219205134-6d1e44e91c7a", commit, "false", Next + "-dev 6d1e44e"},
		{"a tag, and changes", "v0.2.0+dirty", commit, "true", Next + "-dev 6d1e44e modified"},
		{"no tag, and changes", "v0.0.0-20261219205134-6d1e44e91c7a+dirty", commit, "true", Next + "-dev 6d1e44e modified"},
		{"outside a clone", "(devel)", "", "", Next + "-dev"},
		{"nothing recorded", "", "", "", Next + "-dev"},
	} {
		info := &debug.BuildInfo{Main: debug.Module{Version: tt.main}}
		for key, value := range map[string]string{"vcs.revision": tt.commit, "vcs.modified": tt.modified} {
			if value != "" {
				info.Settings = append(info.Settings, debug.BuildSetting{Key: key, Value: value})
			}
		}
		if got := Of(info).String(); got != tt.want {
			t.Errorf("%s: %s is %q, want %q", tt.why, tt.main, got, tt.want)
		}
	}
}
