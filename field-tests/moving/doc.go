// Package moving runs real nodes with default settings on the radio models of ns-3, a simulator
// that we did not write. Its tests have the build tag field, and need `.ci/setup ns3`.
//
// Each node is a process in its own network namespace, with one TAP device. The program in the
// folder air carries the frames between them in real time. It links ns-3, which is under the
// GPL, so the tests build it for themselves and run it as a separate process.
//
// A run in which the simulator fell behind real time is void: it says nothing about the product.
// Its test is skipped, and the package then exits with status 2 unless another test has failed.
package moving
