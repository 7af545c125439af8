package coresync

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

func has(list []int, v int) bool {
	_, ok := slices.BinarySearch(list, v)
	return ok
}

// A request for mail stands for pullTime, and the servers say every pullBeat that it does.
const (
	pullTime  = time.Minute
	pullBeat  = 5 * time.Second
	pullBatch = 1 << 20 // no limit: the consumer waits after pullWindow
)

// Pull implements Core. It makes the requests itself: the library would first read the
// consumer's settings, at each connection, and they list all mailboxes. 4,096 take a
// quarter of a minute at 64 kbit/s.
func (e *Edge) Pull(ctx context.Context, take func(Parcel) error) error {
	s, err := e.session(ctx)
	if err != nil {
		return err
	}
	inbox, in := s.nc.NewInbox(), make(chan *nats.Msg, 4*pullWindow) // what does not fit is delivered again
	sub, err := s.nc.ChanSubscribe(inbox+".*", in)
	if err != nil {
		return nil // the connection has ended
	}
	defer func() { _ = sub.Unsubscribe() }()
	next := "$JS.API.CONSUMER.MSG.NEXT." + streamBox + "." + consumerOf(e.seed.Node)
	request := fmt.Appendf(nil, `{"batch":%d,"expires":%d,"idle_heartbeat":%d}`, pullBatch, pullTime, pullBeat)
	again := time.NewTimer(0)
	defer again.Stop()
	for n, standing := 0, ""; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-s.ctx.Done():
			return nil
		case <-again.C:
			n++
			standing = fmt.Sprint(inbox, ".", n)
			_ = s.nc.PublishRequest(next, standing, request) // else no beat comes
			again.Reset(2 * pullBeat)
		case msg := <-in:
			switch status := msg.Header.Get("Status"); {
			case msg.Reply != "":
				if err := e.receive(s, msg, take); err != nil {
					return err
				}
				if standing != "" {
					again.Reset(2 * pullBeat)
				}
			case msg.Subject != standing:
			case status == "100":
				again.Reset(2 * pullBeat)
			default: // its time is over, the consumer has a new leader, or the mailbox service is making it
				standing = ""
				again.Reset(retryWait)
			}
		}
	}
}

// receive opens one message. What is not what it was filed as is dropped for
// good: it will not become better.
func (e *Edge) receive(s *session, msg *nats.Msg, take func(Parcel) error) error {
	meta, err := msg.Metadata()
	if err != nil {
		return nil // no consumer has sent it
	}
	p, err := openParcel(msg.Subject, msg.Data)
	if err != nil {
		e.count(func(st *Status) { st.Malformed++ })
		_ = msg.Term()
		return nil
	}
	p.msg = msg
	p.grow(s.coreTime().Sub(meta.Timestamp))
	e.count(func(st *Status) { st.Pulled++ })
	return take(p)
}

// grow adds the time that a parcel lay at the core, by the core's own clock.
// A core that lies can make it die early, as it can lose it, and never makes
// it younger than it was when it came there.
func (p *Parcel) grow(lay time.Duration) {
	if lay <= 0 {
		return
	}
	older := func(h bundle.Hop) bundle.Hop { return h.Older(lay) }
	if p.Bundle != nil {
		p.Bundle.Hop = older(p.Bundle.Hop)
	} else {
		p.Purge.Hop = older(p.Purge.Hop)
	}
}

// Ack implements Core. An acknowledgement that gets lost costs a second
// delivery. What was fetched from a list has none.
func (e *Edge) Ack(p Parcel) {
	if p.msg != nil {
		_ = p.msg.Ack()
	}
}

// Hold implements Core.
func (e *Edge) Hold(p Parcel) {
	if p.msg != nil {
		_ = p.msg.InProgress()
	}
}

// List implements Core.
func (e *Edge) List(ctx context.Context, m Mailboxes) (names []Name, err error) {
	for _, q := range listQuestions(m) {
		for more := true; more; {
			var page []Name
			err := e.again(ctx, func(s *session) error {
				a, err := s.ask(ctx, q)
				if err == nil {
					page, err = readNames(a.Data)
					more = a.More && len(page) > 0
				}
				return err
			})
			if err != nil {
				return nil, err
			}
			if names = append(names, page...); more {
				q.Name = []byte(page[len(page)-1].raw)
			}
		}
	}
	return names, nil
}

func readNames(data []byte) (names []Name, err error) {
	for raw := range slices.Chunk(data, nameBytes) {
		_, id, purge, err := unpackName(raw)
		if err != nil {
			return nil, err
		}
		names = append(names, Name{Tag: identity.Tag(raw[1:][:tagBytes]), ID: id, Purge: purge, raw: string(raw)})
	}
	return names, nil
}

// listQuestions asks for so many mailboxes at a time.
func listQuestions(m Mailboxes) (list []question) {
	for tags := range slices.Chunk(m.Tags, listTags) {
		list = append(list, question{Ask: askList, Tags: packTags(slices.Clone(tags))})
	}
	for tags := range slices.Chunk(m.Purges, listTags) {
		list = append(list, question{Ask: askList, Purges: packTags(slices.Clone(tags))})
	}
	return list
}

// Fetch implements Core.
func (e *Edge) Fetch(ctx context.Context, n Name) (p Parcel, err error) {
	subject, _, _, err := unpackName([]byte(n.raw))
	if err != nil {
		return p, err
	}
	err = e.again(ctx, func(s *session) error {
		a, err := s.ask(ctx, question{Ask: askBox, Name: []byte(n.raw)})
		if err != nil {
			return err
		}
		if a.Verdict == verdictAbsent {
			return ErrAbsent
		}
		if p, err = openParcel(subject, a.Data); err != nil {
			e.count(func(st *Status) { st.Malformed++ })
			return err
		}
		p.grow(s.coreTime().Sub(time.Unix(0, a.Stored)))
		e.count(func(st *Status) { st.Pulled++ })
		return nil
	})
	return p, err
}
