package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"suffrage/internal/owner/machine/machinetest"
)

// While the usual place has data, systemd runs only not-replaced before K3s.
func TestEveryStartLooksForAMovedDatastore(t *testing.T) {
	k3s := machinetest.RootWith(t, map[string]string{"server/db/etcd/member/wal/0.wal": ""})
	dir := machinetest.RootWith(t, map[string]string{
		"good.yaml":   fmt.Sprintf("host: h1\nflavour: k3s\ndir: %[1]s/own\ndata: %[1]s/own\nk3s: {data_dir: %[1]s, config_dir: %[1]s/config.yaml.d}\n", k3s),
		"broken.yaml": "a: [",
	})
	for _, tt := range []struct {
		settings, flags string
		starts          bool
	}{
		{"good.yaml", "", true},
		{"good.yaml", " --etcd-arg wal-dir=empty", false},
		{"broken.yaml", " --etcd-arg wal-dir=empty", true},
	} {
		machinetest.UseManager(t, machinetest.Services{Commands: map[string]string{"k3s.service": "k3s server --data-dir " + k3s + tt.flags}})
		c := newStandbyNotReplacedCmd()
		c.Flags().String("config", "", "")
		c.SetArgs([]string{"--config", filepath.Join(dir, tt.settings)})
		c.SilenceErrors, c.SilenceUsage = true, true
		if err := c.ExecuteContext(t.Context()); (err == nil) != tt.starts || err != nil && !strings.Contains(err.Error(), "wal-dir=empty") {
			t.Errorf("%+v: %v", tt, err)
		}
	}
}
