package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"outrider/node/bulk"
	"outrider/node/folder"
	"outrider/store/keep"
)

func ExistsFailure(path string) error {
	return &Failure{Exit: ExitConflict, Code: "exists", Message: path + " already exists and was not touched"}
}

// NewFile writes a file that must not exist, and returns when it is on disk.
func NewFile(path string, write func(io.Writer) error) (err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if errors.Is(err, os.ErrExist) {
		return ExistsFailure(path)
	}
	if err != nil {
		return UsageError("%v", err)
	}
	defer func() { err = errors.Join(err, f.Sync(), f.Close()) }()
	return write(f)
}

// OpenPlainFile opens what is no folder, pipe or device.
func OpenPlainFile(name string) (*os.File, int64, error) {
	st, err := os.Stat(name)
	if err == nil && !st.Mode().IsRegular() {
		return nil, 0, &Failure{Exit: ExitUsage, Code: "not_a_file", Message: name + " is not a file"}
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, 0, &Failure{Exit: ExitMissing, Code: "no_file", Message: err.Error()}
	}
	return f, st.Size(), nil
}

func existsAlready(path string) error {
	return &Failure{Exit: ExitConflict, Code: "exists", Message: path + " already exists", Hint: "choose another name with --output, or add --force"}
}

// CannotWrite says why nothing was written to path.
func CannotWrite(path string, err error) error {
	if st, serr := os.Stat(filepath.Dir(path)); serr != nil || !st.IsDir() {
		return &Failure{Exit: ExitMissing, Code: "no_folder", Message: "there is no directory " + filepath.Dir(path), Hint: "create it first, or choose another with --output"}
	}
	if errors.Is(err, fs.ErrExist) {
		return existsAlready(path)
	}
	return &Failure{Exit: ExitFailed, Code: "write", Message: fmt.Sprintf("write %s: %v", path, err), Hint: "nothing was kept; try again"}
}

// WriteWhole writes an answer to path, all of it or nothing: the bytes go to a
// file beside it, which takes the name when everything is there and synced.
func WriteWhole(path string, resp *http.Response, force bool) (n int64, err error) {
	if _, err := os.Lstat(path); err == nil && !force {
		return 0, existsAlready(path)
	}
	f, err := keep.CreateTemp(filepath.Dir(path), ".outrider-*")
	if err != nil {
		return 0, CannotWrite(path, err)
	}
	defer f.Discard()
	n, err = bulk.Save(f.File, resp.Body)
	if err == nil && resp.ContentLength >= 0 && n != resp.ContentLength {
		err = io.ErrUnexpectedEOF
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return n, CannotWrite(path, err)
	}
	if force {
		return n, f.Commit(path)
	}
	if err = f.CommitNew(path); err != nil { // something may have come to be there in the meantime
		return n, CannotWrite(path, err)
	}
	return n, nil
}

// SafeName makes a file name from the air into one that is safe here: no path,
// nothing hidden, nothing that looks like a flag, no control characters, and nothing
// that FAT or Windows would refuse or change.
func SafeName(name string) string {
	name = strings.ReplaceAll(name, `\`, "/")
	name = name[strings.LastIndexByte(name, '/')+1:]
	name = strings.Map(func(r rune) rune {
		if r == utf8.RuneError || !printable(r) || strings.ContainsRune(`:*?"<>|`, r) {
			return '_'
		}
		return r
	}, name)
	name = strings.TrimLeft(strings.TrimSpace(name), ".-~ ")
	return folder.Portable(cmp.Or(name, "file"), 200)
}
