// This program prints the version of a built Suffrage as JSON. It does not run that program, so `make release` can
// name a Linux build on any system.
package main

import (
	"debug/buildinfo"
	"encoding/json"
	"flag"
	"fmt"
	"os"

	"suffrage/internal/base/version"
)

func main() {
	program := flag.String("program", "bin/suffrage", "the built program")
	flag.Parse()
	info, err := buildinfo.ReadFile(*program)
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(version.Of(info))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "version:", err)
		os.Exit(1)
	}
}
