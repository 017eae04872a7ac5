// Command ci answers questions about the gate and the parts. Run it at the top of the repository:
//
//	go run ./mesh-tests/ci skips LOG...   lists skips and retries, and fails on an unexpected skip
//
// The tests of this package also check the files in .ci, and the labels of the lab tests.
package main

import (
	"log"
	"os"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) < 3 || os.Args[1] != "skips" {
		log.Fatal("usage: ci skips LOG...")
	}
	jobs, err := readJobs(".")
	if err != nil {
		log.Fatal(err)
	}
	if err := checkSkips(jobs, os.Args[2:]); err != nil {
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
