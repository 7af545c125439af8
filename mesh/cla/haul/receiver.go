package haul

import (
	"encoding/binary"
	"errors"
	"slices"

	"outrider/mesh/cla"
	"outrider/mesh/cla/datagram"
)

// maxHeld is the most bytes of the stream that may wait for Recv. Further datagrams are dropped.
const maxHeld = 256 << 10

var errStream = errors.New("haul: malformed stream")

// A receiver reassembles segments into a byte stream, and splits the stream into frames.
type receiver struct {
	next   uint16         // sequence number of the first missing segment
	early  [window][]byte // segments that arrived out of order, by sequence number modulo window
	stream []byte
	plain  uint64 // frames from the underlying link that Recv has returned
	placed uint64 // how many of those precede the last frame taken from the stream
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

// appendAck appends an acknowledgement: the first missing segment, and a bitmap of the later
// ones that have arrived.
func (r *receiver) appendAck(p []byte) []byte {
	var later uint64
	for i := range uint16(window - 1) {
		if r.early[(r.next+1+i)%window] != nil {
			later |= 1 << i
		}
	}
	return binary.AppendUvarint(binary.BigEndian.AppendUint16(p, r.next), later)
}

// frame returns the stream's next frame. It returns nil if that frame is incomplete, or if a
// frame on the underlying link must be delivered first.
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
	r.placed, r.stream = r.placed+after, in.Rest
	if len(r.stream) == 0 {
		r.stream = nil
	}
	return slices.Clone(frame), nil
}
