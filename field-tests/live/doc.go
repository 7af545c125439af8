// Package live sends a voice between whole nodes over emulated radios. Each story takes
// up to five minutes: it is a test with the tag field, and a benchmark that reports its delays.
// The tests of media/cascade and mesh assert limits on delay, in virtual time.
package live
