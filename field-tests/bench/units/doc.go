// Package units measures two units on shared radios that meet only at the core.
package units
