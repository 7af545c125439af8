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

// checkAttachment compares the archived file of record r, if any, with the hash in the record.
func (v *verifier) checkAttachment(r *Record) error {
	if r.File == nil || r.File.LocalFilename == "" || r.Outrider.SHA256 == "" {
		return nil
	}
	path, err := v.o.findAttachment(r.File.LocalFilename)
	if errors.Is(err, fs.ErrNotExist) {
		v.addFinding(NoteRemoved, v.at, r.Outrider.N, "the copy of record %d was taken away", r.Outrider.N)
		return nil
	}
	if err != nil {
		return err
	}
	v.rep.Attachments++
	sum, err := hashFile(path)
	if errors.Is(err, fs.ErrInvalid) || isMissingFile(err) {
		err = nil // a device, pipe or dangling link is there; the nil sum is a mismatch
	}
	if err == nil && hex.EncodeToString(sum) != r.Outrider.SHA256 {
		v.addFinding(FindAttachment, v.at, r.Outrider.N, "the copy of record %d is not the file that was archived", r.Outrider.N)
	}
	return err
}

// CopyDeleted reports whether the attachment of record r was archived, and is no longer there.
func (o Options) CopyDeleted(r *Record) bool {
	if r.File == nil || r.File.LocalFilename == "" || r.X().SHA256 == "" {
		return false
	}
	o.defaults()
	_, err := o.findAttachment(r.File.LocalFilename)
	return errors.Is(err, fs.ErrNotExist)
}

// OpenCopy opens the archived attachment of record r. A record can name any path, so the file
// is opened only if it has the record's hash. The error is fs.ErrNotExist if the file is
// missing or its hash differs.
func (o Options) OpenCopy(r *Record) (*os.File, error) {
	o.defaults()
	if r.File == nil || r.File.LocalFilename == "" {
		return nil, fs.ErrNotExist
	}
	path, err := o.findAttachment(r.File.LocalFilename)
	if err != nil {
		return nil, err
	}
	sum, err := hashFile(path)
	if errors.Is(err, fs.ErrInvalid) || isMissingFile(err) || err == nil && hex.EncodeToString(sum) != r.X().SHA256 {
		err = fs.ErrNotExist
	}
	if err != nil {
		return nil, err
	}
	return os.Open(path)
}

// findAttachment returns the current path of an attachment, or fs.ErrNotExist. recordedPath is
// the path in the attachment's record. The archive may have been moved, so the file is looked
// up by its base name in the attachments directory.
//
// The recorded path itself is tried only if o.Attachments is empty and the path is not inside
// an archive. Otherwise a copied archive would use the attachments of the original.
func (o *Options) findAttachment(recordedPath string) (string, error) {
	name := filepath.Base(recordedPath)
	if name == "." || name == ".." || name == "/" {
		return "", fs.ErrNotExist
	}
	places := []string{filepath.Join(o.Dir, attachmentsDir, name)}
	switch {
	case o.Attachments != "":
		places = append([]string{filepath.Join(o.Attachments, name)}, places...)
	case filepath.IsAbs(recordedPath) && recordedPath == filepath.Clean(recordedPath) && !o.isInsideArchive(filepath.Dir(recordedPath)):
		places = append(places, recordedPath)
	}
	for _, p := range places {
		if _, err := os.Lstat(p); !isMissingFile(err) {
			return p, err
		}
	}
	return "", fs.ErrNotExist
}

// isMissingFile reports whether err means that the file does not exist or that the path is
// invalid. Paths come from records, so they can be anything.
func isMissingFile(err error) bool {
	return slices.ContainsFunc([]error{fs.ErrNotExist, unix.ENOTDIR, unix.ENAMETOOLONG, unix.EINVAL, unix.ELOOP},
		func(e error) bool { return errors.Is(err, e) })
}

// isInsideArchive reports whether dir is the default attachments directory of some archive. It
// also returns true if the parent directory cannot be listed.
func (o *Options) isInsideArchive(dir string) bool {
	if filepath.Base(dir) != attachmentsDir {
		return false
	}
	parent := Options{Dir: filepath.Dir(dir), Prefix: o.Prefix}
	rotated, err := rotatedFiles(parent.Dir, o.Prefix)
	_, statErr := os.Lstat(parent.current())
	return err != nil || statErr == nil || len(rotated) > 0
}

// hashFile returns the SHA-256 of a regular file. Other file types could be endless, so they
// are not read, and the error is fs.ErrInvalid.
func hashFile(path string) (_ []byte, err error) {
	f, err := os.OpenFile(path, os.O_RDONLY|unix.O_NONBLOCK, 0) // do not block on a FIFO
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
