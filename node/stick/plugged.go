package stick

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

const (
	mountTable = "/proc/self/mountinfo"
	mountRetry = 500 * time.Millisecond // while a mount is not done
	mountRest  = 30 * time.Second       // longest wait for the kernel to report a change
)

// A mount is a mounted file system. id is the kernel's mount ID and device number, and path is
// the mount point.
type mount struct{ id, path string }

// mountsBelow returns the mounts at or below folder. table is the content of
// /proc/self/mountinfo; see proc(5).
func mountsBelow(table, folder string) (out []mount) {
	for line := range strings.Lines(table) {
		f := strings.Fields(line)
		if len(f) < 5 {
			continue
		}
		if at := unescapeOctal(f[4]); within(at, folder) {
			out = append(out, mount{f[0] + " " + f[2], at})
		}
	}
	return out
}

// unescapeOctal decodes the kernel's octal escapes, such as \040 for a space.
func unescapeOctal(s string) string {
	var b strings.Builder
	for ; s != ""; s = s[1:] {
		if c, err := strconv.ParseUint(s[1:min(4, len(s))], 8, 8); s[0] == '\\' && len(s) >= 4 && err == nil {
			b.WriteByte(byte(c))
			s = s[3:]
		} else {
			b.WriteByte(s[0])
		}
	}
	return b.String()
}

// Watch calls plugged for each file system that is mounted at or below folder, now or later,
// until ctx ends. If plugged returns false, it is called again for that mount twice a second.
func Watch(ctx context.Context, folder string, plugged func(at string) (done bool)) error {
	folder, err := filepath.Abs(folder)
	if err == nil {
		folder, err = filepath.EvalSymlinks(folder)
	}
	if err != nil {
		return fmt.Errorf("carry: watch: %w", err)
	}
	events, err := openMountEvents() // before the table is read, so that no change is missed
	if err != nil {
		return fmt.Errorf("carry: watch: %w", err)
	}
	defer events.close()
	for done := map[mount]bool{}; ctx.Err() == nil; {
		table, err := os.ReadFile(mountTable)
		if err != nil {
			return fmt.Errorf("carry: watch: %w", err)
		}
		now, limit := map[mount]bool{}, mountRest
		for _, m := range mountsBelow(string(table), folder) {
			now[m] = done[m] || ctx.Err() != nil || plugged(m.path)
			if !now[m] {
				limit = mountRetry
			}
		}
		done = now
		if err := events.wait(ctx, limit); err != nil {
			return fmt.Errorf("carry: watch: %w", err)
		}
	}
	return nil
}
