package folder

import (
	"archive/zip"
	"bufio"
	"compress/flate"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// notesName is the file next to the folder in a zip that lists the renamed and omitted entries.
const notesName = "changed names.txt"

// A caseless is a destination that compares names like the least exact filesystem, ignoring
// case and Unicode form, because a zip may be unpacked anywhere.
type caseless struct {
	taken map[string]bool
	fold  cases.Caser
	write func(Entry, io.Reader) error
}

func newCaseless(write func(Entry, io.Reader) error) *caseless {
	return &caseless{taken: map[string]bool{}, fold: cases.Fold(), write: write}
}

func (b *caseless) put(e Entry, content io.Reader) error {
	key := b.fold.String(strings.ToUpper(norm.NFD.String(e.Path)))
	if b.taken[key] {
		return fs.ErrExist
	}
	b.taken[key] = true
	return b.write(e, content)
}

// A Listing describes a folder as its zip would hold it.
type Listing struct {
	Report
	Entries []Entry `json:"entries"`
	More    bool    `json:"more"` // one of the three lists was truncated
}

// List reads a whole archive and describes it. The lists of entries, omissions and renamings
// each have at most limit elements.
func List(r io.Reader, limit int) (Listing, error) {
	out := Listing{Entries: []Entry{}}
	l, err := lay(r, newCaseless(func(e Entry, _ io.Reader) error {
		out.More = len(out.Entries) == limit
		if !out.More {
			out.Entries = append(out.Entries, e)
		}
		return nil
	}), portable)
	out.Report = l.report
	out.More = out.More || len(out.LeftOut) > limit || len(out.Renamed) > limit
	out.LeftOut, out.Renamed = out.LeftOut[:min(limit, len(out.LeftOut))], out.Renamed[:min(limit, len(out.Renamed))]
	return out, err
}

// ZipName returns the name of the zip for the folder in an archive file.
func ZipName(file string) string { return cut(topName(file), maxName-len(".zip")) + ".zip" }

// Zip writes the folder of an archive as a zip, for phones and other systems. Its names
// are portable, and differ by more than case. Nothing in it is compressed.
func Zip(w io.Writer, r io.Reader, name string, links bool) error {
	out := bufio.NewWriterSize(w, bufferSize)
	z := zipper{Writer: zip.NewWriter(out), buf: make([]byte, bufferSize)}
	// Use uncompressed deflate blocks: streaming readers cannot find the end of a stored entry.
	blocks, _ := flate.NewWriter(nil, flate.NoCompression) // the level is valid
	z.RegisterCompressor(zip.Deflate, func(w io.Writer) (io.WriteCloser, error) {
		blocks.Reset(w)
		return blocks, nil
	})
	top := topName(name)
	l, err := lay(r, newCaseless(func(e Entry, content io.Reader) error {
		if e.Kind == Link && !links {
			return errNoLinks
		}
		e.Path = path.Join(top, e.Path)
		return z.add(e, content)
	}), portable)
	if err != nil {
		return err
	}
	self := l.dirs[0]
	self.Path = top
	err = z.add(self, nil)
	if notes := notesOf(l.report); err == nil && notes != "" {
		at := notesName
		if strings.EqualFold(top, at) {
			at = numbered(at, 2)
		}
		err = z.add(Entry{Path: at, Kind: File, Time: self.Time}, strings.NewReader(notes))
	}
	if err != nil {
		return err
	}
	return errors.Join(z.Close(), out.Flush())
}

type zipper struct {
	*zip.Writer
	buf []byte
}

func (z zipper) add(e Entry, content io.Reader) error {
	h := &zip.FileHeader{Name: e.Path, Modified: e.Time, Method: zip.Deflate}
	switch {
	case e.Kind == Dir:
		h.Name += "/"
		h.SetMode(fs.ModeDir | 0o755)
	case e.Kind == Link:
		h.SetMode(fs.ModeSymlink | 0o777)
		content = strings.NewReader(e.Target)
	case e.Exec:
		h.SetMode(0o755)
	default:
		h.SetMode(0o644)
	}
	w, err := z.CreateHeader(h)
	if err == nil && e.Kind != Dir {
		_, err = io.CopyBuffer(w, content, z.buf)
	}
	return err
}

func notesOf(r Report) string {
	var b strings.Builder
	for _, n := range r.Renamed {
		fmt.Fprintf(&b, "%q -> %q\r\n", n.Path, n.As)
	}
	for _, o := range r.LeftOut {
		fmt.Fprintf(&b, "%q is left out: %s\r\n", o.Path, o.Why.Text())
	}
	return b.String()
}
