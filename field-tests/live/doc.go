// Package live tests live voice between whole nodes over emulated radios. Each scenario takes
// up to five minutes. It exists as a test with the build tag field, which checks delays against
// limits, and as a benchmark, which reports them. The tests of media/cascade and mesh check
// delays in virtual time.
package live
