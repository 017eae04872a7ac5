// Command ci answers questions about the gate and the parts. Run it at the top of the repository:
//
//	go run ./mesh-tests/ci skips LOG...       lists skips and retries, and fails on an unexpected skip
//	go run ./mesh-tests/ci affected FILE...   names the parts to run after a change to these files
//
// The tests of this package also check the files in .ci, and the labels of the lab tests.
package main

import (
	"log"
	"os"
)

func main() {
	log.SetFlags(0)
	var err error
	switch args := os.Args[1:]; {
	case len(args) > 1 && args[0] == "skips":
		err = checkSkips(args[1:])
	case len(args) > 0 && args[0] == "affected":
		err = printAffected(os.Stdout, ".", args[1:])
	default:
		log.Fatal("usage: ci skips LOG... | affected FILE...")
	}
	if err != nil {
		log.Fatal(err)
	}
}

func readFile(path string) string {
	data, err := os.ReadFile(path)
	if err != nil {
		log.Fatal(err)
	}
	return string(data)
}
