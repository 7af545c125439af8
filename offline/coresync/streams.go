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

// This file creates, monitors and reads the mailbox service's two JetStream streams: BOX for
// mail and FILES for file chunks.

// firstTryTimeout is the timeout of the first attempt of a request to the servers.
const firstTryTimeout = 2 * time.Second

// retryUntilAnswered calls ask until the servers answer, for at most streamWait. During a
// leader election they drop requests or report that there is no responder. The timeout doubles
// whenever it expires, in case the servers are only slow.
func retryUntilAnswered[T any](ctx context.Context, ask func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, streamWait)
	defer cancel()
	for wait := firstTryTimeout; ; {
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

// codeClusterUnavailable is the servers' code for "JetStream system temporarily unavailable".
const codeClusterUnavailable jetstream.ErrorCode = 10008

// leaderless reports whether err means that the cluster currently has no leader.
func leaderless(err error) bool {
	api, ok := errors.AsType[*jetstream.APIError](err)
	return errors.Is(err, nats.ErrNoResponders) || ok && api.ErrorCode == codeClusterUnavailable
}

// stream looks a stream up. If the stream does not exist, the service is told to restart with
// new streams.
func (d *MailboxService) stream(ctx context.Context, name string) (jetstream.Stream, error) {
	st, err := retryUntilAnswered(ctx, func(ctx context.Context) (jetstream.Stream, error) { return d.js.Stream(ctx, name) })
	if errors.Is(err, jetstream.ErrStreamNotFound) {
		signal(d.streamGone)
	}
	return st, err
}

// makeStreams creates the missing streams and reads the core's id from the metadata of BOX.
func (d *MailboxService) makeStreams(ctx context.Context) error {
	var id [16]byte
	_, _ = rand.Read(id[:])
	box := jetstream.StreamConfig{
		Name: streamBox, Subjects: []string{"or.b.>"}, MaxAge: boxAge, MaxBytes: d.cfg.BoxBytes, MaxMsgSize: maxParcel,
		Metadata: map[string]string{metaCore: hex.EncodeToString(id[:]), metaRoom: strconv.FormatInt(d.cfg.BoxBytes, 10)},
	}
	files := jetstream.StreamConfig{Name: streamFiles, Subjects: []string{"or.f.>"}, MaxAge: boxAge, MaxBytes: d.cfg.FilesBytes, MaxMsgSize: maxChunk}
	for _, c := range []jetstream.StreamConfig{files, box} { // BOX last: its new id makes nodes upload again
		c.Storage = jetstream.FileStorage
		c.Replicas = d.cfg.Replicas
		c.Retention = jetstream.LimitsPolicy
		c.Discard = jetstream.DiscardNew
		c.DiscardNewPerSubject = true
		c.MaxMsgsPerSubject = 1
		c.Duplicates = time.Second // subjects prevent duplicates; JetStream's window of message ids is not used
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

// makeStream creates a stream if it is missing, and raises the size limit of an existing one to
// that of c. With cfg.Recreate, it replaces a stream that forbids deletion. It retries, because
// the servers may still be electing a leader.
func (d *MailboxService) makeStream(ctx context.Context, c jetstream.StreamConfig) error {
	ctx, cancel := context.WithTimeout(ctx, streamWait)
	defer cancel()
	for {
		try, done := context.WithTimeout(ctx, firstTryTimeout)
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

// watchSpace periodically warns the operator of a nearly full stream. It also restores the mail
// stream's size limit, which is raised to accept FLASH (highest-precedence) messages on a full
// core.
func (d *MailboxService) watchSpace(ctx context.Context) {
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
			if used, all := st.CachedInfo().State.Bytes, st.CachedInfo().Config.MaxBytes; all > 0 && used > uint64(all)/100*nearlyFullPercent {
				d.log.Warn("the core is nearly full: restart the core service with higher storage limits", "stream", name, "percent", used/(uint64(all)/100), "limit_gb", all/1e9)
			}
		}
		pause(ctx, context.Background(), spaceCheckEvery)
	}
}

// coreTime returns the time on the stream leader's machine, whose clock stamps the messages.
// The mailbox service's own clock may differ.
func (d *MailboxService) coreTime(ctx context.Context) (time.Time, error) {
	st, err := d.stream(ctx, streamBox)
	if err != nil {
		return time.Time{}, err
	}
	return st.CachedInfo().TimeStamp, nil
}

// readSubject returns the one message on a subject, or nil if there is none. It first asks any
// server, which spares the leader. A lagging server may not have the message yet, so only the
// leader's "not found" is trusted.
func (d *MailboxService) readSubject(ctx context.Context, stream, subject string) (*jetstream.RawStreamMsg, error) {
	st, err := d.stream(ctx, stream)
	if err != nil {
		return nil, err
	}
	m, err := st.GetLastMsgForSubject(ctx, subject)
	if !errors.Is(err, jetstream.ErrMsgNotFound) {
		return m, err
	}
	fromLeader, err := d.leaderJS.GetLastMsg(stream, subject, nats.Context(ctx))
	if errors.Is(err, nats.ErrMsgNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &jetstream.RawStreamMsg{Data: fromLeader.Data, Time: fromLeader.Time}, nil
}

// count connects and returns the number of messages on subjects. A chunk that was uploaded in
// pieces counts once.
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
	info, err := retryUntilAnswered(ctx, func(ctx context.Context) (*jetstream.StreamInfo, error) {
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
