package lease_test

import (
	"context"
	"fmt"
	"log"

	"suffrage/lease"
	"suffrage/lease/leasetest"
)

// Two hosts take the Lease one after the other. The second finds the journal of the first.
func Example() {
	ctx, config := context.Background(), lease.DefaultConfig()
	store := new(leasetest.Memory).Client(nil) // lease/etcd and lease/kubernetes have the real stores
	if err := lease.Create(ctx, store, config.Duration); err != nil {
		log.Fatal(err)
	}
	for _, host := range []string{"h1", "h2"} {
		err := lease.Run(ctx, config, store, lease.NewHolder(host), "an example", func(ctx context.Context, held *lease.Held) error {
			if err := held.Check(ctx); err != nil { // right before each change
				return err
			}
			fmt.Printf("%s finds %q\n", host, held.Journal())
			return held.Write(ctx, []byte(host+" is done"))
		})
		if err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// h1 finds ""
	// h2 finds "h1 is done"
}
