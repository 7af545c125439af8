// Package tak implements the framing of the byte stream between a TAK client and a server. Read
// messages with a [Reader], and write them with [AppendFrame] or [AppendDocument].
//
// Two encodings share one stream. In version 0, messages are consecutive XML documents, each ending
// directly after </event> (or </auth>, which may open a stream). In version 1, a message is a
// frame:
//
//	0xBF, length of the payload as unsigned varint, payload (a TakMessage)
//
// A Reader distinguishes them by the first byte, so it need not know what was negotiated. Bytes
// between messages are skipped and counted. ATAK skips them too, and some writers send a newline or
// a zero byte after each message.
package tak

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"outrider/mesh/memory"
)

// TAK's own port numbers, which clients expect; used only while the bridge is on.
const (
	PortStream = 8089 // events, TLS
	PortHTTPS  = 8443 // files and lists, TLS
	PortEnroll = 8446 // certificates for a password, TLS
	PortPlain  = 8087 // events in the clear, TCP and UDP
)

// Limits of a stream.
const (
	MaxMessage = 1 << 20  // bytes of one message
	MaxSkipped = 16 << 20 // bytes of an oversized message that can still be skipped
	maxJunk    = 64 << 10 // bytes between two messages

	smallMessage = 32 << 10 // bytes that every connection may buffer
)

const magic = 0xBF

// Errors that callers can test for.
var (
	// ErrSkipped means that a message exceeded MaxMessage and was skipped. The next one can be read.
	ErrSkipped = errors.New("tak: read: a message was too large and was passed over")
	// ErrTooLarge means that a message exceeds MaxSkipped. The stream cannot
	// be used any more.
	ErrTooLarge = errors.New("tak: read: message too large")
	// ErrJunk means that the stream carries no messages.
	ErrJunk = errors.New("tak: read: this is not a TAK stream")
)

// A Message is one event in either form, or a client's <auth>.
type Message struct {
	Proto bool   // Data is a TakMessage, else an XML document
	Data  []byte // belongs to the caller
}

// A Reader reads messages. Its memory is bounded by MaxMessage.
type Reader struct {
	r       *bufio.Reader
	junk    uint64
	release *func() // returns a large message's memory reservation; a pointer keeps Reader comparable
}

// NewReader returns a Reader of r.
func NewReader(r io.Reader) *Reader { return &Reader{r: bufio.NewReaderSize(r, 16<<10)} }

// Junk returns the number of bytes skipped between messages, excluding white space.
func (r *Reader) Junk() uint64 { return r.junk }

// reserve takes memory from the process's budget for a message of more than smallMessage bytes.
func (r *Reader) reserve() error {
	if r.release != nil {
		return nil
	}
	release, err := memory.Hold(context.Background(), 2*MaxMessage) // for the raw and the parsed form
	if err == nil {
		r.release = &release
	}
	return err
}

// Release returns the last message's share of the memory budget, as Next also does. In a
// process with a memory cap, the caller must call Release when it stops reading.
func (r *Reader) Release() {
	if r.release != nil {
		(*r.release)()
		r.release = nil
	}
}

// Next returns the next message. It fails with io.EOF at the end, and with
// io.ErrUnexpectedEOF when the stream ends inside a message.
func (r *Reader) Next() (Message, error) {
	r.Release()
	for skipped := 0; skipped <= maxJunk; skipped++ {
		c, err := r.r.ReadByte()
		if err != nil {
			return Message{}, err
		}
		switch c {
		case magic:
			return r.frame()
		case '<':
			return r.document()
		case 0xEF: // a byte order mark, which ends in the magic byte
			if next, err := r.r.Peek(2); err == nil && next[0] == 0xBB && next[1] == magic {
				_, _ = r.r.Discard(2) // they were peeked
				continue
			}
			r.junk++
		case ' ', '\t', '\r', '\n':
		default:
			r.junk++
		}
	}
	return Message{}, ErrJunk
}

// frame reads the frame that follows the magic byte. It allocates as bytes arrive, not by the
// announced length.
func (r *Reader) frame() (Message, error) {
	n, err := binary.ReadUvarint(r.r)
	switch {
	case errors.Is(err, io.EOF):
		return Message{}, io.ErrUnexpectedEOF
	case err != nil && !errors.Is(err, io.ErrUnexpectedEOF):
		return Message{}, fmt.Errorf("%w: its length is not a number", ErrTooLarge)
	case err != nil:
		return Message{}, err
	case n > MaxSkipped:
		return Message{}, fmt.Errorf("%w: it announces %d bytes, the limit is %d", ErrTooLarge, n, MaxMessage)
	case n > MaxMessage:
		if _, err := r.r.Discard(int(n)); err != nil {
			return Message{}, err
		}
		return Message{}, ErrSkipped
	case n > smallMessage:
		if err := r.reserve(); err != nil {
			return Message{}, err
		}
	}
	var b bytes.Buffer
	if _, err := io.CopyN(&b, r.r, int64(n)); err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return Message{}, err
	}
	return Message{Proto: true, Data: b.Bytes()}, nil
}

// document reads up to the end tag that closes a version 0 message.
func (r *Reader) document() (Message, error) {
	b := []byte{'<'}
	var end endTagScanner
	for skipped := 0; ; {
		c, err := r.r.ReadByte()
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		if err != nil {
			return Message{}, err
		}
		if len(b) == smallMessage {
			if err := r.reserve(); err != nil {
				return Message{}, err
			}
		}
		if len(b) >= MaxMessage {
			skipped += len(b)
			if skipped >= MaxSkipped {
				return Message{}, fmt.Errorf("%w: no </event> in %d bytes", ErrTooLarge, MaxSkipped)
			}
			b = append(b[:0], b[len(b)-len(endTags[0]):]...) // an end tag may have begun
		}
		b = append(b, c)
		switch done := end.step(b); {
		case done && skipped > 0:
			return Message{}, ErrSkipped
		case done:
			return Message{Data: b}, nil
		}
	}
}

// An endTagScanner finds a message's end tag, one byte at a time. The field "inside" is set
// when the tag's name has been read.
type endTagScanner struct{ inside bool }

var endTags = [][]byte{[]byte("</event"), []byte("</auth")}

func (e *endTagScanner) step(b []byte) bool {
	switch c := b[len(b)-1]; {
	case e.inside && c == '>':
		return true
	case e.inside && (c == ' ' || c == '\t' || c == '\r' || c == '\n'):
		return false
	default:
		e.inside = c == 't' && bytes.HasSuffix(b, endTags[0]) || c == 'h' && bytes.HasSuffix(b, endTags[1])
		return false
	}
}

// Datagram returns the message in a UDP datagram. The message aliases b. In version 1 the
// payload follows 0xBF 0x01 0xBF. The boolean result is false for a payload that only announces
// protocol versions.
func Datagram(b []byte) (m Message, has bool) {
	payload, proto := bytes.CutPrefix(b, []byte{magic, 1, magic})
	if !proto {
		return Message{Data: bytes.TrimRight(bytes.TrimPrefix(b, []byte("\xEF\xBB\xBF")), "\x00")}, true
	}
	const control = 1<<3 | 2 // field 1, with a length
	if len(payload) >= 2 && payload[0] == control {
		if size, n := binary.Uvarint(payload[1:]); n > 0 && size == uint64(len(payload)-1-n) {
			return Message{}, false
		}
	}
	return Message{Proto: true, Data: payload}, true
}

// AppendFrame adds a version 1 frame to b.
func AppendFrame(b, payload []byte) []byte {
	return append(binary.AppendUvarint(append(b, magic), uint64(len(payload))), payload...)
}

const declaration = `<?xml version="1.0" encoding="UTF-8"?>` + "\n"

// AppendDocument adds a version 0 message to b. It adds no newline, because nothing may follow
// </event>.
func AppendDocument(b, event []byte) []byte { return append(append(b, declaration...), event...) }
