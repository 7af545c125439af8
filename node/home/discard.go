package home

import (
	"math"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// fitrim is the ioctl FITRIM of linux/fs.h.
const fitrim = 0xc0185879

// discardFreeSpace has the disk below dir discard its free blocks, as fstrim(8) does. They hold the
// earlier versions of replaced files. It reports false without root, or if the disk cannot do that.
func discardFreeSpace(dir string) bool {
	f, err := os.Open(dir)
	if err != nil {
		return false
	}
	defer f.Close()
	if os.Geteuid() != 0 || unix.Syncfs(int(f.Fd())) != nil { // a block is free once its removal is committed
		return false
	}
	whole := struct{ start, length, minLength uint64 }{length: math.MaxUint64}
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, f.Fd(), fitrim, uintptr(unsafe.Pointer(&whole)))
	return errno == 0
}
