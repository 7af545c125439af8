// Package mutants does mutation testing: it removes one safety check at a time from the
// product, and requires that a named test then fails.
//
// With MUTANTS=all (make field) it builds and runs every mutant. Otherwise it only checks that
// the table of mutations still matches the source.
package mutants
