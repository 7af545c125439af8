// Package photo prepares a photo or video for sending: it removes location, time and
// camera metadata, optionally scales it down, and makes a thumbnail.
//
// JPEG and PNG are decoded here. MP4 and MOV are cleaned here and not decoded: their frame
// and their smaller sizes take an ffmpeg of the machine. Nothing is written to a disk.
package photo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"outrider/mesh/envelope/content"
)

// A Size is a form in which a photo or a video is sent.
type Size string

// The sizes. They are those of the page.
const (
	Small    Size = "small"
	Medium   Size = "medium"
	Full     Size = "full"     // every pixel as it is
	Original Size = "original" // every byte as it is, with the place
)

// forms are the longer side in pixels, and JPEG's quality.
var forms = map[Size]struct{ side, quality int }{Small: {640, 60}, Medium: {1280, 72}}

// Limits.
const (
	MaxStill  = 64 << 20   // bytes of a photo
	MaxPixels = 51_000_000 // of one that is decoded
	MaxMade   = 256 << 20  // bytes of a video that was made smaller

	previewSide = 160
)

// A Refusal says why a file cannot go in that size, and what can be done.
type Refusal string

func (r Refusal) Error() string { return string(r) }

const errUnknown = Refusal("that is not a complete JPEG, PNG, MP4 or MOV, so its location metadata cannot be removed: convert it, or send it as the original")

// ParseSize reads a size; none is Full.
func ParseSize(word string) (Size, error) {
	switch s := Size(word); s {
	case "":
		return Full, nil
	case Small, Medium, Full, Original:
		return s, nil
	}
	return "", Refusal("a size is small, medium, full or original")
}

// A Made file is ready to be sent. It may read from the file that it was made of until it is closed.
type Made struct {
	*io.SectionReader
	Name      string
	MediaType string   // empty if the kind is not known here
	Preview   []byte   // a JPEG; nil for none
	Notes     []string // what the sender should know

	memory *os.File
}

// Close frees what a smaller video lies in.
func (m *Made) Close() error {
	if m.memory == nil {
		return nil
	}
	return m.memory.Close()
}

func (m *Made) set(data []byte) {
	m.SectionReader = io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data)))
}

func (m *Made) rename(ext, mediaType string) {
	if m.MediaType != mediaType {
		m.Name, m.MediaType = strings.TrimSuffix(m.Name, path.Ext(m.Name))+ext, mediaType
	}
}

// Make reads a file by what it is, whatever its name says. Only Original keeps what cannot be cleaned.
func Make(ctx context.Context, f *os.File, name string, size Size) (*Made, error) {
	st, err := f.Stat()
	if err != nil {
		return nil, fmt.Errorf("photo: %w", err)
	}
	m := &Made{SectionReader: io.NewSectionReader(f, 0, st.Size()), Name: name}
	head := make([]byte, 12)
	if _, err := f.ReadAt(head, 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("photo: %w", err)
	}
	if bytes.HasPrefix(head, jpegBegins) || bytes.HasPrefix(head, pngBegins) {
		err = m.still(size)
	} else {
		err = m.video(ctx, f, size, head)
	}
	if _, refused := errors.AsType[Refusal](err); refused && size == Original {
		m.Notes, err = append(m.Notes, "it has no preview: its kind is not known here, or it is too large"), nil
	}
	if err != nil {
		return nil, errors.Join(err, m.Close())
	}
	if size == Original {
		m.Notes = append(m.Notes, "it goes as it is, with the place where it was taken if it has one")
	}
	return m, nil
}

func (m *Made) still(size Size) error {
	if m.Size() > MaxStill {
		return Refusal(fmt.Sprintf("a photo has at most %d MiB: send it as the original", MaxStill>>20))
	}
	data := make([]byte, m.Size())
	if _, err := m.ReadAt(data, 0); err != nil {
		return fmt.Errorf("photo: %w", err)
	}
	s, ok := readStill(data)
	if !ok {
		return errUnknown
	}
	if m.MediaType = s.mediaType; size != Original {
		m.set(s.clean)
	}
	form, smaller := forms[size]
	img, err := s.decode()
	if err != nil && smaller {
		return Refusal("it cannot be made smaller: " + err.Error() + "; send it in full")
	} else if err != nil {
		m.Notes = append(m.Notes, "it has no preview: "+err.Error())
		return nil
	}
	if smaller {
		less := shrunk(img, form.side)
		if data := encode(turned(less, s.up), form.quality); len(data) < len(s.clean) {
			m.set(data)
			m.rename(".jpg", "image/jpeg")
		}
		img = less
	}
	m.Preview = preview(img, s.up)
	return nil
}

// IsPreview tells whether bytes can go as a preview.
func IsPreview(data []byte) bool {
	s, ok := readStill(data)
	return ok && s.mediaType == "image/jpeg" && len(data) <= content.MaxPreview && bytes.Equal(s.clean, data)
}
