package coresync

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"outrider/mesh/identity"
)

// This file tells the core which mailboxes a node reads. A mailbox holds the bundles (encrypted
// messages) and purge records (proofs that a bundle may be deleted) of one tag, an opaque
// address. The servers keep each node's list as the subject filters of its JetStream consumer.
// So the node sends only the changes, with a digest of the list to which they apply.

const digestBytes = 8

// Watch tells the core which mailboxes this node reads. For each mailbox, the core delivers the
// items that arrive after it was told of that mailbox.
//
// The result is the time at which the core began to deliver to this node, by the core's clock.
// If that time differs from the result of the last Watch, deliveries were missed, and the
// caller must List the mailboxes.
func (e *Edge) Watch(ctx context.Context, m Mailboxes) (since time.Time, err error) {
	m.Purges = without(m.Purges, m.Tags)
	if len(m.Tags)+len(m.Purges) > MaxWatched {
		return since, ErrTooMany
	}
	s, err := e.session(ctx)
	if err != nil {
		return since, err
	}
	e.mu.Lock()
	told := e.watched
	e.mu.Unlock()
	a := answer{Verdict: verdictAbsent}
	// Send the difference from the last confirmed list. If the core does not have that list,
	// see whether it already has m. It may have m from an earlier run of this node, or from a
	// request whose answer was lost.
	for _, was := range []*Mailboxes{told, &m} {
		if was != nil && err == nil && a.Verdict == verdictAbsent {
			a, err = s.ask(ctx, changeRequest(*was, m))
		}
	}
	// A core that has neither list was restored from a backup. It has not delivered from the
	// mailboxes that were added after the backup.
	restored := told != nil && err == nil && a.Verdict == verdictAbsent
	if errors.Is(err, errOldService) || err == nil && a.Verdict == verdictAbsent {
		a, err = s.ask(ctx, question{Ask: askBoxes, Tags: packTags(slices.Clone(m.Tags)), Purges: packTags(slices.Clone(m.Purges)), Again: m.Again})
	}
	if err != nil {
		return since, err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.watched = &Mailboxes{Tags: slices.Clone(m.Tags), Purges: m.Purges}
	if restored {
		return time.Now(), nil
	}
	return time.Unix(0, a.Since), nil
}

// changeRequest returns the request that replaces the list previous by m. The core applies the
// request only if its own list equals previous.
func changeRequest(previous, m Mailboxes) question {
	return question{
		Ask: askChange, Was: digest(filters(previous.Tags, previous.Purges)), Again: m.Again,
		Tags: packTags(without(m.Tags, previous.Tags)), Purges: packTags(without(m.Purges, previous.Purges)),
		Left: packTags(without(previous.Tags, m.Tags)), LeftP: packTags(without(previous.Purges, m.Purges)),
	}
}

// without returns the tags that are not in others.
func without(tags, others []identity.Tag) (left []identity.Tag) {
	set := make(map[identity.Tag]bool, len(others))
	for _, t := range others {
		set[t] = true
	}
	for _, t := range tags {
		if !set[t] {
			left = append(left, t)
		}
	}
	return left
}

// filters returns the sorted subject filters for a list of mailboxes. The result is never
// empty, because a consumer without a filter would receive everybody's mail.
func filters(tags, purges []identity.Tag) (list []string) {
	for _, t := range tags {
		list = append(list, boxFilters(t))
	}
	for _, t := range without(purges, tags) {
		list = append(list, purgeFilters(t))
	}
	if len(list) == 0 {
		return []string{"or.b.none.none"}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// readFilters is the inverse of filters.
func readFilters(list []string) (tags, purges []identity.Tag) {
	for _, f := range list {
		name, rest, _ := strings.Cut(strings.TrimPrefix(f, "or.b."), ".")
		raw, err := hex.DecodeString(name)
		switch {
		case err != nil || len(raw) != tagBytes:
		case rest == ">":
			tags = append(tags, identity.Tag(raw))
		default:
			purges = append(purges, identity.Tag(raw))
		}
	}
	return tags, purges
}

// digest returns a truncated SHA-256 of sorted filters, each followed by a newline.
func digest(filters []string) []byte {
	sum := sha256.Sum256([]byte(strings.Join(filters, "\n") + "\n"))
	return sum[:digestBytes]
}

// updateConsumer handles askBoxes and askChange: it sets the mailboxes from which a node's
// consumer delivers. The consumer delivers only new items; the node finds older ones with
// askList. The answer has the consumer's creation time, or verdictAbsent if a change does not
// apply to the consumer's current list.
func (d *MailboxService) updateConsumer(ctx context.Context, node string, q question) (a answer, err error) {
	tags, purges := unpackTags(q.Tags), unpackTags(q.Purges)
	var c jetstream.Consumer
	if q.Ask == askChange {
		c, err = d.js.Consumer(ctx, streamBox, consumerOf(node))
		if errors.Is(err, jetstream.ErrConsumerNotFound) {
			return answer{Verdict: verdictAbsent}, nil
		}
		if err != nil {
			return a, err
		}
		// A busy server may describe a consumer that it has yet to create. Such a consumer
		// would skip all mail that arrives before its creation.
		if group := c.CachedInfo().Cluster; c.CachedInfo().Config.Replicas > 1 && (group == nil || group.Leader == "") {
			return a, errors.New("the node's consumer has no leader yet")
		}
		current := c.CachedInfo().Config
		if current.FilterSubject != "" {
			current.FilterSubjects = []string{current.FilterSubject}
		}
		slices.Sort(current.FilterSubjects)
		if string(digest(current.FilterSubjects)) != string(q.Was) {
			return answer{Verdict: verdictAbsent}, nil
		}
		t, p := readFilters(current.FilterSubjects)
		tags = append(without(t, unpackTags(q.Left)), tags...)
		purges = append(without(p, unpackTags(q.LeftP)), purges...)
		if current.InactiveThreshold != consumerIdleLimit || !slices.Equal(filters(tags, purges), current.FilterSubjects) {
			c = nil
		}
	}
	if len(tags) > MaxTags || len(purges) > MaxTags {
		return answer{Verdict: verdictBad}, nil
	}
	if c == nil {
		if c, err = d.js.CreateOrUpdateConsumer(ctx, streamBox, jetstream.ConsumerConfig{
			Durable: consumerOf(node), FilterSubjects: filters(tags, purges), DeliverPolicy: jetstream.DeliverNewPolicy,
			AckPolicy: jetstream.AckExplicitPolicy, AckWait: ackWait, MaxAckPending: pullWindow, MaxDeliver: -1, Replicas: d.cfg.Replicas,
			InactiveThreshold: consumerIdleLimit,
		}); err != nil {
			return a, err
		}
	}
	if q.Again && c.CachedInfo().NumAckPending > 0 {
		// Items that were lost with the last connection would otherwise be redelivered only
		// after ackWait.
		if _, err := d.js.ResetConsumer(ctx, streamBox, consumerOf(node)); err != nil {
			d.log.Warn("what a node had not acknowledged comes again later", "after", ackWait, "err", err)
		}
	}
	return answer{Since: c.CachedInfo().Created.UnixNano()}, nil
}
