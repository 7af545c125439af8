package photo

import (
	"os"
	"runtime/debug"

	"golang.org/x/sys/unix"

	"outrider/node/internal/base/machine"
)

// A budget is the bytes of memory that the processing of one file may still use.
type budget int64

const (
	minBudget = 160 << 20 // unless the memory cap leaves less
	maxBudget = 1536 << 20

	moreMemory = "try again if the node is busy, use outrider photo on a larger machine, or give the node more memory and a higher memory_limit_mb"
)

// processBudget follows the soft memory limit of the process, up to two thirds of its cap.
func processBudget() int64 {
	return min(max(minBudget, debug.SetMemoryLimit(-1)), maxBudget, machine.MemoryCap()/3*2)
}

// budgetFor returns the memory to request for a file. A file that is itself in memory counts against it.
func budgetFor(f *os.File, size int64) budget {
	b := processBudget()
	var fs unix.Statfs_t
	var st unix.Stat_t
	if fd := int(f.Fd()); unix.Fstatfs(fd, &fs) == nil && fs.Type == unix.TMPFS_MAGIC && unix.Fstat(fd, &st) == nil && st.Nlink == 0 {
		b -= size
	}
	return budget(max(b, 0))
}

// take subtracts n bytes, and reports whether they were available. After one failure, all calls fail.
func (b *budget) take(n int64) bool {
	*b -= budget(n)
	return *b >= 0
}

// decodingCost is an upper bound on what decoding and scaling a JPEG or PNG allocate.
func (s still) decodingCost(w, h int64) int64 {
	const scaled = 20 << 20 // the medium size, rotated and encoded
	rows := 64 * w
	if s.mediaType == "image/png" {
		return scaled + rows + w*h*s.pngPixelBytes()
	}
	return scaled + rows + s.jpegBytes((w+31)*(h+31)) // padded to whole blocks
}

func (s still) pngPixelBytes() int64 {
	n := int64(4)
	if depth := s.clean[24]; depth == 16 {
		n = 8
	}
	if interlaced := s.clean[28] != 0; interlaced {
		n *= 2
	}
	return n
}

func (s still) jpegBytes(pixels int64) int64 {
	c := s.components // three bytes each: name, sampling factors, table
	n := pixels * int64(len(c)/3)
	if len(c) == 9 && c[4] == 0x11 && c[7] == 0x11 {
		switch c[1] {
		case 0x22:
			n = pixels * 3 / 2
		case 0x21, 0x12:
			n = pixels * 2
		}
	}
	if s.progressive {
		n *= 5 // every coefficient is kept as an int32
	}
	if s.rgb || len(c) > 9 || len(c) == 9 && c[0] == 'R' {
		n += 4 * pixels // converted to RGB or CMYK
	}
	return n
}
