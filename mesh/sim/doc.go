// Package sim runs the production agent (mesh.Machine) in simulated networks: virtual
// time, a store in memory, links with a rate and a delay. Days pass in seconds, and the
// same seed gives the same result on every machine.
//
// World, Node and End stand for what mesh.Shell does on a real node. Play runs
// a contact trace with a workload through them; the tests in field-tests/sim
// add crashes, wrong clocks, full disks and neighbours that lie.
package sim
