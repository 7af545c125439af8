package p2p

import (
	"context"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"

	"outrider/mesh/egress"
	"outrider/mesh/identity"
)

// QUIC processes each packet of 1,200 bytes separately at both ends, so on a fast LAN the
// processor limits the rate. A sender of such fast bulk data therefore opens a lane: a TCP
// connection for its own direction of the link, encrypted with a key exported from the QUIC
// session. The QUIC connection still authenticates the peer and detects its loss. If no lane
// can be opened, the link continues without one. STREAMS.md has the format.

// featureLane is a bit in the hello, the message in which a peer lists its features. It means
// that the node accepts lanes.
const featureLane = 1 << 18

// These bits of a hello are its sender's identity.Suites, from which both ends choose the
// cipher of their lanes.
const (
	featureChaCha  = 1 << 22
	featureFastAES = 1 << 23
)

func suiteFeatures(s identity.Suites) (f uint64) {
	if s.ChaCha {
		f |= featureChaCha
	}
	if s.FastAES {
		f |= featureFastAES
	}
	return f
}

func (k *link) laneSuite() identity.Suite {
	both := k.conn.layer.ownFeatures() & k.conn.theirs.Features
	return identity.Suites{ChaCha: both&featureChaCha != 0, FastAES: both&featureFastAES != 0}.Best()
}

// Constants of the lane protocol.
const (
	protoLane  = "/outrider/lane/1"
	laneMark   = 0         // in place of a frame's length: the following frames use the lane
	laneTrial  = 64 << 10  // bytes in the first record, which tests the path with large packets
	laneRecord = 256 << 10 // most bytes of plaintext in a record
)

// Local tuning of lanes.
const (
	laneFrom  = 4 << 20          // bytes of bulk data within laneSpan that justify a lane
	laneSpan  = time.Second      // also how long an idle lane stays open
	laneBatch = 128 << 10        // bytes buffered before a write
	laneRest  = 10 * time.Second // pause after a failure to open a lane
	maxLanes  = 16               // per node, in both directions together; each has 400 kB of buffers
)

// errLane is returned by secure for an inbound connection that is a lane.
var errLane = errors.New("a side channel, not a session")

// laneSecrets holds the secrets of one lane.
type laneSecrets struct {
	ticket [32]byte // sent by the opener; identifies the link
	answer [32]byte // sent by the other side; confirms that the lane works and is accepted
	key    [32]byte
}

// laneSecrets derives the secrets of a sender's n-th lane from the QUIC session. ok is false if
// the link cannot have lanes.
func (k *link) laneSecrets(sender identity.NodeID, n uint64) (s laneSecrets, ok bool) {
	q, ok := k.conn.session.(*quicSession)
	if !ok || k.conn.layer.ownFeatures()&k.conn.theirs.Features&featureLane == 0 {
		return s, false
	}
	tls := q.ConnectionState().TLS
	raw, err := tls.ExportKeyingMaterial("EXPORTER"+protoLane, binary.BigEndian.AppendUint64(sender[:], n), 96)
	if err != nil {
		return s, false
	}
	return laneSecrets{[32]byte(raw), [32]byte(raw[32:]), [32]byte(raw[64:])}, true
}

// A lane is one end of a lane's TCP connection. It carries records, each a length of 4 bytes
// and an encrypted part of the link's frame stream. An empty record is the last.
type lane struct {
	conn   net.Conn
	cipher identity.Cipher
	count  uint64 // records so far
	sealed []byte
	plain  []byte // plaintext to write, or of the last record read
	rest   []byte // the unread part of plain
	ended  bool
	close  func()
}

// newLane wraps c, unless the node already has maxLanes. The lane closes with its link's connection.
func (k *link) newLane(c net.Conn, s laneSecrets) (*lane, error) {
	l := k.conn.layer
	if l.lanes.Add(1) > maxLanes {
		l.lanes.Add(-1)
		return nil, errCrowded
	}
	free := sync.OnceFunc(func() {
		_ = c.Close()
		l.lanes.Add(-1)
	})
	stop := context.AfterFunc(k.conn.session.(*quicSession).Context(), free)
	return &lane{conn: c, cipher: k.laneSuite().Cipher(s.key), close: func() { stop(); free() }}, nil
}

// nextAAD returns the additional data of the next record, which binds the record to its position.
func (n *lane) nextAAD() []byte {
	n.count++
	return binary.BigEndian.AppendUint64([]byte(protoLane), n.count)
}

// writeRecord encrypts n.plain and sends it as one record.
func (n *lane) writeRecord() error {
	n.sealed = binary.BigEndian.AppendUint32(n.sealed[:0], uint32(len(n.plain)+identity.SealOverhead))
	n.sealed = n.cipher.AppendSeal(n.sealed, n.plain, n.nextAAD())
	n.plain = n.plain[:0]
	_, err := n.conn.Write(n.sealed)
	return err
}

// readRecord reads and decrypts one record into n.rest. It returns io.EOF for the last record only.
func (n *lane) readRecord() error {
	if n.ended {
		return io.EOF
	}
	var head [4]byte
	if _, err := io.ReadFull(n.conn, head[:]); err != nil {
		return noEOF(err)
	}
	size := be32(head[:])
	if size < identity.SealOverhead || size > laneRecord+identity.SealOverhead {
		return fmt.Errorf("record of %d bytes: %w", size, identity.ErrMalformed)
	}
	n.sealed = slices.Grow(n.sealed[:0], int(size))[:size]
	if _, err := io.ReadFull(n.conn, n.sealed); err != nil {
		return noEOF(err)
	}
	var err error
	if n.plain, err = n.cipher.AppendOpen(n.plain[:0], n.sealed, n.nextAAD()); err != nil {
		return err
	}
	n.rest = n.plain
	n.ended = len(n.plain) == 0
	if n.ended {
		return io.EOF
	}
	return nil
}

func (n *lane) Read(b []byte) (int, error) {
	if len(n.rest) == 0 {
		if err := n.readRecord(); err != nil {
			return 0, err
		}
	}
	m := copy(b, n.rest)
	n.rest = n.rest[m:]
	return m, nil
}

func (n *lane) ReadByte() (byte, error) {
	var b [1]byte
	_, err := n.Read(b[:])
	return b[0], err
}

// dialLane opens a lane to the address and port from which the peer's QUIC packets come.
func (k *link) dialLane(ctx context.Context, s laneSecrets, number uint64) (*lane, error) {
	p := k.conn.profile
	ctx, cancel := context.WithTimeout(ctx, p.DialTimeout)
	defer cancel()
	d := egress.Dialer(net.Dialer{KeepAlive: -1, Control: p.tuneLane})
	c, err := d.DialContext(ctx, "tcp", k.conn.Addr())
	if err != nil {
		return nil, err
	}
	n, err := k.newLane(c, s)
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	stop := context.AfterFunc(ctx, n.close)
	err = n.introduce(s, number)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		n.close()
		return nil, err
	}
	return n, nil
}

// introduce runs the opener's side of the lane's handshake.
func (n *lane) introduce(s laneSecrets, number uint64) error {
	if err := propose(n.conn, protoLane, append(binary.BigEndian.AppendUint64(nil, number), s.ticket[:]...)); err != nil {
		return err
	}
	if err := agreed(n.conn, protoLane); err != nil {
		return err
	}
	n.plain = make([]byte, laneTrial)
	if err := n.writeRecord(); err != nil {
		return err
	}
	var answer [32]byte
	if _, err := io.ReadFull(n.conn, answer[:]); err != nil {
		return err
	}
	if subtle.ConstantTimeCompare(answer[:], s.answer[:]) != 1 {
		return errors.New("another than the peer answers")
	}
	return nil
}

// welcomeLane attaches an inbound lane to its link. The connection is unauthenticated until its
// ticket matches a link.
func (l *Layer) welcomeLane(ctx context.Context, w *wire) error {
	stop := context.AfterFunc(ctx, w.drop)
	defer stop()
	var hello [8 + 32]byte
	if _, err := io.ReadFull(w, hello[:]); err != nil {
		return err
	}
	number := binary.BigEndian.Uint64(hello[:])
	for _, k := range l.liveLinks() {
		s, ok := k.laneSecrets(k.Peer(), number)
		if !ok || subtle.ConstantTimeCompare(hello[8:], s.ticket[:]) != 1 {
			continue
		}
		n, err := k.newLane(w.Conn, s)
		if err != nil {
			return err
		}
		if err = n.readRecord(); err == nil && !stop() {
			err = ctx.Err()
		}
		n.rest = nil
		if err == nil {
			err = k.inbound.offer(n, number)
		}
		if err != nil {
			n.close()
			return err
		}
		_, _ = w.Write(s.answer[:]) // without the answer, the peer does not use the lane
		return nil
	}
	return errors.New("side channel belongs to no link")
}

func (l *Layer) liveLinks() (all []*link) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range l.peers {
		if p.live != nil {
			all = append(all, p.live)
		}
	}
	return all
}

// inLanes holds a lane that the peer has opened, until the laneMark arrives on the main stream.
type inLanes struct {
	mu      sync.Mutex
	newest  uint64 // highest lane number accepted
	waiting *lane
}

func (in *inLanes) offer(n *lane, number uint64) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	if number <= in.newest || in.waiting != nil {
		return errors.New("unexpected side channel")
	}
	in.newest, in.waiting = number, n
	return nil
}

func (in *inLanes) take() *lane {
	in.mu.Lock()
	defer in.mu.Unlock()
	n := in.waiting
	in.waiting = nil
	return n
}
