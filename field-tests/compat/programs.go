package compat

import "testing"

// EarlierPrograms returns, by the name of each release, a function that returns its program.
func EarlierPrograms() map[string]func(testing.TB) string {
	programs := map[string]func(testing.TB) string{}
	for _, r := range releases {
		programs[r.name] = r.program
	}
	return programs
}
