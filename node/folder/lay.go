package folder

import (
	"errors"
	"io"
	"io/fs"
	"path"
	"syscall"
)

// A ground is where a folder is laid out.
type ground interface {
	// put makes an entry at its path. If the name is taken, as this ground compares
	// names, the error is fs.ErrExist. Content is read only once the name is had.
	put(e Entry, content io.Reader) error
}

// errName and errNoLinks are what a ground says of a name, and of any link, that it cannot have.
var (
	errName    = errors.New("the filesystem does not take the name")
	errNoLinks = errors.New("the filesystem has no links")
)

// A layout gives each entry a name that its ground takes and nothing else has. Every
// folder is made anew and links come last, so no entry is written through a link,
// whichever names the ground takes for the same.
type layout struct {
	ground  ground
	rule    func(name string) string
	report  Report
	moved   map[string]string // where entries lie that have another path here
	links   []Entry
	dirs    []Entry // with their paths here
	clashes int
}

func lay(r io.Reader, g ground, rule func(string) string) (*layout, error) {
	l := &layout{ground: g, rule: rule, moved: map[string]string{}}
	err := read(r, &l.report, func(e Entry, content io.Reader) error {
		switch {
		case e.Path == ".":
			l.dirs = append(l.dirs, e)
		case e.Kind == Link:
			l.links = append(l.links, e)
		default:
			return l.put(e, content)
		}
		return nil
	})
	for _, e := range l.links {
		if err != nil {
			break
		}
		e.Target = way(l.here(path.Dir(e.Path)), l.here(path.Join(path.Dir(e.Path), e.Target)))
		if err = l.put(e, nil); errors.Is(err, errNoLinks) {
			l.report.leave(e.Path, NoLinks)
			err = nil
		}
	}
	return l, err
}

// here is the path of an entry on the ground, or where it would be.
func (l *layout) here(p string) string {
	at, here := ".", "."
	list := names(p)
	for i, name := range list {
		if i == MaxDepth { // no entry lies deeper
			return path.Join(append([]string{here}, list[i:]...)...)
		}
		at = path.Join(at, name)
		if to, ok := l.moved[at]; ok {
			here = to
		} else {
			here = path.Join(here, l.rule(name))
		}
	}
	return here
}

// fewClashes is how many numbers are tried in turn. Then one is taken that no name
// had before, so that many like names cost no more than as many different ones.
const fewClashes = 9

func (l *layout) put(e Entry, content io.Reader) error {
	sent, dir := e.Path, path.Dir(e.Path)
	if to, ok := l.moved[dir]; ok {
		dir = to
	}
	base := l.rule(path.Base(sent))
	name, plainer := base, []func(string) string{portable, ascii}
	for n := 1; ; {
		e.Path = path.Join(dir, name)
		err := l.ground.put(e, content)
		if err == nil {
			break
		}
		switch {
		case errors.Is(err, errName) && len(plainer) > 0:
			base = plainer[0](base)
			name, plainer = base, plainer[1:]
		case !errors.Is(err, fs.ErrExist):
			return err
		case n < fewClashes:
			n++
			name = numbered(base, n)
		default:
			l.clashes++
			name = numbered(base, fewClashes+l.clashes)
		}
	}
	if e.Path != sent {
		l.moved[sent] = e.Path
	}
	if name != path.Base(sent) {
		l.report.Renamed = append(l.report.Renamed, Renaming{sent, e.Path})
	}
	if e.Kind == Dir {
		l.dirs = append(l.dirs, e)
	}
	return nil
}

// isAny tells whether the system has answered with one of the codes.
func isAny(err error, codes ...syscall.Errno) bool {
	for _, c := range codes {
		if errors.Is(err, c) {
			return true
		}
	}
	return false
}
