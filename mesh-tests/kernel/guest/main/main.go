// The guest program serves a test from inside a VM. With "churn MIB" or "squeeze MIB" it is a workload that takes memory.
package main

import (
	"fmt"
	"log"
	"os"
	"strconv"

	"suffrage/mesh-tests/kernel/guest"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

func run(args []string) error {
	if len(args) == 0 {
		return guest.Serve()
	}

	workload := map[string]func(int) error{"churn": guest.Churn, "squeeze": guest.Squeeze}[args[0]]
	mebibytes, err := strconv.Atoi(args[len(args)-1])
	if workload == nil || err != nil {
		return fmt.Errorf("%q is neither churn MIB nor squeeze MIB", args)
	}
	return workload(mebibytes)
}
