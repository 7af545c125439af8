package datapkg

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"outrider/atak/cot"
)

// A quick picture is a package of one marker with its photo. It is sent as the photo, so that any
// recipient can view it. The marker is appended after the image data, where viewers ignore it:
//
//	photo, marker as XML, the marker's length (2, big-endian), markerSign
const (
	markerSign = "TAKMARK1"
	maxMarker  = 16 << 10
	tailSize   = 2 + len(markerSign)
)

// A Photo is the image and the marker that Unwrap finds in a quick picture.
type Photo struct {
	Name, MediaType string
	entry           string // the photo's path in the package
	marker          []byte // the marker as XML
}

var photoTypes = map[string]string{".jpg": "image/jpeg", ".jpeg": "image/jpeg", ".png": "image/png"}

// quickMarker parses an event, and reports whether it is a quick picture's marker.
func quickMarker(b []byte) (cot.Event, bool) {
	e, err := cot.ParseXML(b)
	return e, err == nil && e.Type == "b-i-x-i"
}

// Unwrap reports whether a package that has passed Check holds exactly one quick picture, and
// returns it.
func Unwrap(r io.ReaderAt, size int64, m Manifest) (p Photo, ok bool) {
	if len(m.Entries) != 2 {
		return p, false
	}
	err := Each(r, size, m, func(e Entry, r io.Reader) (err error) {
		if kind := photoTypes[strings.ToLower(path.Ext(e.Path))]; kind != "" {
			p.Name = path.Base(e.Path)
			p.MediaType = kind
			p.entry = e.Path
		} else {
			p.marker, err = io.ReadAll(io.LimitReader(r, maxMarker+1))
		}
		return err
	})
	_, quick := quickMarker(p.marker)
	return p, err == nil && quick && p.entry != "" && len(p.marker) <= maxMarker
}

// Write copies the photo from its package r to w, and appends the marker.
func (p Photo) Write(w io.Writer, r io.ReaderAt, size int64) error {
	err := Each(r, size, Manifest{Entries: []Entry{{Path: p.entry}}}, func(_ Entry, r io.Reader) error {
		_, err := io.Copy(w, r)
		return err
	})
	if err == nil {
		_, err = w.Write(trailer(p.marker))
	}
	return err
}

// trailer returns the bytes that follow a photo.
func trailer(marker []byte) []byte {
	return append(binary.BigEndian.AppendUint16(slices.Clone(marker), uint16(len(marker))), markerSign...)
}

// RemarkedTrailer returns the bytes that make another image a quick picture with the marker of
// r, which Photo.Write has written. remark is added to the marker's remarks, unless the marker
// would become too long. The result is nil if r has no marker.
func RemarkedTrailer(r io.ReaderAt, size int64, remark string) []byte {
	marker, _ := markerOf(r, size)
	e, ok := quickMarker(marker)
	if !ok {
		return nil
	}
	if cot.Undated(marker) {
		setFixedDate(&e)
	}
	if e.Find("remarks") == nil {
		e.Detail = append(e.Detail, cot.E("remarks"))
	}
	remarks := e.Find("remarks")
	remarks.Text = strings.TrimSpace(remarks.Text + "\n" + remark)
	if remarked := e.XML(); len(remarked) <= maxMarker {
		marker = remarked
	}
	return trailer(marker)
}

// setFixedDate dates a marker that has no date. The current time would change a package's hash with
// each download.
func setFixedDate(e *cot.Event) {
	fixed := time.Unix(0, 0)
	e.Time, e.Start, e.Stale = fixed, fixed, fixed
}

// markerOf returns the marker appended to a photo, or nil, and the offset at which the photo ends.
func markerOf(r io.ReaderAt, size int64) (marker []byte, end int64) {
	b := make([]byte, min(size, int64(maxMarker+tailSize)))
	if n, _ := r.ReadAt(b, size-int64(len(b))); n < len(b) || n < tailSize || !bytes.HasSuffix(b, []byte(markerSign)) {
		return nil, size
	}
	b, n := b[:len(b)-tailSize], int(binary.BigEndian.Uint16(b[len(b)-tailSize:]))
	if n > len(b) {
		return nil, size
	}
	return b[len(b)-n:], size - int64(n+tailSize)
}

// Wrap writes a package that holds one file, so that clients can import the file. If the file
// is a photo with an appended marker, the package is a quick picture again.
func Wrap(w io.Writer, uid, name string, r io.ReaderAt, size int64) error {
	p := NewWriter(w)
	var err error
	var markerUID string
	marker, end := markerOf(r, size)
	if e, ok := quickMarker(marker); ok {
		if cot.Undated(marker) {
			setFixedDate(&e)
		}
		markerUID, size = e.UID, end
		err = p.Add("marker.cot", markerUID, bytes.NewReader(e.XML()))
	}
	return errors.Join(err, p.Add(name, markerUID, io.NewSectionReader(r, 0, size)), p.Close(Manifest{UID: uid, Name: FileName(name)}))
}
