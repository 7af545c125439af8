package config

import "slices"

// An Editor changes the saved settings of a running node.
type Editor interface {
	// IsSet reports whether the operator or an admin has chosen a value, even the default.
	// It is also true if that cannot be determined.
	IsSet(key string) bool
	// Set saves a value for the next start.
	Set(key, value string) error
}

// Mentions reports whether a settings file gives a setting a value.
func Mentions(file []byte, key string) bool {
	_, entries, _ := scan(file) // it drops defaults from a file with dotted keys, which keyLines reads
	return keyLines(file)[key] > 0 || slices.ContainsFunc(entries, func(e entry) bool { return e.key == key })
}
