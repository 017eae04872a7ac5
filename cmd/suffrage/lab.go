//go:build suffragelab

package main

import "suffrage/mesh-tests/scripted"

// Only the lab program has this file. mesh-tests/lab.sh builds it.
func init() {
	extraAgentParts = append(extraAgentParts, scripted.Attach)
	extraControllerParts = append(extraControllerParts, scripted.AllowHolds)
}
