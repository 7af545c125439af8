package coresync

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"golang.org/x/sync/errgroup"

	"outrider/mesh/identity"
)

// The mailbox service's side of protocol version 2. CORE.md, section 6.

const (
	feedRequests = 8                     // of one node at once
	pollGather   = 50 * time.Millisecond // for the rest of a batch whose first item has arrived
	loadWork     = 16                    // messages read at once for one answer
)

// instanceSubject reaches the instance that holds a feed. The servers give a node's
// request to any instance, and the accounts of existing cores allow no other subject.
func (d *MailboxService) instanceSubject(handle []byte, node string) string {
	return inboxPrefix(d.seed.Node) + ".feed." + hex.EncodeToString(handle[:len(d.instance)]) + "." + node
}

func (d *MailboxService) feed(ctx context.Context, node string, q question) (answer, error) {
	switch {
	case len(q.Feed) == 0:
		q.Feed = make([]byte, handleBytes)
		_, _ = rand.Read(q.Feed[copy(q.Feed, d.instance[:]):])
		d.index.openFeed(node, q.Feed, q.Origin)
		return answer{Verdict: d.index.follow(node, q), Data: q.Feed, Core: d.core[:]}, nil
	case !bytes.HasPrefix(q.Feed, d.instance[:]):
		return d.forward(ctx, node, q)
	case q.Ask == askFollow:
		return answer{Verdict: d.index.follow(node, q)}, nil
	}
	return d.poll(ctx, node, q)
}

func (d *MailboxService) forward(ctx context.Context, node string, q question) (answer, error) {
	raw, err := identity.Marshal(q)
	if err != nil {
		return answer{}, err
	}
	reply, err := d.js.Conn().RequestWithContext(ctx, d.instanceSubject(q.Feed, node), raw)
	if errors.Is(err, nats.ErrNoResponders) {
		return answer{Verdict: verdictAbsent}, nil
	}
	if err != nil {
		return answer{}, err
	}
	return parseAnswer(reply.Data)
}

// poll answers as soon as the feed has something, or when the node's wait is over.
func (d *MailboxService) poll(ctx context.Context, node string, q question) (answer, error) {
	wake := d.index.beginPoll(node, q)
	if wake == nil {
		return answer{Verdict: verdictAbsent}, nil
	}
	waiting, cancel := context.WithTimeout(ctx, q.wait())
	defer cancel()
	for {
		next, ok := d.index.next(node, q)
		if !ok {
			return answer{Verdict: verdictAbsent}, nil
		}
		if ctx.Err() != nil {
			return answer{Verdict: verdictFailed}, nil // the node waits a moment, and finds another instance
		}
		if len(next.items)+len(next.offers) > 0 || waiting.Err() != nil {
			data, err := d.loadAll(ctx, next)
			return answer{Data: data, Offers: packShortNames(next.offers), Pending: uint32(next.pending), Mark: next.mark}, err
		}
		select {
		case <-waiting.Done():
		case <-wake:
			pause(ctx, waiting, pollGather)
		}
	}
}

// loadAll makes an item list. What another instance has deleted meanwhile is left out.
func (d *MailboxService) loadAll(ctx context.Context, next delivery) ([]byte, error) {
	parts := make([][]byte, len(next.items))
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(loadWork)
	for i, e := range next.items {
		g.Go(func() error {
			p, err := readItem(e.data, e.purge)
			found := err == nil
			if !found {
				p, found, err = d.load(ctx, &e)
			}
			if found {
				p.addAge(next.now.Sub(time.Unix(0, e.at.stored)))
				parts[i] = appendItem(nil, p.item())
			}
			return err
		})
	}
	err := g.Wait()
	return slices.Concat(parts...), err
}

// store publishes a batch in order, and answers with a Fate for each item. For 0, the node finds
// out what is wrong by publishing that item itself.
func (d *MailboxService) store(ctx context.Context, node string, q question) (answer, error) {
	parcels, err := readItems(q.Data)
	if err != nil || len(parcels) > batchItems {
		return answer{Verdict: verdictBad}, nil
	}
	if d.overQuota(node, 1) {
		return answer{Data: make([]byte, len(parcels))}, nil
	}
	nc, acks := d.js.Conn(), make(chan *nats.Msg, len(parcels))
	inbox := nc.NewInbox() + "."
	sub, err := nc.ChanSubscribe(inbox+"*", acks)
	if err != nil {
		return answer{}, err
	}
	defer func() { _ = sub.Unsubscribe() }()
	places, fates := map[string]int{}, make([]byte, len(parcels))
	for i, p := range parcels {
		subject := p.item().subject()
		msg := &nats.Msg{Subject: subject, Reply: inbox + strconv.Itoa(i), Data: p.item().content(), Header: d.charged(boxHeader(q.Origin, false), node, subject)}
		if nc.PublishMsg(msg) == nil {
			places[msg.Reply] = i
		}
	}
	var duplicates []Name
	var duplicateAt []int // their places in the batch
	for range places {
		select {
		case <-ctx.Done():
		case ack := <-acks:
			i := places[ack.Subject]
			p := parcels[i]
			switch present, err := readPubAck(ack.Data); {
			case err != nil:
			case present:
				duplicates = append(duplicates, Name{Tag: p.Tag(), ID: p.ID, Purge: p.Purge != nil})
				duplicateAt = append(duplicateAt, i)
			default:
				fates[i] = byte(Stored)
			}
		}
	}
	// A duplicate may be a forgery, an uncommitted proposal or a damaged message.
	stored, _ := d.readable(ctx, duplicates) // after an error the node publishes them itself
	for k, ok := range stored {
		if ok {
			fates[duplicateAt[k]] = byte(Present)
		}
	}
	return answer{Data: fates}, nil
}

func boxHeader(origin []byte, urgent bool) nats.Header {
	h := nats.Header{}
	if len(origin) > 0 {
		h.Set(headerOrigin, hex.EncodeToString(origin))
	}
	if urgent {
		h.Set(headerUrgent, "1")
	}
	return h
}

// publish stores a message in BOX; present says that its subject was taken.
func (d *MailboxService) publish(ctx context.Context, subject string, data []byte, h nats.Header) (present bool, err error) {
	reply, err := d.js.Conn().RequestMsgWithContext(ctx, &nats.Msg{Subject: subject, Data: data, Header: h})
	if err != nil {
		return false, err
	}
	return readPubAck(reply.Data)
}

// nodeCounts counts each node's feed requests that are being answered.
type nodeCounts struct {
	mu sync.Mutex
	n  map[string]int
}

// add changes a node's count, unless that would exceed feedRequests.
func (c *nodeCounts) add(node string, delta int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.n[node]+delta > feedRequests {
		return false
	}
	c.n[node] += delta
	if c.n[node] == 0 {
		delete(c.n, node)
	}
	return true
}
