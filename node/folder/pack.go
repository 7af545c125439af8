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

// header says of an entry what the format keeps. Owners and rights are not among that.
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

// Cleaned gives any tar archive as the folder that the file name holds, with nothing but
// what the format keeps. The report is whole when the reader has ended.
func Cleaned(r io.Reader, name string, report *Report) io.ReadCloser {
	return Pulled(func(w io.Writer) error { return clean(w, r, name, report) }, nil)
}

func clean(w io.Writer, r io.Reader, name string, report *Report) error {
	top, out, buf := topName(name), bufio.NewWriterSize(w, bufferSize), make([]byte, bufferSize)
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

// A Plan is a folder on the disk, looked through and not yet read.
type Plan struct {
	Report
	Size int64 // of the archive, bytes

	root    *os.Root
	paths   []string // of the folder: as it was named, and without links
	entries []Entry
	budget  budget
}

// Scan looks through a folder. It follows no link. The caller closes the plan.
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

// Close lets the folder go.
func (p *Plan) Close() error { return p.root.Close() }

const block = 512 // of tar, bytes

func (p *Plan) scan(name string) error {
	info, err := p.root.Lstat(name)
	if err != nil {
		return err
	}
	e := Entry{Path: name, Time: plausible(info.ModTime())}
	var why Why
	switch mode := info.Mode(); {
	case mode.IsRegular():
		e.Kind, e.Size, e.Exec = File, info.Size(), mode&0o100 != 0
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
		p.leave(name, why)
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

// scanIn goes by names, so that a folder that has not changed is the same archive.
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

// relative makes a link that names a place in the folder by its whole path fit for another machine.
func (p *Plan) relative(link, target string) string {
	whole := target
	if !path.IsAbs(target) {
		whole = path.Join(p.paths[1], path.Dir(link), target)
	}
	for _, top := range p.paths {
		if to, err := filepath.Rel(top, whole); err == nil && local(to) {
			return way(path.Dir(link), to)
		}
	}
	return target
}

type counter int64

func (c *counter) Write(b []byte) (int, error) { *c += counter(len(b)); return len(b), nil }

// Pack writes the archive, of Size bytes. A file that cannot be read as it was found ends it.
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
	f, err := p.root.OpenFile(e.Path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // it may be a pipe by now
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
	if err == nil && (n != e.Size || info.Size() != e.Size || !info.ModTime().Equal(before.ModTime()) || !plausible(info.ModTime()).Equal(e.Time)) {
		err = fmt.Errorf("%s changed while the folder was read", e.Path)
	}
	return err
}
