package haul

import (
	"encoding/binary"
	"errors"
	"slices"

	"outrider/mesh/cla"
	"outrider/mesh/cla/datagram"
)

// maxHeld is how many bytes of the stream may wait for Recv. Datagrams beyond are lost.
const maxHeld = 256 << 10

var errStream = errors.New("haul: malformed stream")

// A receiver puts segments in order and cuts the stream into frames.
type receiver struct {
	next   uint16
	early  [window][]byte // by number
	stream []byte
	plain  uint64 // frames that came over the link itself and were handed on
	placed uint64 // of these, those before the last frame of the stream
}

func (r *receiver) full() bool { return len(r.stream) >= maxHeld }

func (r *receiver) take(seq uint16, data []byte) {
	if seq-r.next >= window || len(data) == 0 {
		return
	}
	r.early[seq%window] = data
	for ; r.early[r.next%window] != nil; r.next++ {
		r.stream = append(r.stream, r.early[r.next%window]...)
		r.early[r.next%window] = nil
	}
}

func (r *receiver) appendAnswer(p []byte) []byte {
	var later uint64
	for i := range uint16(window - 1) {
		if r.early[(r.next+1+i)%window] != nil {
			later |= 1 << i
		}
	}
	return binary.AppendUvarint(binary.BigEndian.AppendUint16(p, r.next), later)
}

// frame returns the next frame of the stream, or nil if it is not whole or one
// over the link itself has to come first.
func (r *receiver) frame() ([]byte, error) {
	in := datagram.Reader{Rest: r.stream}
	after, size := in.Num(1<<56), in.Num(cla.MaxFrame)
	if in.Bad && len(r.stream) > 2*binary.MaxVarintLen64 || !in.Bad && size == 0 {
		return nil, errStream
	}
	frame := in.Bytes(int(size))
	if in.Bad || r.placed+after > r.plain {
		return nil, nil
	}
	if r.placed, r.stream = r.placed+after, in.Rest; len(r.stream) == 0 {
		r.stream = nil
	}
	return slices.Clone(frame), nil
}
