// Package live sends a voice between whole nodes over emulated radios. Each story takes
// up to five minutes: it is a test with the tag field, which checks its delays against limits,
// and a benchmark, which reports them. The tests of media/cascade and mesh check delays in virtual time.
package live
