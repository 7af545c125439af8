package folder

import (
	"archive/tar"
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"syscall"
)

// header returns an entry's tar header. The format keeps no owners or permissions, except the
// executable bit.
func header(top string, e Entry) *tar.Header {
	h := &tar.Header{Name: path.Join(top, e.Path), ModTime: e.Time, Mode: 0o755, Format: tar.FormatGNU}
	switch e.Kind {
	case Dir:
		h.Typeflag, h.Name = tar.TypeDir, h.Name+"/"
	case Link:
		h.Typeflag, h.Linkname = tar.TypeSymlink, e.Target
	default:
		h.Typeflag, h.Size = tar.TypeReg, e.Size
		if !e.Exec {
			h.Mode = 0o644
		}
	}
	return h
}

// Cleaned converts any tar archive to this package's format, dropping whatever that format does
// not keep. The given file name determines the name of the top folder. The report is complete
// when the returned reader has reached its end.
func Cleaned(r io.Reader, name string, report *Report) io.ReadCloser {
	return Pulled(func(w io.Writer) error { return clean(w, r, name, report) }, nil)
}

func clean(w io.Writer, r io.Reader, name string, report *Report) error {
	top := topName(name)
	out := bufio.NewWriterSize(w, bufferSize)
	buf := make([]byte, bufferSize)
	tw := tar.NewWriter(out)
	err := read(r, report, func(e Entry, content io.Reader) error {
		err := tw.WriteHeader(header(top, e))
		if err == nil && e.Kind == File {
			_, err = io.CopyBuffer(tw, content, buf)
		}
		return err
	})
	if err != nil {
		return err
	}
	return errors.Join(tw.Close(), out.Flush())
}

// A Plan is a folder on disk that has been scanned, but whose files have not been read yet.
type Plan struct {
	Report
	Size int64 // of the archive, bytes

	root    *os.Root
	paths   []string // the folder's absolute path, as given and with links resolved
	entries []Entry
	budget  budget
}

// Scan lists a folder's entries without following links. The caller must close the plan.
func Scan(dir string) (*Plan, error) {
	abs, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	resolved, err := filepath.EvalSymlinks(abs)
	if err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	p := &Plan{root: root, paths: []string{abs, resolved}, Size: 2 * block}
	if err := p.scan("."); err != nil {
		return nil, errors.Join(err, root.Close())
	}
	return p, nil
}

// Close closes the folder.
func (p *Plan) Close() error { return p.root.Close() }

const block = 512 // of tar, bytes

func (p *Plan) scan(name string) error {
	info, err := p.root.Lstat(name)
	if err != nil {
		return err
	}
	e := Entry{Path: name, Time: tarTime(info.ModTime())}
	var why Why
	switch mode := info.Mode(); {
	case mode.IsRegular():
		e.Kind = File
		e.Size = info.Size()
		e.Exec = mode&0o100 != 0
	case mode.IsDir():
		e.Kind = Dir
	case mode&fs.ModeSymlink != 0:
		target, err := p.root.Readlink(name)
		if err != nil {
			return err
		}
		var ok bool
		if e.Target, ok = inside(name, p.relative(name, target)); !ok {
			why = LeadsOut
		}
		e.Kind = Link
	default:
		why = Special
	}
	if name != "." {
		if err := p.budget.spend(name, e.Target); err != nil {
			return err
		}
	}
	if why != "" {
		p.omit(name, why)
		return nil
	}
	var head counter
	if err := tar.NewWriter(&head).WriteHeader(header(".", e)); err != nil {
		return err
	}
	p.Size += int64(head) + (e.Size+block-1)/block*block
	p.entries = append(p.entries, e)
	p.count(e)
	if e.Kind != Dir {
		return nil
	}
	return p.scanIn(name)
}

// scanIn scans a directory in name order, so that an unchanged folder gives the same archive.
func (p *Plan) scanIn(dir string) error {
	f, err := p.root.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	list, err := f.Readdirnames(MaxEntries + 1) // one more is refused anyway
	if err == io.EOF {
		err = nil
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	slices.Sort(list)
	for _, name := range list {
		if err := p.scan(path.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// relative rewrites a link's target as a relative path if it is inside the folder, so that it works
// on another machine.
func (p *Plan) relative(link, target string) string {
	whole := target
	if !path.IsAbs(target) {
		whole = path.Join(p.paths[1], path.Dir(link), target)
	}
	for _, top := range p.paths {
		if to, err := filepath.Rel(top, whole); err == nil && local(to) {
			return relativePath(path.Dir(link), to)
		}
	}
	return target
}

type counter int64

func (c *counter) Write(b []byte) (int, error) { *c += counter(len(b)); return len(b), nil }

// Pack writes the archive, which has Size bytes. It fails if a file has changed since Scan or
// cannot be read.
func (p *Plan) Pack(w io.Writer) error {
	out, buf := bufio.NewWriterSize(w, bufferSize), make([]byte, bufferSize)
	tw := tar.NewWriter(out)
	for _, e := range p.entries {
		err := tw.WriteHeader(header(".", e))
		if err == nil && e.Kind == File {
			err = p.copy(tw, e, buf)
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(tw.Close(), out.Flush())
}

func (p *Plan) copy(w io.Writer, e Entry, buf []byte) error {
	f, err := p.root.OpenFile(e.Path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // it may have been replaced by a FIFO
	if err != nil {
		return err
	}
	defer f.Close()
	before, err := f.Stat() // e.Time has whole seconds only
	if err != nil {
		return err
	}
	n, err := io.CopyBuffer(w, io.LimitReader(f, e.Size), buf)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err == nil && (n != e.Size || info.Size() != e.Size || !info.ModTime().Equal(before.ModTime()) || !tarTime(info.ModTime()).Equal(e.Time)) {
		err = fmt.Errorf("%s changed while the folder was read", e.Path)
	}
	return err
}
