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

const mountPollInterval = 500 * time.Millisecond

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
// until ctx ends. If plugged returns false, it is called again for that mount at the next poll.
func Watch(ctx context.Context, folder string, plugged func(at string) (done bool)) error {
	folder, err := filepath.Abs(folder)
	if err == nil {
		folder, err = filepath.EvalSymlinks(folder)
	}
	if err != nil {
		return fmt.Errorf("carry: watch: %w", err)
	}
	tick := time.NewTicker(mountPollInterval)
	defer tick.Stop()
	for done := map[mount]bool{}; ; {
		table, err := os.ReadFile("/proc/self/mountinfo")
		if err != nil {
			return fmt.Errorf("carry: watch: %w", err)
		}
		now := map[mount]bool{}
		for _, m := range mountsBelow(string(table), folder) {
			now[m] = done[m] || ctx.Err() != nil || plugged(m.path)
		}
		select {
		case <-tick.C:
			done = now
		case <-ctx.Done():
			return nil
		}
	}
}
