package membership_test

import (
	"fmt"
	"log"
	"os"

	"suffrage/membership"
)

// A program reads what a controller has recorded, and asks what would happen if the owner pinned the slow voter.
func Example() {
	recorded, err := os.ReadFile("testdata/inputs/slow-voter.inputs.json")
	if err != nil {
		log.Fatal(err)
	}
	in, err := membership.ReadInputs(recorded)
	if err != nil {
		log.Fatal(err)
	}
	plan := membership.Decide(in).Plan
	fmt.Println(plan)

	for i, host := range in.View.Hosts {
		if host.Name == plan.Out {
			in.View.Hosts[i].Mark.Pinned = &membership.Say{Value: true, By: "anna", At: in.Now}
		}
	}
	for _, refusal := range membership.Decide(in).Refusals {
		fmt.Println("refused:", refusal.Code, refusal.Subject)
	}
	// Output:
	// swap h3 → h4
	// refused: pinned h3
}
