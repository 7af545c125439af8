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

// containsSorted reports whether the ascending list contains v.
func containsSorted(list []int, v int) bool {
	_, ok := slices.BinarySearch(list, v)
	return ok
}

// Parameters of a JetStream pull request. The request stays open for pullTime, and the servers
// send a heartbeat every pullBeat to confirm that it is still open.
const (
	pullTime  = time.Minute
	pullBeat  = 5 * time.Second
	pullBatch = 1 << 20 // effectively unlimited: the consumer pauses at pullWindow unacknowledged items
)

// Pull implements Core: it calls take for each item that arrives in the watched mailboxes,
// until ctx or the connection ends. Pull sends the JetStream pull requests itself, because the
// NATS client would first download the consumer's configuration on every connection. The
// configuration lists all mailboxes, and 4,096 of them take 15 s at 64 kbit/s.
func (e *Edge) Pull(ctx context.Context, take func(Parcel) error) error {
	s, err := e.session(ctx)
	if err != nil {
		return err
	}
	inbox, in := s.nc.NewInbox(), make(chan *nats.Msg, 4*pullWindow) // a message that overflows the channel is redelivered
	sub, err := s.nc.ChanSubscribe(inbox+".*", in)
	if err != nil {
		return nil // the connection has ended
	}
	defer func() { _ = sub.Unsubscribe() }()
	pullSubject := "$JS.API.CONSUMER.MSG.NEXT." + streamBox + "." + consumerOf(e.seed.Node)
	request := fmt.Appendf(nil, `{"batch":%d,"expires":%d,"idle_heartbeat":%d}`, pullBatch, pullTime, pullBeat)
	renew := time.NewTimer(0)
	defer renew.Stop()
	for n, openRequest := 0, ""; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-s.ctx.Done():
			return nil
		case <-renew.C:
			n++
			openRequest = fmt.Sprint(inbox, ".", n)
			_ = s.nc.PublishRequest(pullSubject, openRequest, request) // after a failure no heartbeat comes, and the timer fires
			renew.Reset(2 * pullBeat)
		case msg := <-in:
			switch status := msg.Header.Get("Status"); {
			case msg.Reply != "": // an item
				if err := e.receive(s, msg, take); err != nil {
					return err
				}
				if openRequest != "" {
					renew.Reset(2 * pullBeat)
				}
			case msg.Subject != openRequest: // the status of an earlier request
			case status == "100": // heartbeat
				renew.Reset(2 * pullBeat)
			default: // the request expired, the consumer has a new leader, or the mailbox service is creating it
				openRequest = ""
				renew.Reset(retryWait)
			}
		}
	}
}

// receive verifies one delivered message and passes it to take. A message that does not match
// its subject is dropped permanently, because redelivery cannot repair it.
func (e *Edge) receive(s *session, msg *nats.Msg, take func(Parcel) error) error {
	meta, err := msg.Metadata()
	if err != nil {
		return nil // not a consumer's delivery
	}
	p, err := openParcel(msg.Subject, msg.Data)
	if err != nil {
		e.updateStatus(func(st *Status) { st.Malformed++ })
		_ = msg.Term()
		return nil
	}
	p.msg = msg
	p.addAge(s.coreTime().Sub(meta.Timestamp))
	e.updateStatus(func(st *Status) { st.Pulled++ })
	return take(p)
}

// addAge adds the time that a parcel (a downloaded bundle or purge record) spent at the core,
// by the core's clock. A lying core can make a parcel expire early, just as it can drop the
// parcel, but cannot make the parcel younger than it was at upload.
func (p *Parcel) addAge(stay time.Duration) {
	if stay <= 0 {
		return
	}
	older := func(h bundle.Hop) bundle.Hop { return h.Older(stay) }
	if p.Bundle != nil {
		p.Bundle.Hop = older(p.Bundle.Hop)
	} else {
		p.Purge.Hop = older(p.Purge.Hop)
	}
}

// Ack implements Core: it tells the core not to deliver p again. A lost acknowledgement only
// causes a second delivery. A parcel from Fetch needs no acknowledgement.
func (e *Edge) Ack(p Parcel) {
	if p.msg != nil {
		_ = p.msg.Ack()
	}
}

// Hold implements Core: it postpones the redelivery of p, which is still being processed.
func (e *Edge) Hold(p Parcel) {
	if p.msg != nil {
		_ = p.msg.InProgress()
	}
}

// List implements Core: it returns the names of the items in the mailboxes m.
func (e *Edge) List(ctx context.Context, m Mailboxes) (names []Name, err error) {
	for _, q := range listQuestions(m) {
		for more := true; more; {
			var page []Name
			err := e.retry(ctx, func(s *session) error {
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
			names = append(names, page...)
			if more {
				q.Name = []byte(page[len(page)-1].raw)
			}
		}
	}
	return names, nil
}

// readNames decodes one page of an answer to askList.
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

// listQuestions returns the askList requests for m, each with at most listTags mailboxes.
func listQuestions(m Mailboxes) (list []question) {
	for tags := range slices.Chunk(m.Tags, listTags) {
		list = append(list, question{Ask: askList, Tags: packTags(slices.Clone(tags))})
	}
	for tags := range slices.Chunk(m.Purges, listTags) {
		list = append(list, question{Ask: askList, Purges: packTags(slices.Clone(tags))})
	}
	return list
}

// Fetch implements Core: it downloads one item that List has named.
func (e *Edge) Fetch(ctx context.Context, n Name) (p Parcel, err error) {
	subject, _, _, err := unpackName([]byte(n.raw))
	if err != nil {
		return p, err
	}
	err = e.retry(ctx, func(s *session) error {
		a, err := s.ask(ctx, question{Ask: askBox, Name: []byte(n.raw)})
		if err != nil {
			return err
		}
		if a.Verdict == verdictAbsent {
			return ErrAbsent
		}
		if p, err = openParcel(subject, a.Data); err != nil {
			e.updateStatus(func(st *Status) { st.Malformed++ })
			return err
		}
		p.addAge(s.coreTime().Sub(time.Unix(0, a.Stored)))
		e.updateStatus(func(st *Status) { st.Pulled++ })
		return nil
	})
	return p, err
}
