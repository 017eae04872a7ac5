package config

import "testing"

func TestSizes(t *testing.T) {
	const refused = ""
	for typed, stored := range map[string]string{
		"4GiB": "4GiB", "4 GiB": "4GiB", "1Gi": "1GiB", "512Mi": "512MiB", "64Ki": "64KiB", "1Ti": "1024GiB", "1.5Gi": "1536MiB",
		"0.5GiB": "512MiB", "2G": "1953125KiB", "1G": "1000000000", "1.1M": "1100000", "5k": "5000", "0Mi": "0", "1024": "1KiB",
		"4GB":  refused, // it may mean 4G or 4Gi
		"512m": refused, // to Kubernetes that is half a byte
		"1gi":  refused, "-1Gi": refused, "010Mi": refused, "1,5Gi": refused, "Gi": refused, "9999999Ti": refused,
	} {
		var s struct {
			Quota int64 `yaml:"quota"`
		}
		got := refused
		if Set(&s, "quota", typed) == nil {
			got = Values(&s)["quota"]
		}
		if got != stored {
			t.Errorf("%s is stored as %q, want %q", typed, got, stored)
		}
	}
}
