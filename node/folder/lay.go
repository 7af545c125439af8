package folder

import (
	"errors"
	"io"
	"io/fs"
	"path"
	"syscall"
)

// A destination is where a folder's entries are written: a directory on disk, or a zip file.
type destination interface {
	// put creates an entry at its path. It returns fs.ErrExist if the name is taken, by the
	// destination's own way of comparing names. It reads content only after it has obtained the
	// name.
	put(e Entry, content io.Reader) error
}

// A destination returns errName for a name that it does not accept, and errNoLinks if it cannot
// hold links.
var (
	errName    = errors.New("the filesystem does not take the name")
	errNoLinks = errors.New("the filesystem has no links")
)

// A layout gives each entry a unique name that the destination accepts. Every folder is newly
// created and links come last, so no entry is written through a link, whichever names the
// destination treats as equal.
type layout struct {
	destination destination
	rule        func(name string) string // cleans a name for the destination
	report      Report
	moved       map[string]string // the destination paths of entries whose path has changed
	links       []Entry           // the links, which are written after all other entries
	dirs        []Entry           // with their destination paths
	clashes     int               // how many numbers above fewClashes have been used
}

// lay writes the entries of the archive r to a destination, cleaning each name with the given
// function.
func lay(r io.Reader, g destination, rule func(string) string) (*layout, error) {
	l := &layout{destination: g, rule: rule, moved: map[string]string{}}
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
		e.Target = relativePath(l.mappedPath(path.Dir(e.Path)), l.mappedPath(path.Join(path.Dir(e.Path), e.Target)))
		if err = l.put(e, nil); errors.Is(err, errNoLinks) {
			l.report.omit(e.Path, NoLinks)
			err = nil
		}
	}
	return l, err
}

// mappedPath returns the path that an entry has, or would have, at the destination.
func (l *layout) mappedPath(p string) string {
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

// fewClashes is the highest numeric suffix that is tried in sequence for a name that is taken.
// Beyond it, a number is used that no name has had yet. This keeps the work linear for an
// archive with many clashing names.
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
		err := l.destination.put(e, content)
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

// isAny reports whether err is one of the given errno values.
func isAny(err error, codes ...syscall.Errno) bool {
	for _, c := range codes {
		if errors.Is(err, c) {
			return true
		}
	}
	return false
}
