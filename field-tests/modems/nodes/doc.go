// Package nodes tests real processes that have nothing but a radio between them, in real
// time. Its tests take minutes, so they have the build tag field.
package nodes
