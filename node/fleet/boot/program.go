package boot

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/fleet/note"
	"outrider/store/keep"
)

// ErrHash means that a program is not the one that was signed.
var ErrHash = errors.New("not the program that was signed")

const programPrefix = "outrider-"

// Path returns a program's path in the data directory dir.
func Path(dir string, p note.Program) string {
	return filepath.Join(dir, Folder, fmt.Sprintf("%s%x", programPrefix, p.SHA256[:16]))
}

// writeChecked calls write with to, and returns ErrHash unless the output is the program p.
func writeChecked(to io.Writer, write func(io.Writer) error, p note.Program) error {
	sum := sha256.New()
	err := write(io.MultiWriter(to, sum))
	if err == nil && [32]byte(sum.Sum(nil)) != p.SHA256 {
		err = ErrHash
	}
	return err
}

// Check returns an error unless the data directory has an intact copy of p.
func Check(dir string, p note.Program) error {
	f, err := os.Open(Path(dir, p))
	if err != nil {
		return err
	}
	defer f.Close()
	return writeChecked(io.Discard, func(w io.Writer) error {
		_, err := io.Copy(w, io.LimitReader(f, p.Size+1))
		return err
	}, p)
}

// Place verifies a program and writes it into the data directory atomically.
func Place(dir string, p note.Program, write func(io.Writer) error) error {
	if err := MakeFolder(dir); err != nil {
		return err
	}
	f, err := keep.Create(Path(dir, p)+".part", 0o700)
	if err != nil {
		return err
	}
	defer f.Discard()
	if err := writeChecked(f.File, write, p); err != nil {
		return err
	}
	return f.Commit(Path(dir, p))
}

// Tidy deletes the programs that the state does not refer to, except the pending program waits.
func (s State) Tidy(dir string, waits note.Program) error {
	needed := []string{Path(dir, waits)}
	for _, setup := range []Setup{s.Previous, s.Proven, s.Setup()} {
		if _, p, err := setup.program(); err == nil {
			needed = append(needed, Path(dir, p))
		}
	}
	all, _ := os.ReadDir(filepath.Join(dir, Folder)) // without the directory there are no programs
	var errs []error
	for _, e := range all {
		path := filepath.Join(dir, Folder, e.Name())
		if is, _ := filepath.Match(programPrefix+"*", e.Name()); is && !slices.Contains(needed, path) {
			errs = append(errs, os.Remove(path))
		}
	}
	return errors.Join(errs...)
}

// program checks the package's signatures, and returns its program for this machine. It ignores
// dates, because a node must start whatever its clock shows.
func (s Setup) program() (version string, p note.Program, err error) {
	root, err := identity.ParseRoot(s.Root)
	if err != nil {
		return "", p, err
	}
	o, err := note.ReadOrder(root, s.Package)
	if err != nil {
		return "", p, err
	}
	p, ok := o.Program(runtime.GOARCH)
	if o.Kind != note.Package || !ok {
		return "", p, errors.New("no package for this machine")
	}
	return o.Version, p, nil
}

// Version returns the package's version, or "" for the installed program.
func (s Setup) Version() string {
	version, _, _ := s.program()
	return version
}
