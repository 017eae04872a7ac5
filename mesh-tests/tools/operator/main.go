// Command operator prints the resource definitions of the Prometheus operator, for `make prometheus`.
// It is a module of its own, so that the product does not depend on the operator.
package main

import (
	"log"
	"os"

	crd "github.com/prometheus-operator/prometheus-operator/example"
)

func main() {
	if err := crd.PrintAll(os.Stdout); err != nil {
		log.Fatal(err)
	}
}
