package folder

import (
	"archive/tar"
	"bufio"
	"errors"
	"io"
	"path"
	"strings"
	"time"
)

// bufferSize is how much is read or written at once, bytes.
const bufferSize = 256 << 10

// A source remembers a read error, to distinguish it from a damaged archive.
type source struct {
	r   io.Reader
	err error
}

func (s *source) Read(b []byte) (int, error) {
	n, err := s.r.Read(b)
	if err != nil && err != io.EOF {
		s.err = err
	}
	return n, err
}

// A reader validates the entries of an archive.
type reader struct {
	src    source
	tar    *tar.Reader
	report *Report
	each   func(Entry, io.Reader) error
	top    string // the folder's own path in the archive
	seen   map[string]Kind
	budget budget
}

// read calls visit for every entry that stays inside the folder, with the entry's content, and
// records the other entries in the report. "." comes first, every folder precedes its contents,
// no path occurs twice, and nothing is below a link. It reads r to the end, to detect
// truncation.
func read(r io.Reader, report *Report, visit func(Entry, io.Reader) error) error {
	rd := &reader{src: source{r: r}, report: report, each: visit, top: ".", seen: map[string]Kind{}}
	rd.tar = tar.NewReader(bufio.NewReaderSize(&rd.src, bufferSize))
	for {
		h, err := rd.tar.Next()
		if err == io.EOF {
			break
		}
		if err != nil && !errors.Is(err, tar.ErrInsecurePath) { // take checks the paths
			return rd.fault()
		}
		if err := rd.take(h); err != nil {
			return err
		}
	}
	if len(rd.seen) == 0 {
		return refused("the archive has no entry")
	}
	_, err := io.Copy(io.Discard, &rd.src)
	return err
}

func (rd *reader) fault() error {
	if rd.src.err != nil {
		return rd.src.err
	}
	return refused("it is not a complete tar archive")
}

// Read reads the content of the current entry.
func (rd *reader) Read(b []byte) (int, error) {
	n, err := rd.tar.Read(b)
	if err != nil && err != io.EOF {
		err = rd.fault()
	}
	return n, err
}

func (rd *reader) take(h *tar.Header) error {
	if sparse(h) {
		return refused("it has a sparse file, which may unpack to any size; pack it without --sparse")
	}
	if h.Typeflag == tar.TypeXGlobalHeader {
		return rd.budget.spend("", "")
	}
	// Copy the name: it is a substring of a header of up to 1 MiB, which would stay in memory.
	name := strings.Clone(path.Clean(h.Name))
	e := Entry{Time: tarTime(h.ModTime)}
	if len(rd.seen) == 0 {
		if h.Typeflag == tar.TypeDir {
			rd.top = name
		}
		if err := rd.emit(Entry{Path: ".", Kind: Dir, Time: e.Time}); err != nil || h.Typeflag == tar.TypeDir {
			return err
		}
	}
	in := true
	e.Path = name
	if name == rd.top {
		e.Path = "."
	} else if rd.top != "." {
		e.Path, in = strings.CutPrefix(name, rd.top+"/")
	}
	if err := rd.budget.spend(e.Path, h.Linkname); err != nil {
		return err
	}
	why := Outside
	if in && local(e.Path) {
		why = describe(&e, h)
	}
	if why != "" {
		rd.report.omit(e.Path, why)
		return nil
	}
	return rd.place(e)
}

// describe fills in an entry from its header, or returns the reason to omit it.
func describe(e *Entry, h *tar.Header) Why {
	switch h.Typeflag {
	case tar.TypeReg:
		e.Kind = File
		e.Size = h.Size
		e.Exec = h.Mode&0o100 != 0
	case tar.TypeDir:
		e.Kind = Dir
	case tar.TypeSymlink:
		target, ok := inside(e.Path, h.Linkname)
		if !ok {
			return LeadsOut
		}
		e.Kind, e.Target = Link, target
	case tar.TypeLink:
		return HardLink
	default:
		return Special
	}
	return ""
}

// place emits an entry, after any parent folders that the archive has not listed.
func (rd *reader) place(e Entry) error {
	if was, ok := rd.seen[e.Path]; ok {
		if was != Dir || e.Kind != Dir {
			rd.report.omit(e.Path, Taken)
		}
		return nil
	}
	var missing []string
	above := path.Dir(e.Path)
	for ; rd.seen[above] == ""; above = path.Dir(above) {
		missing = append(missing, above)
	}
	if rd.seen[above] != Dir {
		rd.report.omit(e.Path, Taken)
		return nil
	}
	for i := len(missing) - 1; i >= 0; i-- {
		if err := rd.budget.spend(missing[i], ""); err != nil {
			return err
		}
		if err := rd.emit(Entry{Path: missing[i], Kind: Dir, Time: e.Time}); err != nil {
			return err
		}
	}
	return rd.emit(e)
}

func (rd *reader) emit(e Entry) error {
	rd.seen[e.Path] = e.Kind
	rd.report.count(e)
	return rd.each(e, rd)
}

func sparse(h *tar.Header) bool {
	for key := range h.PAXRecords {
		if strings.HasPrefix(key, "GNU.sparse.") {
			return true
		}
	}
	return h.Typeflag == tar.TypeGNUSparse
}

// tarTime truncates a time to seconds, and clamps it to the range of a plain tar header: 1970 to 2242.
func tarTime(t time.Time) time.Time { return time.Unix(min(max(t.Unix(), 0), 1<<33-1), 0).UTC() }
