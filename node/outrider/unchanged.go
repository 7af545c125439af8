package main

import (
	"io"
	"io/fs"
	"os"
)

// A watchedFile is a file, and how it was before reading began.
type watchedFile struct {
	file   *os.File
	size   int64
	before fs.FileInfo // nil if it could not be examined
}

func watchFile(f *os.File, size int64) watchedFile {
	before, _ := f.Stat()
	return watchedFile{f, size, before}
}

func (w watchedFile) changed() bool {
	now, err := w.file.Stat()
	return err != nil || w.before == nil || now.Size() != w.size || !now.ModTime().Equal(w.before.ModTime())
}

// body reads the file, or something made from it. If the file has changed it withholds
// the last bytes, so that the node discards the upload.
func (w watchedFile) body(from io.ReaderAt, size int64) io.Reader {
	return &unchangedBody{w, io.NewSectionReader(from, 0, size), size}
}

type unchangedBody struct {
	watchedFile
	from io.Reader
	left int64
}

func (b *unchangedBody) Read(p []byte) (int, error) {
	if b.left == 0 {
		return 0, io.EOF
	}
	n, err := b.from.Read(p)
	if (int64(n) == b.left || err != nil) && b.changed() {
		return 0, &failure{exit: exitFailed, code: "file_changed", message: b.file.Name() + " changed while it was read", hint: "it was not sent; wait until it is complete, or send a copy"}
	}
	b.left -= int64(n)
	return n, err
}
