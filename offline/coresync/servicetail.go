package coresync

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// The mailbox service reads all of BOX into its index, through one consumer of its own.

const (
	tailBatch   = 256
	tailOverlap = 256              // messages that a new consumer reads again
	tailExpiry  = time.Second      // of a pull request, whose end shows that the consumer lives
	tailLinger  = 30 * time.Second // until the servers remove an abandoned consumer

	headerOrigin = "Or-Origin"
	headerUrgent = "Or-Urgent"
)

// errStreamReplaced makes a mailbox service start over, because its index no longer describes BOX.
var errStreamReplaced = errors.New("coresync: core service: a stream was removed, replaced or restored")

// tail feeds the index until ctx ends or the stream is replaced. It calls current
// whenever the index has reached the stream's end.
func (d *MailboxService) tail(ctx context.Context, current func()) error {
	for patience := firstTryTimeout; ; patience = min(patience+time.Second, streamWait) {
		err := d.tailOnce(ctx, patience, func() {
			patience = firstTryTimeout
			current()
		})
		d.current.Store(false)
		if errors.Is(err, errStreamReplaced) {
			return err
		}
		d.log.Debug("reading the stream again", "err", err)
		if !pause(ctx, context.Background(), retryWait) {
			return nil
		}
	}
}

// tailOnce reads until the consumer fails. It takes sequence and time from the reply
// subject, because a node can put any header into a message.
func (d *MailboxService) tailOnce(ctx context.Context, patience time.Duration, current func()) error {
	c, err := d.tailConsumer(ctx, patience)
	if err != nil {
		return err
	}
	nc, in := d.js.Conn(), make(chan *nats.Msg, 2*tailBatch)
	sub, err := nc.ChanSubscribe(nc.NewInbox(), in)
	if err != nil {
		return err
	}
	defer func() { _ = sub.Unsubscribe() }()
	request := fmt.Appendf(nil, `{"batch":%d,"expires":%d}`, tailBatch, tailExpiry)
	silence := time.NewTimer(patience)
	defer silence.Stop()
	delivered := uint64(0)
	pending := c.NumPending
	asked := 0
	for {
		if pending == 0 {
			d.current.Store(true)
			current()
		}
		if asked == 0 {
			if err := nc.PublishRequest("$JS.API.CONSUMER.MSG.NEXT."+streamBox+"."+c.Name, sub.Subject, request); err != nil {
				return err
			}
			asked = tailBatch
		}
		silence.Reset(tailExpiry + patience)
		var msg *nats.Msg
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-silence.C:
			return errLost
		case msg = <-in:
		}
		if msg.Reply == "" && msg.Header.Get("Status") == "408" && msg.Header.Get("Nats-Pending-Messages") == fmt.Sprint(asked) {
			if asked == tailBatch {
				pending = 0 // the rest was deleted meanwhile
			}
			asked = 0
			continue
		}
		meta, err := msg.Metadata()
		delivered++
		if err != nil || meta.Sequence.Consumer != delivered {
			return errLost
		}
		asked, pending = asked-1, meta.NumPending
		if end := d.index.end(); meta.Sequence.Stream <= end.seq {
			if meta.Timestamp.UnixNano() > end.stored { // a restored stream has used the number again
				return errStreamReplaced
			}
			continue
		}
		replaces, err := d.replacesDamaged(ctx, msg.Subject)
		if err != nil {
			return err
		}
		d.index.add(storedMessage{
			subject: msg.Subject, data: msg.Data, at: mark{meta.Sequence.Stream, meta.Timestamp.UnixNano()},
			origin: msg.Header.Get(headerOrigin), urgent: msg.Header.Get(headerUrgent) != "", replacesDamaged: replaces,
			by: d.key.readStamp(msg.Header.Get(headerUploader), msg.Subject),
		})
	}
}

// tailConsumer makes a consumer that starts shortly before the last indexed message. The overlap
// reveals a stream that was restored and has since grown past its former end.
func (d *MailboxService) tailConsumer(ctx context.Context, patience time.Duration) (*jetstream.ConsumerInfo, error) {
	st, err := d.stream(ctx, streamBox)
	if err != nil {
		return nil, err
	}
	info, last := st.CachedInfo(), d.index.end()
	if info.Cluster != nil && info.Cluster.Leader == "" {
		return nil, errLost // without a leader, a lagging server may have answered
	}
	if info.Config.Metadata[metaCore] != hex.EncodeToString(d.core[:]) {
		return nil, errStreamReplaced
	}
	if info.State.LastSeq < last.seq {
		if info.Config.Replicas > 1 && info.TimeStamp.Sub(time.Unix(0, last.stored)) < streamWait {
			return nil, errLost // a new leader may not have applied it yet
		}
		return nil, errStreamReplaced
	}
	d.index.expire(info.TimeStamp)
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	c, err := st.CreateConsumer(ctx, jetstream.ConsumerConfig{
		DeliverPolicy: jetstream.DeliverByStartSequencePolicy, OptStartSeq: last.seq + 1 - min(last.seq, tailOverlap),
		AckPolicy: jetstream.AckNonePolicy, Replicas: 1, MemoryStorage: true, InactiveThreshold: tailLinger,
	})
	if err != nil {
		return nil, err
	}
	return c.CachedInfo(), nil
}
