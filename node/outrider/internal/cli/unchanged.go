package cli

import (
	"io"
	"io/fs"
	"os"
)

// A WatchedFile is a file, and how it was before reading began.
type WatchedFile struct {
	file   *os.File
	size   int64
	before fs.FileInfo // nil if it could not be examined
}

func WatchFile(f *os.File, size int64) WatchedFile {
	before, _ := f.Stat()
	return WatchedFile{f, size, before}
}

func (w WatchedFile) changed() bool {
	now, err := w.file.Stat()
	return err != nil || w.before == nil || now.Size() != w.size || !now.ModTime().Equal(w.before.ModTime())
}

// Body reads the file, or something made from it. If the file has changed it withholds
// the last bytes, so that the node discards the upload.
func (w WatchedFile) Body(from io.ReaderAt, size int64) io.Reader {
	return &unchangedBody{w, io.NewSectionReader(from, 0, size), size}
}

type unchangedBody struct {
	WatchedFile
	from io.Reader
	left int64
}

func (b *unchangedBody) Read(p []byte) (int, error) {
	if b.left == 0 {
		return 0, io.EOF
	}
	n, err := b.from.Read(p)
	if (int64(n) == b.left || err != nil) && b.changed() {
		return 0, &Failure{Exit: ExitFailed, Code: "file_changed", Message: b.file.Name() + " changed while it was read", Hint: "it was not sent; wait until it is complete, or send a copy"}
	}
	b.left -= int64(n)
	return n, err
}
