// Package upgrade proves that the last release's promises hold. mesh-tests/released.sh
// builds that commit, and the tests compare this tree with it:
//
//   - interface_test.go: commands, flags, exit codes, JSON, routes, codes and metrics.
//   - examples_test.go: the documented Go programs still compile.
//   - decisions_test.go: recorded inputs are decided as before. Where the released answer
//     was wrong, the table mended says so.
//   - address_test.go: hosts of both versions share the virtual IP.
//   - fleet_test.go: a fleet moves from the released version to this one, and back.
//     watch_test.go judges what its clients and controllers did meanwhile, answers_test.go
//     what the commands say of what was stored. store_test.go keeps such a fleet for mesh-tests/formats.
package upgrade
