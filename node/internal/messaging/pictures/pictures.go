// Package pictures sends a reduced copy ahead of a picture that would take long on the path to its
// readers. The web app, the command line and the TAK bridge all use it.
//
// Start with [For]. Failing to make the copy never prevents sending: the picture then goes alone,
// and its sender sees chat.File.NotReduced.
package pictures

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/memory"
	"outrider/mesh/steer"
	"outrider/node/chat"
	"outrider/node/photo"
)

// Thresholds. The times are airtime at the path's rate; losses and framing about double them.
const (
	// reduceFrom is the time from which a copy goes first.
	reduceFrom = 5 * time.Second
	// holdFrom is the time from which the picture waits for a request. A shorter transfer costs less
	// than a reader's attention.
	holdFrom = time.Minute
	// minBytes is the size of the smallest picture that gets a copy, which then saves about half the time.
	minBytes = 25_000
	// A copy takes copyTime, within these sizes. The smallest crosses 9.6 kb/s within a minute although
	// frames are lost. The largest still fits one chunk of a file, with a TAK marker.
	copyTime     = 2 * time.Second
	minCopyBytes = 10_000
	maxCopyBytes = 15_000
)

// overheadFactor is a transfer's duration over its airtime.
const overheadFactor = 2

// Transfers is the part of a user's chat.Transfers that pictures need.
type Transfers interface {
	// PathOfFiles returns the rate of the slowest radio on the way to a conversation's readers, or 0,
	// and whether all of them can request a picture.
	PathOfFiles(to identity.Conversation) (rateBps uint64, canRequest bool, err error)
	// Request asks for a picture that is sent on request.
	Request(ctx context.Context, id chat.MessageID) (chat.Message, error)
}

// A Plan decides how one picture is sent. The zero Plan sends it alone.
type Plan struct {
	rateBps uint64
	mayHold bool

	// Trailer, if set, returns bytes to append to the copy. held says that the picture waits for a request.
	Trailer func(picture *io.SectionReader, held bool) []byte
	// Recent, if set, saves the decoding when a picture with a ContentID goes to several conversations.
	Recent *Recent
}

// For returns the plan for a draft. With onRequest, a large picture waits for a reader's request or a
// fast path. Without, it follows its copy unasked.
func For(transfers chat.Transfers, d chat.FileDraft, onRequest bool) Plan {
	t, ok := transfers.(Transfers)
	if !ok || d.Rule != (steer.Rule{}) { // a copy would evade the sender's schedule
		return Plan{}
	}
	rateBps, canRequest, err := t.PathOfFiles(d.To)
	if err != nil {
		return Plan{} // sending reports it
	}
	burns := d.Burn > 0 // it would be erased before a request is answered
	return Plan{rateBps: rateBps, mayHold: onRequest && canRequest && !burns}
}

func (p Plan) airtime(size int64) time.Duration {
	if p.rateBps == 0 {
		return 0
	}
	return time.Duration(float64(8*size) / float64(p.rateBps) * float64(time.Second))
}

// TransferTime estimates how long a file takes on the path once it moves. It is 0 if no radio is known.
func (p Plan) TransferTime(size int64) time.Duration { return overheadFactor * p.airtime(size) }

// reduceFromBytes returns the size from which a picture gets a copy, or 0 if none does.
func (p Plan) reduceFromBytes() uint64 {
	if p.rateBps == 0 {
		return 0
	}
	return max(minBytes, uint64(float64(p.rateBps)/8*reduceFrom.Seconds()))
}

func (p Plan) reduces(size int64) bool { return p.rateBps > 0 && uint64(size) >= p.reduceFromBytes() }

func isPicture(d chat.FileDraft) bool { return strings.HasPrefix(d.MediaType, "image/") }

func (p Plan) holds(size int64) bool { return p.mayHold && p.airtime(size) >= holdFrom }

func (p Plan) copyBytes() int {
	return int(min(max(float64(p.rateBps)/8*copyTime.Seconds(), minCopyBytes), maxCopyBytes))
}

// AddCopy gives a draft the reduced copy of a prepared picture, if the path calls for one.
func (p Plan) AddCopy(d *chat.FileDraft, made *photo.Made) {
	if !isPicture(*d) || !p.reduces(made.Size()) {
		return
	}
	d.ReduceFromBytes = p.reduceFromBytes()
	small := made.Reduced(p.copyBytes())
	if small == nil {
		return
	}
	d.OnRequest = p.holds(made.Size())
	if p.Trailer != nil {
		small = append(small, p.Trailer(made.SectionReader, d.OnRequest)...)
	}
	d.ReducedCopy = string(small)
}

// A SendFunc sends a file, as the method SendFile of a user's session does.
type SendFunc func(context.Context, chat.FileDraft, io.Reader) (chat.Message, error)

// Send sends body unchanged, after a reduced copy if it is a JPEG or PNG and the path calls for one. On a
// fast path it streams the body. Otherwise it holds it in memory.
func (p Plan) Send(ctx context.Context, send SendFunc, d chat.FileDraft, body io.Reader) (chat.Message, error) {
	if !isPicture(d) || !p.reduces(photo.MaxStill) {
		return send(ctx, d, body)
	}
	d.ReduceFromBytes = p.reduceFromBytes()
	if last := p.Recent.get(d.ContentID); last != nil && p.fits(last) {
		d.ReducedCopy, d.OnRequest = last.data, last.held
		return send(ctx, d, body)
	}
	in, err := NewBuffer()
	if err != nil {
		return send(ctx, d, body)
	}
	defer in.Close()
	err = in.Fill(ctx, body, min(photo.MaxStill, MaxBuffered()))
	switch {
	case errors.Is(err, ErrTooLarge), errors.Is(err, memory.ErrBusy):
		return send(ctx, d, io.MultiReader(in.Reader(), body))
	case err != nil:
		return chat.Message{}, err
	case p.reduces(in.size) && decodesInProcess(in):
		p.decodeAndAddCopy(ctx, &d, in)
	}
	return send(ctx, d, in.Reader())
}

// decodeAndAddCopy returns the memory for decoding before the picture is sent.
func (p Plan) decodeAndAddCopy(ctx context.Context, d *chat.FileDraft, in *Buffer) {
	made, err := photo.Make(ctx, in.File, d.Name, photo.Original)
	if err != nil {
		return
	}
	defer made.Close()
	p.AddCopy(d, made)
	if d.ReducedCopy != "" {
		p.Recent.put(&madeCopy{contentID: d.ContentID, pictureBytes: in.size, data: d.ReducedCopy, maxBytes: p.copyBytes(), held: d.OnRequest})
	}
}

// fits reports whether this plan would make the same copy, or a larger one.
func (p Plan) fits(c *madeCopy) bool {
	return p.reduces(c.pictureBytes) && p.holds(c.pictureBytes) == c.held && c.maxBytes <= p.copyBytes()
}

// decodesInProcess reports whether a file is a JPEG or PNG by its content. Any other would be given to
// ffmpeg, which only POST /v1/photos may start.
func decodesInProcess(in *Buffer) bool {
	head := make([]byte, 8)
	n, _ := in.File.ReadAt(head, 0) // a shorter file is neither
	kind := http.DetectContentType(head[:n])
	return kind == "image/jpeg" || kind == "image/png"
}
