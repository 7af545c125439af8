//go:build !calltap

package calls

// tap is nil in normal builds. Only a test build (tap.go) records what the node forwards in calls.
var tap func(payload []byte)
