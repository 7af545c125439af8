package keep

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"time"
)

// restartPauses is the least time since the previous restart, by the number of restarts so far.
// The count begins again after the last pause, so there are at most five restarts in a day.
var restartPauses = [...]time.Duration{0, 30 * time.Second, 5 * time.Minute, 30 * time.Minute, 3 * time.Hour, 24 * time.Hour}

// Restarts limits how often a program is restarted after disk errors. The count lies in a file on
// the disk in question, so writing it also shows that the disk works again. A Restarts is not safe
// for concurrent use.
type Restarts struct {
	path  string
	since time.Time // no restart was granted after this; it is read on the monotonic clock
}

type restartCount struct {
	Count int       `json:"count"`
	Last  time.Time `json:"last"`
}

// NewRestarts returns the limit whose count is at path. Call it when the process starts.
func NewRestarts(path string) *Restarts { return &Restarts{path: path, since: time.Now()} }

// Take grants a restart, and counts it. It returns false while it is too early for another, and
// while the disk cannot read or store the count: the program could not start on it either.
func (r *Restarts) Take() bool {
	raw, err := os.ReadFile(r.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	was := parseRestartCount(raw)
	elapsed := max(time.Since(was.Last), time.Since(r.since)) // the latter if the clock has gone back
	if elapsed >= restartPauses[len(restartPauses)-1] {
		was.Count = 0
	}
	if elapsed < restartPauses[was.Count] {
		return false
	}
	raw, err = json.Marshal(restartCount{Count: was.Count + 1, Last: time.Now()})
	if err != nil || Replace(r.path, raw) != nil {
		return false
	}
	r.since = time.Now()
	return true
}

// parseRestartCount returns a count that is an index of restartPauses. A damaged one is zero.
func parseRestartCount(raw []byte) (c restartCount) {
	if json.Unmarshal(raw, &c) != nil || c.Count < 0 || c.Count >= len(restartPauses) {
		return restartCount{}
	}
	return c
}
