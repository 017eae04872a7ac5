package agent

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"testing"
)

func TestOnlyUnchangedMappingsAreReleased(t *testing.T) {
	const program = "/opt/my tools/suffrage"
	for _, tt := range []struct {
		name, permissions, file string
		anonymous, swap         int
		released                bool
	}{
		{"code", "r-xp", program, 0, 0, true},
		{"tables", "r--p", program, 0, 0, true},
		{"tables that the loader has changed", "r--p", program, 40, 0, false},
		{"changed tables in swap", "r--p", program, 0, 40, false},
		{"variables", "rw-p", program, 0, 0, false},
		{"another file", "r--p", "/mnt" + program, 0, 0, false},
		{"no file", "r--p", "", 0, 0, false},
	} {
		smaps := fmt.Sprintf("00400000-01efc000 %s 00000000 fe:00 12    %s\nRss:   64 kB\nAnonymous:   %d kB\nSwap:   %d kB\nSwapPss:   0 kB\n",
			tt.permissions, tt.file, tt.anonymous, tt.swap)
		var want []mapping
		if tt.released {
			want = []mapping{{0x400000, 0x1efc000}}
		}
		if got := findUnchangedMappings(smaps, program); !slices.Equal(got, want) {
			t.Errorf("%s: got %x, want %x", tt.name, got, want)
		}
	}
}

func TestOwnCodeAndTablesAreReleased(t *testing.T) {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		t.Fatal(err)
	}
	released := findUnchangedMappings(string(smaps), program)
	for name, value := range map[string]any{"function": ReleaseCode, "constant": "a string"} {
		address := reflect.ValueOf(value).Pointer()
		if !slices.ContainsFunc(released, func(m mapping) bool { return m.start <= address && address < m.end }) {
			t.Errorf("the %s at %x is not in %x", name, address, released)
		}
	}
}
