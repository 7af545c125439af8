package machine

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// UnlockFiles exempts mapped files from mlockall. They never go to swap, and the program
// alone would pin 50 MB.
func UnlockFiles() {
	for _, m := range fileMappings() {
		_, _, _ = unix.Syscall(unix.SYS_MUNLOCK, m.start, m.end-m.start, 0) // it may be gone
	}
}

type mapping struct {
	start, end uintptr
	path       string
}

// fileMappings lists those without private data, which must not reach swap. Even a
// read-only mapping can have some: relocations, or a debugger's breakpoints.
func fileMappings() (out []mapping) {
	raw, _ := os.ReadFile("/proc/self/smaps") // without it nothing is done
	var m mapping
	for line := range strings.Lines(string(raw)) {
		switch f := strings.Fields(line); {
		case len(f) < 2:
		case !strings.HasSuffix(f[0], ":"):
			m = mapping{}
			_, err := fmt.Sscanf(f[0], "%x-%x", &m.start, &m.end)
			if at := strings.IndexByte(line, '/'); err == nil && at > 0 && (!strings.Contains(f[1], "w") || strings.HasSuffix(f[1], "s")) {
				m.path = strings.TrimSuffix(line[at:], "\n")
			}
		case f[0] == "Anonymous:" && f[1] != "0":
			m.path = ""
		case f[0] == "Swap:" && f[1] == "0" && m.path != "":
			out = append(out, m)
		}
	}
	return out
}
