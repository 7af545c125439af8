// Package backoff computes exponentially growing pauses between attempts.
package backoff

import "time"

// Exponential is a pause that starts at Min and doubles with each attempt, up to Max. It holds no
// state and reads no clock, so the caller can store the number of attempts across restarts.
type Exponential struct {
	Min, Max time.Duration
}

// After returns the pause that follows the given number of attempts. It is 0 before the first.
func (e Exponential) After(attempts int) time.Duration {
	if attempts <= 0 {
		return 0
	}
	doublings := attempts - 1
	if e.Min > e.Max>>doublings {
		return e.Max
	}
	return e.Min << doublings
}
