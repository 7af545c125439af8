// Package activity records how a node is used: an event log at the level that the settings
// choose, and usage statistics. Neither holds names, contents or positions, and nothing of them
// reaches the ordinary log or the metrics. Start with [Events] for the log and [Counters] for
// the statistics.
package activity

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"time"

	"outrider/node/internal/base/space"
)

// Deps is what the event log and the counters need of their node.
type Deps struct {
	Dir    string // made at the first write
	Budget space.Budget
	Now    func() time.Time
	Log    *slog.Logger
}

// prepare is called before n bytes are written.
func (d Deps) prepare(n int) error {
	if err := d.Budget.Ask(int64(n)); err != nil {
		return err
	}
	if err := os.Mkdir(d.Dir, 0o700); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
