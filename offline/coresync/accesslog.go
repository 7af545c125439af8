package coresync

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"errors"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"outrider/mesh/identity"
)

const (
	streamAccess  = "ACCESS"
	accessSubject = "or.access"
)

// An accessLog keeps a registry in the stream ACCESS, through which the instances of the mailbox
// service share it. If the servers lose records, it stores them again. Each record follows its MAC,
// because a node can make the servers deliver a message to any subject.
type accessLog struct {
	*registry
	key      serviceKey
	replicas int
	busy     chan struct{} // capacity 1; guards the following

	last     uint64            // sequence number of the last message read
	lastTime time.Time         // when that was stored
	stored   map[[32]byte]bool // hashes of the records in the stream
	written  int               // this many of the registry's records are in the stream
}

func newAccessLog(key serviceKey, replicas int) *accessLog {
	return &accessLog{registry: newRegistry(), key: key, replicas: replicas, busy: make(chan struct{}, 1), stored: map[[32]byte]bool{}}
}

// sync reads the stream's new records into the registry, and stores the registry's new records.
// It creates the stream for the first of them.
func (l *accessLog) sync(ctx context.Context, js jetstream.JetStream) error {
	if err := acquireToken(ctx, l.busy); err != nil {
		return err
	}
	defer releaseToken(l.busy)
	st, err := retryUntilAnswered(ctx, func(ctx context.Context) (jetstream.Stream, error) { return js.Stream(ctx, streamAccess) })
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		l.rewind()
		if len(l.recordsFrom(0)) == 0 {
			return nil
		}
		st, err = js.CreateStream(ctx, jetstream.StreamConfig{Name: streamAccess, Subjects: []string{accessSubject}, Storage: jetstream.FileStorage, Replicas: l.replicas})
	}
	if err == nil {
		err = l.read(ctx, st)
	}
	if err != nil {
		return err
	}
	return l.write(ctx, js)
}

func (l *accessLog) rewind() {
	l.last, l.written = 0, 0
	clear(l.stored)
}

func (l *accessLog) read(ctx context.Context, st jetstream.Stream) error {
	end := st.CachedInfo().State
	if end.LastSeq == l.last && end.LastTime.Equal(l.lastTime) {
		return nil
	}
	if l.last > 0 {
		m, err := st.GetMsg(ctx, l.last)
		if err != nil || !m.Time.Equal(l.lastTime) { // the stream may have been replaced or restored
			l.rewind()
		}
	}
	for ; l.last < end.LastSeq; l.last++ {
		m, err := st.GetMsg(ctx, l.last+1)
		if errors.Is(err, jetstream.ErrMsgNotFound) { // damaged; nodes send it again when they connect
			continue
		}
		if err != nil {
			return err
		}
		l.lastTime = m.Time
		l.apply(m.Data)
	}
	l.lastTime = end.LastTime
	return nil
}

func (l *accessLog) apply(message []byte) {
	if len(message) < sha256.Size {
		return
	}
	mac, raw := message[:sha256.Size], message[sha256.Size:]
	var rec accessRecord
	if hmac.Equal(mac, l.key.mac("access", raw)) && identity.Unmarshal(raw, &rec) == nil {
		l.stored[sha256.Sum256(raw)] = true
		l.add(rec)
	}
}

// write publishes the records that read has not found. One counts as written only when a later
// read has.
func (l *accessLog) write(ctx context.Context, js jetstream.JetStream) error {
	published := false
	for _, rec := range l.recordsFrom(l.written) {
		raw, err := identity.Marshal(rec)
		if err == nil && !l.stored[sha256.Sum256(raw)] {
			published = true
			_, err = js.Publish(ctx, accessSubject, append(l.key.mac("access", raw), raw...))
		}
		if err != nil {
			return err
		}
		if !published {
			l.written++
		}
	}
	return nil
}
