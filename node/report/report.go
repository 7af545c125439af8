// Package report collects logs and crash data into one redacted file that can be
// shared with a developer.
//
// A running node writes its log lines also into two small files in its data directory
// (Log), and the stacks of all goroutines when it dies of a panic or a fatal signal
// (WatchCrashes). `outrider report` packs both with settings, metrics, the doctor's
// findings and facts of the machine. No key, name, text or position is in it: the log has
// none (Quiet), and a Redactor replaces what the other sources name. Addresses and host
// names are replaced unless asked for.
//
// Its sources hold no secrets, so there is no filter that could miss one. There is no
// core dump: it would hold every key. The log's files have 256 to 512 KiB and are never
// synced: on a machine without a journal the lines before a crash would be gone, and a full
// disk stops them, not the node. The runtime writes the stacks itself, so that they are
// there after faults that no recover sees.
package report

import (
	"archive/zip"
	"fmt"
	"io"
	"time"
)

// A Part is one file of a report.
type Part struct {
	Name string
	Data []byte
}

// partMax bounds a part, in bytes; of a longer one the end is kept, where the
// newest lines are.
const partMax = 2 << 20

// Write packs parts. All have the date of when, so that the same parts give
// the same bytes.
func Write(w io.Writer, when time.Time, parts []Part) error {
	z := zip.NewWriter(w)
	for _, p := range parts {
		f, err := z.CreateHeader(&zip.FileHeader{Name: p.Name, Method: zip.Deflate, Modified: when.UTC()})
		if err != nil {
			return fmt.Errorf("report: write: %w", err)
		}
		if _, err := f.Write(tail(p.Data, partMax)); err != nil {
			return fmt.Errorf("report: write: %w", err)
		}
	}
	if err := z.Close(); err != nil {
		return fmt.Errorf("report: write: %w", err)
	}
	return nil
}

func tail(b []byte, n int) []byte {
	if len(b) > n {
		return b[len(b)-n:]
	}
	return b
}
