package coresync

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// The mailbox service's streams: made, kept large enough, and read.

// askAgain is how long an answer of the servers is waited for at first.
const askAgain = 2 * time.Second

// answered asks until the servers answer, for streamWait at most. While they choose a
// leader they drop a question, or say that nobody is there for it. Each try waits longer,
// for servers that are only slow.
func answered[T any](ctx context.Context, ask func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, streamWait)
	defer cancel()
	for wait := askAgain; ; {
		try, done := context.WithTimeout(ctx, wait)
		answer, err := ask(try)
		done()
		if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
			wait *= 2
		} else if !leaderless(err) || !pause(ctx, context.Background(), 100*time.Millisecond) {
			return answer, err
		}
	}
}

// errClusterAway is the servers' code for "JetStream system temporarily unavailable".
const errClusterAway jetstream.ErrorCode = 10008

func leaderless(err error) bool {
	api, ok := errors.AsType[*jetstream.APIError](err)
	return errors.Is(err, nats.ErrNoResponders) || ok && api.ErrorCode == errClusterAway
}

// stream looks a stream up. If it does not exist, the service starts over.
func (d *MailboxService) stream(ctx context.Context, name string) (jetstream.Stream, error) {
	st, err := answered(ctx, func(ctx context.Context) (jetstream.Stream, error) { return d.js.Stream(ctx, name) })
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		signal(d.streamGone)
	}
	return st, err
}

// makeStreams makes what is missing and learns which core this is.
func (d *MailboxService) makeStreams(ctx context.Context) error {
	var id [16]byte
	_, _ = rand.Read(id[:])
	box := jetstream.StreamConfig{
		Name: streamBox, Subjects: []string{"or.b.>"}, MaxAge: boxAge, MaxBytes: d.cfg.BoxBytes, MaxMsgSize: maxParcel,
		Metadata: map[string]string{metaCore: hex.EncodeToString(id[:]), metaRoom: strconv.FormatInt(d.cfg.BoxBytes, 10)},
	}
	files := jetstream.StreamConfig{Name: streamFiles, Subjects: []string{"or.f.>"}, MaxAge: boxAge, MaxBytes: d.cfg.FilesBytes, MaxMsgSize: maxChunk}
	for _, c := range []jetstream.StreamConfig{files, box} { // BOX last: its new id makes nodes upload again
		c.Storage, c.Replicas, c.Retention = jetstream.FileStorage, d.cfg.Replicas, jetstream.LimitsPolicy
		c.Discard, c.DiscardNewPerSubject, c.MaxMsgsPerSubject = jetstream.DiscardNew, true, 1
		c.Duplicates = time.Second // ids are subjects; the library's window of message ids is not used
		c.AllowDirect = true
		if err := d.makeStream(ctx, c); err != nil {
			return err
		}
	}
	st, err := d.stream(ctx, streamBox)
	if err != nil {
		return fmt.Errorf("coresync: core service: stream BOX: %v", err)
	}
	raw, err := hex.DecodeString(st.CachedInfo().Config.Metadata[metaCore])
	if err != nil || len(raw) != len(d.core) {
		return errors.New("coresync: core service: the stream BOX was not made by a core service; remove it or use another account")
	}
	if st.CachedInfo().Config.DenyDelete {
		d.log.Warn("the streams of an earlier release forbid deletion, so delivered messages stay for 30 days; see --recreate-streams in outrider help core")
	}
	if d.core == [16]byte{} {
		d.core = [16]byte(raw)
	}
	return nil
}

// makeStream makes a stream unless it is there, and gives one that is there more
// room if the operator says so now. The servers may still be choosing a leader.
func (d *MailboxService) makeStream(ctx context.Context, c jetstream.StreamConfig) error {
	ctx, cancel := context.WithTimeout(ctx, streamWait)
	defer cancel()
	for {
		try, done := context.WithTimeout(ctx, askAgain)
		st, err := d.js.Stream(try, c.Name)
		switch {
		case errors.Is(err, jetstream.ErrStreamNotFound):
			_, err = d.js.CreateStream(try, c)
		case err == nil && st.CachedInfo().Config.DenyDelete && d.cfg.Recreate:
			if err = d.js.DeleteStream(try, c.Name); err == nil {
				_, err = d.js.CreateStream(try, c)
			}
		case err == nil && st.CachedInfo().Config.MaxBytes < c.MaxBytes:
			_, err = d.js.UpdateStream(try, resized(st.CachedInfo().Config, c.MaxBytes, c.MaxBytes))
		}
		done()
		if err == nil {
			return nil
		}
		if !pause(ctx, context.Background(), 50*time.Millisecond) {
			return fmt.Errorf("coresync: core service: stream %s: %v", c.Name, err)
		}
	}
}

// watchRoom tells the operator before the core is full.
func (d *MailboxService) watchRoom(ctx context.Context) {
	for ctx.Err() == nil {
		for _, name := range []string{streamBox, streamFiles} {
			st, err := d.js.Stream(ctx, name)
			if err != nil {
				continue // the servers' own log tells more
			}
			if name == streamBox {
				if err := d.shrink(ctx, st.CachedInfo()); err != nil {
					d.log.Warn("cannot reclaim the space reserved for FLASH", "err", err)
				}
			}
			if used, all := st.CachedInfo().State.Bytes, st.CachedInfo().Config.MaxBytes; all > 0 && used > uint64(all)/100*serviceNearly {
				d.log.Warn("the core is nearly full: restart the core service with higher storage limits", "stream", name, "percent", used/(uint64(all)/100), "limit_gb", all/1e9)
			}
		}
		pause(ctx, context.Background(), serviceLook)
	}
}

// coreTime is the clock by which messages are stamped: that of the leader's
// machine, not of the mailbox service's.
func (d *MailboxService) coreTime(ctx context.Context) (time.Time, error) {
	st, err := d.stream(ctx, streamBox)
	if err != nil {
		return time.Time{}, err
	}
	return st.CachedInfo().TimeStamp, nil
}

// last is the one message of a subject, nil if there is none. Any server may
// give it, which spares the leader; one that lags behind does not have it yet, so
// that there is none is the leader's to say.
func (d *MailboxService) last(ctx context.Context, stream, subject string) (*jetstream.RawStreamMsg, error) {
	st, err := d.stream(ctx, stream)
	if err != nil {
		return nil, err
	}
	m, err := st.GetLastMsgForSubject(ctx, subject)
	if !errors.Is(err, jetstream.ErrMsgNotFound) {
		return m, err
	}
	sure, err := d.first.GetLastMsg(stream, subject, nats.Context(ctx))
	if errors.Is(err, nats.ErrMsgNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &jetstream.RawStreamMsg{Data: sure.Data, Time: sure.Time}, nil
}

// count tells how many messages lie on subjects; pieces of chunks count with their
// chunk.
func (d *MailboxService) count(ctx context.Context, subjects string) (n int, err error) {
	nc, err := d.connect()
	if err != nil {
		return 0, err
	}
	defer nc.Close()
	stream := streamBox
	if strings.HasPrefix(subjects, "or.f.") {
		stream = streamFiles
	}
	st, err := d.stream(ctx, stream)
	if err != nil {
		return 0, fmt.Errorf("coresync: count: %v", err)
	}
	info, err := answered(ctx, func(ctx context.Context) (*jetstream.StreamInfo, error) {
		return st.Info(ctx, jetstream.WithSubjectFilter(subjects))
	})
	if err != nil {
		return 0, fmt.Errorf("coresync: count: %v", err)
	}
	for subject, k := range info.State.Subjects {
		if !strings.Contains(subject, "-") {
			n += int(k)
		}
	}
	return n, nil
}
