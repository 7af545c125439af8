// Package photo prepares a photo or video for sending: it removes location, time and camera
// metadata, optionally scales it down, and makes a thumbnail. Start with [Make].
//
// This package cleans all formats itself, but decodes only JPEG and PNG. Previews and smaller sizes
// of the other formats need the machine's ffmpeg. Memory is budgeted, and nothing is written to a
// disk.
package photo

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"image"
	"io"
	"os"
	"path"
	"strings"

	"outrider/mesh/envelope/content"
	"outrider/mesh/memory"
)

// A Size is a form in which a photo or a video is sent.
type Size string

// The sizes. The web app offers the same ones.
const (
	Small    Size = "small"
	Medium   Size = "medium"
	Full     Size = "full"     // pixels unchanged, metadata removed
	Original Size = "original" // the file unchanged, including its location
)

// forms gives each reduced size's longer side in pixels, and its JPEG quality.
var forms = map[Size]struct{ side, quality int }{Small: {640, 60}, Medium: {1280, 72}}

// Limits.
const (
	MaxStill  = 64 << 20   // bytes of a photo
	MaxPixels = 51_000_000 // of one that is decoded
	MaxMade   = 256 << 20  // bytes of a video that was made smaller

	previewSide = 160
)

// A Refusal says why a file cannot be sent in the requested size, and what to do.
type Refusal string

func (r Refusal) Error() string { return string(r) }

const errUnknown = Refusal("that is not a complete JPEG, PNG, WebP, still HEIC or AVIF, MP4 or MOV, so its location metadata cannot be removed: convert it, or send it as the original, which keeps its location")

func notSmaller(why error) error {
	return Refusal("it cannot be made smaller: " + why.Error() + "; send it in full")
}

// ParseSize parses the name of a size. An empty name means Full.
func ParseSize(word string) (Size, error) {
	switch s := Size(word); s {
	case "":
		return Full, nil
	case Small, Medium, Full, Original:
		return s, nil
	}
	return "", Refusal("a size is small, medium, full or original")
}

// A Made is a prepared file, ready to be sent. It may read from the source file until it is closed.
type Made struct {
	*io.SectionReader
	Name      string
	MediaType string   // empty if the kind is not known here
	Preview   []byte   // a JPEG; nil for none
	Notes     []string // what the sender should know

	small  *image.RGBA // upright and of the size Small; nil for a video, or if it was not decoded
	memory *os.File
	left   budget      // the remaining memory budget, in bytes
	keep   func(int64) // gives back all but this many bytes of the borrowed memory
}

// Close frees its memory.
func (m *Made) Close() error {
	if m.keep != nil {
		m.set(nil)
		defer m.keep(0)
	}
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

// Make prepares f for sending in the given size. It detects the format from the content, not from
// the name. A file that cannot be cleaned is refused, unless size is Original.
func Make(ctx context.Context, f *os.File, name string, size Size) (*Made, error) {
	st, err := f.Stat()
	if err != nil {
		return nil, fmt.Errorf("photo: %w", err)
	}
	head := make([]byte, 12)
	if _, err := f.ReadAt(head, 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("photo: %w", err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	granted, keep, err := memory.Borrow(ctx, int64(budgetFor(f, st.Size())), func() { cancel(memory.ErrBusy) })
	if err != nil {
		return nil, err
	}
	m := &Made{SectionReader: io.NewSectionReader(f, 0, st.Size()), Name: name, left: budget(granted), keep: keep}
	if cleanerFor(head) != nil {
		err = m.still(ctx, f, size)
	} else {
		err = m.video(ctx, f, size, head)
	}
	if _, refused := errors.AsType[Refusal](err); refused && size == Original {
		m.Notes = append(m.Notes, "it has no preview: its kind is not known here, or it is too large")
		err = nil
	}
	if err != nil {
		return nil, errors.Join(cmp.Or(context.Cause(ctx), err), m.Close())
	}
	keep(granted - int64(m.left)) // decoding is over, and sending needs memory too
	if size == Original {
		m.Notes = append(m.Notes, "it goes as it is, with the place where it was taken if it has one")
	}
	return m, nil
}

func (m *Made) still(ctx context.Context, f *os.File, size Size) error {
	if m.Size() > MaxStill {
		return Refusal(fmt.Sprintf("a photo has at most %d MiB: scale it down, or send it as the original, which keeps its location", MaxStill>>20))
	}
	if !m.left.take(m.Size()) {
		return Refusal("that photo does not fit into the free memory: try again later, " + moreMemory)
	}
	s, err := loadStill(m.SectionReader)
	if err != nil {
		return err
	}
	m.MediaType = s.mediaType
	if size != Original {
		m.set(s.clean)
	}
	form, smaller := forms[size]
	img, err := m.pixels(ctx, f, s, max(form.side, forms[Small].side))
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err != nil && smaller {
		return notSmaller(err)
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
	m.small = turned(shrunk(img, forms[Small].side), s.up)
	m.Preview = preview(m.small, 0)
	return nil
}

// pixels decodes a still image. The result may already be scaled down, so that its longer side
// has the given number of pixels.
func (m *Made) pixels(ctx context.Context, f *os.File, s still, side int) (image.Image, error) {
	switch {
	case s.mediaType == "image/jpeg" || s.mediaType == "image/png":
		return s.decode(m.left, moreMemory)
	case s.demuxer == "":
		return nil, errors.New("HEIC and AVIF are not decoded if they are rotated or have several parts")
	}
	program, err := m.findFFmpeg(f, s.demuxer)
	if err != nil {
		return nil, err
	}
	return program.frame(ctx, side)
}

// IsPreview reports whether data can be sent as a preview: a small JPEG without metadata.
func IsPreview(data []byte) bool {
	s, ok := readStill(data)
	return ok && s.mediaType == "image/jpeg" && len(data) <= content.MaxPreview && bytes.Equal(s.clean, data)
}
