package board

import (
	"context"
	"io"
	"time"
)

// Stream writes a backup of a running node to w, in place of s.File. Unlike [Save], it cannot
// start again if the store truncates a file meanwhile, so the caller must discard the output
// after an error.
func Stream(ctx context.Context, w io.Writer, s Saving) error {
	scan, err := snapshot(ctx, s.Dir)
	if err != nil {
		return err
	}
	defer scan.close()
	s.Info.Taken = time.Now().Truncate(time.Millisecond)
	s.Info.Files, s.Info.Bytes = len(scan.parts), scan.bytes
	return s.write(ctx, w, scan)
}
