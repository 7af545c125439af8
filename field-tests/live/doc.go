// Package live sends a voice between whole nodes over emulated radios. Its tests
// are timed, and so have the tag field.
package live
