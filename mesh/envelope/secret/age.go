package secret

import (
	"encoding/binary"
	"fmt"
	"time"

	"outrider/mesh/identity"
)

// An Age is a device's monotonic count of seconds, which decides when secrets are destroyed. It
// follows the device's lived time, an elapsed-time counter that setting the clock cannot move.
//
// A period that the keyring did not observe, because it was closed or the device was off,
// counts as at most Step. Downtime that is discovered only after the start is not part of the
// lived time and does not count at all, so secrets are then kept longer.
type Age struct {
	Now   int64         // seconds, starting at 1
	Step  time.Duration // the most that one Tick adds
	lived int64         // the lived time at the last Tick, in seconds
	saved int64         // the value of Now in the stored record

	// The last Tick that was cut to Step left out so many seconds, and began at this age. Neither is stored.
	leftOut, leftOutAt int64
}

// ageRecord is the record that stores Now and the lived time, in seconds, 8 bytes each. Earlier
// releases stored the date in the second field. A date exceeds any lived time, so LoadAge
// replaces it.
const ageRecord = "age"

const (
	// ageStep divides the maximum delivery delay to give Age.Step.
	ageStep = 4
	// ageSave is how many seconds the record may lag behind Now. The lag loses nothing.
	ageSave = 3600
)

// LoadAge loads the stored age and advances it to the device's current lived time.
func LoadAge(r Records, lived, maxDelay time.Duration) (*Age, error) {
	a := &Age{Now: 1, lived: int64(lived / time.Second), Step: maxDelay / ageStep}
	for name, value := range r.Records(ageRecord) {
		if name != ageRecord {
			continue
		}
		if len(value) != 16 {
			return nil, fmt.Errorf("envelope: record of age: %w", identity.ErrMalformed)
		}
		a.Now = int64(binary.BigEndian.Uint64(value))
		a.lived = min(a.lived, int64(binary.BigEndian.Uint64(value[8:])))
	}
	a.saved = a.Now
	a.Tick(lived)
	return a, nil
}

// Tick advances the age to the given lived time, by at most Step.
func (a *Age) Tick(lived time.Duration) {
	step := int64(lived/time.Second) - a.lived
	if step <= 0 {
		return
	}
	counted := min(step, int64(a.Step/time.Second))
	if counted < step {
		a.leftOut, a.leftOutAt = step-counted, a.Now
	}
	a.Now += counted
	a.lived += step
}

// After returns the age that the device will have after d.
func (a *Age) After(d time.Duration) int64 { return a.Now + int64(d/time.Second) }

// Since returns the time that has passed since the device had the given age.
func (a *Age) Since(earlier int64) time.Duration { return time.Duration(a.Now-earlier) * time.Second }

// Lived is Since, with all of the last period that counted only as Step.
func (a *Age) Lived(earlier int64) time.Duration {
	if earlier > a.leftOutAt {
		return a.Since(earlier)
	}
	return a.Since(earlier - a.leftOut)
}

// Save stores the age, unless the stored record is recent.
func (a *Age) Save(r Records) error {
	if a.Now-a.saved < ageSave && a.saved > 1 {
		return nil
	}
	value := binary.BigEndian.AppendUint64(nil, uint64(a.Now))
	value = binary.BigEndian.AppendUint64(value, uint64(a.lived))
	if err := r.PutRecord(ageRecord, value); err != nil {
		return fmt.Errorf("envelope: store record of age: %w", err)
	}
	a.saved = a.Now
	return nil
}
