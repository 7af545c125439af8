// Package photos implements the HTTP endpoint that sends a photo or a video, after removing its
// metadata and scaling it down if asked.
//
// Start with [Converter.Send]. Package api routes the endpoint, and API.md describes it.
package photos

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"time"

	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/messaging/pictures"
	"outrider/node/photo"
)

// MaxBytes is the size of the largest file that the node converts itself. The file is held in
// memory, because no plaintext may be written to the node's disk.
const MaxBytes = 128 << 20

// convertTimeout limits how long one request occupies the Converter.
const convertTimeout = 15 * time.Minute

// A Converter converts one photo or video at a time, because a small machine has no memory for
// more. It is a semaphore with one slot.
type Converter chan struct{}

// NewConverter returns a free converter.
func NewConverter() Converter { return make(Converter, 1) }

// A Call is a request to send one photo or video.
type Call struct {
	Draft         chat.FileDraft
	Size, Preview string // the query parameters of these names
	Body          io.Reader
	Length        int64 // of Body in bytes; -1 if unknown
	Send          func(context.Context, chat.FileDraft, io.Reader) (chat.Message, error)
	// Patiently runs the given function without the request's usual deadline.
	Patiently func(work func())
	// Plan says whether a reduced copy goes first. The zero value sends none.
	Plan pictures.Plan
}

func invalid(text string) error { return &chat.Plain{Text: text, Is: chat.ErrInvalid} }

// maxUpload returns the size limit in bytes. It is less than MaxBytes on a node with little memory.
func maxUpload() int64 { return min(MaxBytes, pictures.MaxBuffered()) }

func tooLarge() error {
	return invalid(fmt.Sprintf("the node removes location metadata from files of %d MiB at most: send a larger video with outrider photo", maxUpload()>>20))
}

// Send converts the photo or video of c and sends it. If c.Size is wire.PhotoReady, the client
// has already converted the file, and it is sent unchanged. The returned notes are remarks for
// the sender, such as that a video got no preview.
func (d Converter) Send(ctx context.Context, c Call) (m chat.Message, notes []string, err error) {
	if c.Size == wire.PhotoReady {
		preview, err := base64.RawURLEncoding.DecodeString(c.Preview)
		if err != nil || len(preview) > 0 && !photo.IsPreview(preview) {
			return m, nil, invalid("preview is a JPEG of at most 4 KiB without metadata, in base64url without padding")
		}
		c.Draft.Preview = string(preview)
		m, err = c.Plan.Send(ctx, c.Send, c.Draft, c.Body)
		return m, nil, err
	}
	size, err := photo.ParseSize(c.Size)
	switch {
	case err != nil:
		return m, nil, invalid(err.Error())
	case c.Preview != "":
		return m, nil, invalid("preview goes with size=" + wire.PhotoReady)
	case c.Length > maxUpload():
		return m, nil, tooLarge()
	}
	c.Patiently(func() {
		select {
		case d <- struct{}{}:
			defer func() { <-d }()
			m, notes, err = c.convertAndSend(ctx, size)
			debug.FreeOSMemory() // the next file and ffmpeg need this memory outside the Go heap
		case <-ctx.Done():
			err = ctx.Err()
		}
	})
	if refusal, is := errors.AsType[photo.Refusal](err); is {
		err = invalid(string(refusal))
	}
	return m, notes, err
}

func (c Call) convertAndSend(ctx context.Context, size photo.Size) (m chat.Message, notes []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, convertTimeout)
	defer cancel()
	in, err := pictures.NewBuffer()
	if err != nil {
		return m, nil, err
	}
	defer in.Close()
	if err := in.Fill(ctx, c.Body, maxUpload()); errors.Is(err, pictures.ErrTooLarge) {
		return m, nil, tooLarge()
	} else if err != nil {
		return m, nil, err
	}
	made, err := photo.Make(ctx, in.File, c.Draft.Name, size)
	if errors.Is(err, context.DeadlineExceeded) {
		err = invalid(fmt.Sprintf("the node does not make that smaller in %v: send it in full, or with outrider photo", convertTimeout))
	}
	if err != nil {
		return m, nil, err
	}
	defer made.Close()
	c.Draft.Name = made.Name
	c.Draft.MediaType = cmp.Or(made.MediaType, c.Draft.MediaType)
	c.Draft.Preview = string(made.Preview)
	c.Plan.AddCopy(&c.Draft, made)
	m, err = c.Send(ctx, c.Draft, made)
	return m, made.Notes, err
}
