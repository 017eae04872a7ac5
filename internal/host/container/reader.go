package container

import (
	"cmp"
	"os"

	"suffrage/internal/base/advice"
)

// serviceVariable names the Compose service that runs K3s.
const serviceVariable = "SUFFRAGE_K3S_SERVICE"

// Reader returns for whom this process renders advice. It is nil outside a container.
func Reader() *advice.Docker {
	if !Inside() {
		return nil
	}
	return &advice.Docker{K3sService: cmp.Or(os.Getenv(serviceVariable), "k3s")}
}
