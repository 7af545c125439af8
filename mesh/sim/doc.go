// Package sim runs the production agent (mesh.Machine) in simulated networks: virtual
// time, a store in memory, links with a rate and a delay. Days pass in seconds, and the
// same seed gives the same result on every machine.
//
// World, Node and End take the place of mesh.Shell, which does the I/O on a real node. Start
// with Play, which runs a contact trace and a workload through them. The tests in
// field-tests/sim add crashes, wrong clocks, full disks and malicious neighbours.
package sim
