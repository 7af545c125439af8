package datapkg

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"outrider/mesh/memory"
)

// maxNames bounds the bytes of a zip file's directory, and of the paths and uids in a manifest.
const maxNames = 20 << 20

var errLargeDirectory = refused(fmt.Sprintf("it has more than %d entries, or their list has more than %d MiB", MaxEntries, maxNames>>20))

// openZip stops early at a directory that is too large. Package zip would load all of it,
// whatever size the file states, into five times as much memory.
func openZip(r io.ReaderAt, size int64) (*zip.Reader, error) {
	d := &directoryReader{file: r}
	z, err := zip.NewReader(d, size)
	switch {
	case errors.Is(err, errLargeDirectory):
		return nil, errLargeDirectory
	case err != nil && !errors.Is(err, zip.ErrInsecurePath):
		return nil, ErrNoZip
	case len(z.File) > MaxEntries:
		return nil, refused(fmt.Sprintf("it has %d entries, the limit is %d", len(z.File), MaxEntries))
	}
	d.done = true
	for _, f := range z.File {
		f.Extra, f.Comment = nil, "" // Extra pins a second copy of the name
	}
	return z, nil
}

// checkMemory estimates what Check needs for the directory and the manifests.
func checkMemory(r io.ReaderAt, size int64) int64 {
	defer memory.Job(8 * size)()
	z, err := openZip(r, size)
	if err != nil {
		return 8 * size
	}
	n := int64(1 << 20)
	for _, f := range z.File {
		n += 512 + 2*int64(len(f.Name))
		if strings.HasSuffix(strings.ToLower(f.Name), "manifest.xml") {
			n += 32 * int64(min(f.UncompressedSize64, maxManifest))
		}
	}
	return n + min(2*size, maxNames) // comments and extra fields
}

// A directoryReader limits the bytes and entries that package zip reads, until done is set.
type directoryReader struct {
	file           io.ReaderAt
	bytes, entries int
	done           bool
}

func (d *directoryReader) ReadAt(p []byte, at int64) (int, error) {
	const readTwice = 2000 // entries that the search for the directory's end may read twice
	n, err := d.file.ReadAt(p, at)
	if !d.done {
		d.bytes, d.entries = d.bytes+n, d.entries+bytes.Count(p[:n], []byte("PK\x01\x02"))
		if d.bytes > maxNames || d.entries > MaxEntries+readTwice {
			return 0, errLargeDirectory
		}
	}
	return n, err
}
