package stick

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// A Location is the kind of storage that a directory is on.
type Location int

// The locations.
const (
	OnDrive   Location = iota // or unknown
	OnOwnDisk                 // with the system or the data directory
	NoDrive                   // an empty mount point with nothing mounted
)

// Locate tells whether what is written to dir can leave the machine.
func Locate(dir, dataDir string) Location {
	resolve := func(path string) string {
		path, _ = filepath.Abs(path)
		path, _ = filepath.EvalSymlinks(path) // the write will report the error
		return path
	}
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	dir = resolve(dir)
	if err != nil || dir == "" {
		return OnDrive
	}
	fstab, _ := os.ReadFile("/etc/fstab")
	at := locate(string(mounts), string(fstab), dir, resolve(dataDir))
	if at == NoDrive && !empty(dir) { // somebody uses it as a plain directory
		return OnOwnDisk
	}
	return at
}

func empty(dir string) bool {
	f, err := os.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	names, _ := f.Readdirnames(1)
	return len(names) == 0
}

func locate(mounts, fstab, dir, dataDir string) Location {
	mountOf := func(path string) string {
		longest := "/"
		for _, m := range mountsBelow(mounts, "/") {
			if within(path, m.path) && len(m.path) > len(longest) {
				longest = m.path
			}
		}
		return longest
	}
	points := []string{"/media", "/mnt", "/run/media"}
	for line := range strings.Lines(fstab) {
		if f := strings.Fields(line); len(f) > 1 && f[0][0] != '#' {
			points = append(points, filepath.Clean(unescapeOctal(f[1])))
		}
	}
	switch on := mountOf(dir); {
	case slices.ContainsFunc(points, func(p string) bool { return within(dir, p) && len(on) < len(p) }):
		return NoDrive
	case on == "/", on == mountOf(dataDir):
		return OnOwnDisk
	}
	return OnDrive
}

func within(path, dir string) bool {
	return strings.HasPrefix(path+"/", strings.TrimSuffix(dir, "/")+"/")
}
