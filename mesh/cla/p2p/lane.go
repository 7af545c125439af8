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

// QUIC pays for every packet of 1,200 bytes by itself, at both ends: on a fast wire it
// is the processor that sets the rate. So whoever sends bulk that fast opens a lane: a
// TCP connection for the frames of its own direction, sealed under a key that the QUIC
// connection exports. The link stays what it is, with its keys, its admission and its
// way to notice silence; where no lane can be made it goes on without. STREAMS.md has
// the form.

// featureLane in a hello says that a node takes lanes.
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

// What the protocol fixes.
const (
	protoLane  = "/outrider/lane/1"
	laneMark   = 0         // in place of a frame's length: the next frames come by lane
	laneTrial  = 64 << 10  // bytes of the first record: a path may lose large packets only
	laneRecord = 256 << 10 // bytes of plaintext in a record, at most
)

// What we chose.
const (
	laneFrom  = 4 << 20          // bytes of bulk within laneSpan that are worth a lane
	laneSpan  = time.Second      // and how long a lane stays without any
	laneBatch = 128 << 10        // bytes that are held before they are written
	laneRest  = 10 * time.Second // after a lane that could not be made
	maxLanes  = 16               // of a node, both ways together: each has 400 kB of buffers
)

// errLane is how secure tells that a connection wants to be a lane.
var errLane = errors.New("a side channel, not a session")

// laneSecrets are those of one lane.
type laneSecrets struct {
	ticket [32]byte // the opener says it: which link the lane is for
	answer [32]byte // the other side says it: the lane works, and is taken
	key    [32]byte
}

// laneSecrets derives what both ends know of a sender's n-th lane.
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

// A lane is one end of the connection: records, each a length of 4 bytes and sealed
// bytes of the link's stream. An empty one is the last.
type lane struct {
	conn   net.Conn
	cipher identity.Cipher
	count  uint64 // records so far
	sealed []byte
	plain  []byte // to be written, or read last
	rest   []byte // of what was read
	ended  bool
	close  func()
}

// newLane takes one of the node's places. The lane ends with its link's connection.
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

// place makes each record fit one place only.
func (n *lane) place() []byte {
	n.count++
	return binary.BigEndian.AppendUint64([]byte(protoLane), n.count)
}

// writeRecord sends what is in plain.
func (n *lane) writeRecord() error {
	n.sealed = binary.BigEndian.AppendUint32(n.sealed[:0], uint32(len(n.plain)+identity.SealOverhead))
	n.sealed = n.cipher.AppendSeal(n.sealed, n.plain, n.place())
	n.plain = n.plain[:0]
	_, err := n.conn.Write(n.sealed)
	return err
}

// readRecord fills rest. It returns io.EOF for the last record only.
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
	if n.plain, err = n.cipher.AppendOpen(n.plain[:0], n.sealed, n.place()); err != nil {
		return err
	}
	if n.rest, n.ended = n.plain, len(n.plain) == 0; n.ended {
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

// dialLane opens the link's n-th lane, at the port that its QUIC packets come from.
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

// welcomeLane gives an inbound lane to its link. Until its ticket has shown one, it
// is a stranger.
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
		if n.rest = nil; err == nil {
			err = k.inbound.offer(n, number)
		}
		if err != nil {
			n.close()
			return err
		}
		_, _ = w.Write(s.answer[:]) // without it the peer does not use the lane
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

// inLanes keeps the lane that the peer has opened until its mark comes.
type inLanes struct {
	mu      sync.Mutex
	newest  uint64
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
