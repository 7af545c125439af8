package broadcast

const (
	// SignatureSize is the room at the end of a packet radio's frame that is to be signed.
	SignatureSize = 64

	packetHeaderSize = 3
	packetNameSize   = 3
	packetSigned     = 0x80
	packetSeqMask    = 0x7f
	maxInterval      = 24 * 60 // minutes
)

// Signed reports whether a packet radio's frame needs its sender's signature. The driver
// must not pass one to Receive that came without.
func Signed(frame []byte) bool { return len(frame) > 0 && frame[0]&packetSigned != 0 }

func newPacketBuilder(limit int) *builder {
	return &builder{buf: make([]byte, packetHeaderSize, limit), limit: limit, packet: true}
}

// sign sets room aside for a signature, if there is enough.
func (b *builder) sign() {
	if !b.signed && len(b.buf)+SignatureSize <= b.limit {
		b.signed, b.limit = true, b.limit-SignatureSize
	}
}

func (b *builder) size() int {
	if b.signed {
		return len(b.buf) + SignatureSize
	}
	return len(b.buf)
}

func (b *builder) finishPacket(h header) []byte {
	copy(b.buf, []byte{byte(h.seq) & packetSeqMask, h.busy, h.fetching})
	if b.signed {
		b.buf[0] |= packetSigned
	}
	return b.buf[:b.size()]
}

func parsePacket(frame []byte) (header, []record, error) {
	if Signed(frame) {
		frame = frame[:max(len(frame)-SignatureSize, 0)]
	}
	r := reader{data: frame}
	h := header{seq: uint16(r.fixed(1)) & packetSeqMask, busy: uint8(r.fixed(1)), fetching: uint8(r.fixed(1))}
	records, err := r.records(true)
	return h, records, err
}
