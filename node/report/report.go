// Package report collects logs and crash data into one redacted file that can be
// shared with a developer.
//
// A running node copies its log to two small files in its data directory (Log), and writes the
// stacks of all goroutines there if it dies of a panic or a fatal signal (WatchCrashes).
// `outrider report` packs both (Write) with settings, metrics, the doctor's findings and a
// description of the machine. The report has no key, name, message or position: Quiet keeps
// them out of the log, and a Redactor replaces them in the other sources. Addresses and host
// names are replaced unless the user asks to keep them.
//
// The sources hold no secrets, so no filter has to catch one. There is no core dump, because it
// would contain every key. The log files exist because a machine without a system journal would
// lose the lines before a crash. They hold 256 to 512 KiB, are never synced, and a full disk
// stops only them and not the node. The runtime writes the stacks itself, so they are there
// even after faults that recover cannot catch.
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

// partMax is the size limit of a part, in bytes. A longer part loses its beginning, because the
// newest lines are at the end.
const partMax = 2 << 20

// Write writes parts to w as a ZIP file. Every entry is dated with modTime, so that the same
// parts give the same bytes.
func Write(w io.Writer, modTime time.Time, parts []Part) error {
	z := zip.NewWriter(w)
	for _, p := range parts {
		f, err := z.CreateHeader(&zip.FileHeader{Name: p.Name, Method: zip.Deflate, Modified: modTime.UTC()})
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
