package compliance

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"
)

// attachment checks the copy that a record names.
func (v *verifier) attachment(r *Record) error {
	if r.File == nil || r.File.LocalFilename == "" || r.Outrider.SHA256 == "" {
		return nil
	}
	path, err := v.o.copyOf(r.File.LocalFilename)
	if errors.Is(err, fs.ErrNotExist) {
		v.find(NoteRemoved, v.at, r.Outrider.N, "the copy of record %d was taken away", r.Outrider.N)
		return nil
	}
	if err != nil {
		return err
	}
	v.rep.Attachments++
	sum, err := hashFile(path)
	if errors.Is(err, fs.ErrInvalid) || absent(err) {
		err = nil // a device, a pipe or a link to nothing stands in its place; sum is nobody's
	}
	if err == nil && hex.EncodeToString(sum) != r.Outrider.SHA256 {
		v.find(FindAttachment, v.at, r.Outrider.N, "the copy of record %d is not the file that was archived", r.Outrider.N)
	}
	return err
}

// OpenCopy opens the file that a record names. The error is fs.ErrNotExist if that is
// nowhere, or is not the file that was archived: a record may claim any path.
func (o Options) OpenCopy(r *Record) (*os.File, error) {
	o.defaults()
	if r.File == nil || r.File.LocalFilename == "" {
		return nil, fs.ErrNotExist
	}
	path, err := o.copyOf(r.File.LocalFilename)
	if err != nil {
		return nil, err
	}
	sum, err := hashFile(path)
	if errors.Is(err, fs.ErrInvalid) || absent(err) || err == nil && hex.EncodeToString(sum) != r.X().SHA256 {
		err = fs.ErrNotExist
	}
	if err != nil {
		return nil, err
	}
	return os.Open(path)
}

// copyOf finds the copy that a record names, wherever the archive lies now: by
// its name in the folder for attachments. The place it was written to counts
// only for an archive whose copies lie in a folder of their own, and nobody
// said where that is: in the folder of another archive, as that from which
// this one was copied, there are only others' copies. fs.ErrNotExist: it is
// nowhere.
func (o *Options) copyOf(recorded string) (string, error) {
	name := filepath.Base(recorded)
	if name == "." || name == ".." || name == "/" {
		return "", fs.ErrNotExist
	}
	places := []string{filepath.Join(o.Dir, attachments, name)}
	switch {
	case o.Attachments != "":
		places = append([]string{filepath.Join(o.Attachments, name)}, places...)
	case filepath.IsAbs(recorded) && recorded == filepath.Clean(recorded) && !o.inArchive(filepath.Dir(recorded)):
		places = append(places, recorded)
	}
	for _, p := range places {
		if _, err := os.Lstat(p); !absent(err) {
			return p, err
		}
	}
	return "", fs.ErrNotExist
}

// absent tells whether an error means that there is no such file, or none can
// be. A record may claim any path.
func absent(err error) bool {
	return slices.ContainsFunc([]error{fs.ErrNotExist, unix.ENOTDIR, unix.ENAMETOOLONG, unix.EINVAL, unix.ELOOP},
		func(e error) bool { return errors.Is(err, e) })
}

// inArchive tells whether a folder is that for attachments within an archive's.
func (o *Options) inArchive(dir string) bool {
	if filepath.Base(dir) != attachments {
		return false
	}
	parent := Options{Dir: filepath.Dir(dir), Prefix: o.Prefix}
	full, err := rotatedFiles(parent.Dir, o.Prefix)
	_, open := os.Lstat(parent.current())
	return err != nil || open == nil || len(full) > 0
}

// hashFile is the SHA-256 of a regular file; anything else is fs.ErrInvalid and
// is not read: it might have no end.
func hashFile(path string) (_ []byte, err error) {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0) // a pipe's end is not waited for
	if errors.Is(err, unix.ENXIO) {                             // a socket
		err = fs.ErrInvalid
	}
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if st, err := f.Stat(); err != nil || !st.Mode().IsRegular() {
		return nil, cmp.Or(err, fs.ErrInvalid)
	}
	sum := sha256.New()
	_, err = io.Copy(sum, f)
	return sum.Sum(nil), err
}
