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

// Which mailboxes a node reads. Only what changes crosses the line: the servers
// know the rest, and a digest shows that they mean the same.

const digestBytes = 8

// Watch tells the core which mailboxes this node reads. The core delivers what
// came into one after it was told of it, but nothing from before since, by its
// own clock: if that is another time than at the last Watch, there is a gap.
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
	told := e.told
	e.mu.Unlock()
	a := answer{Verdict: verdictAbsent}
	// The core may have m already: from a run before this one, or its answer was lost.
	for _, was := range []*Mailboxes{told, &m} {
		if was != nil && err == nil && a.Verdict == verdictAbsent {
			a, err = s.ask(ctx, change(*was, m))
		}
	}
	// A core that has neither was restored, and has not delivered from mailboxes that were added since.
	restored := told != nil && err == nil && a.Verdict == verdictAbsent
	if errors.Is(err, errOldService) || err == nil && a.Verdict == verdictAbsent {
		a, err = s.ask(ctx, question{Ask: askBoxes, Tags: packTags(slices.Clone(m.Tags)), Purges: packTags(slices.Clone(m.Purges)), Again: m.Again})
	}
	if err != nil {
		return since, err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.told = &Mailboxes{Tags: slices.Clone(m.Tags), Purges: m.Purges}
	if restored {
		return time.Now(), nil
	}
	return time.Unix(0, a.Since), nil
}

// change asks for m, if the core has was.
func change(was, m Mailboxes) question {
	return question{
		Ask: askChange, Was: digest(filters(was.Tags, was.Purges)), Again: m.Again,
		Tags: packTags(without(m.Tags, was.Tags)), Purges: packTags(without(m.Purges, was.Purges)),
		Left: packTags(without(was.Tags, m.Tags)), LeftP: packTags(without(was.Purges, m.Purges)),
	}
}

// without are the tags that others do not have.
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

// filters are the subjects of a list of mailboxes; there is always one, as
// none at all would stand for everything.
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

// readFilters is the way back.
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

// digest is of filters in order, each with a line's end.
func digest(filters []string) []byte {
	sum := sha256.Sum256([]byte(strings.Join(filters, "\n") + "\n"))
	return sum[:digestBytes]
}

// boxes changes what a node's consumer delivers. It delivers what comes from now
// on; what lies there already the node finds in a list. The answer tells when the
// consumer was made.
func (d *MailboxService) boxes(ctx context.Context, node string, q question) (a answer, err error) {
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
		// A busy server describes a consumer that it has yet to create, and that would skip mail until then.
		if group := c.CachedInfo().Cluster; c.CachedInfo().Config.Replicas > 1 && (group == nil || group.Leader == "") {
			return a, errors.New("the node's consumer has no leader yet")
		}
		now := c.CachedInfo().Config
		if now.FilterSubject != "" {
			now.FilterSubjects = []string{now.FilterSubject}
		}
		slices.Sort(now.FilterSubjects)
		if string(digest(now.FilterSubjects)) != string(q.Was) {
			return answer{Verdict: verdictAbsent}, nil
		}
		t, p := readFilters(now.FilterSubjects)
		tags, purges = append(without(t, unpackTags(q.Left)), tags...), append(without(p, unpackTags(q.LeftP)), purges...)
		if now.InactiveThreshold != forgetNode || !slices.Equal(filters(tags, purges), now.FilterSubjects) {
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
			InactiveThreshold: forgetNode,
		}); err != nil {
			return a, err
		}
	}
	if q.Again && c.CachedInfo().NumAckPending > 0 {
		// What a cut has swallowed would come again after ackWait only.
		if _, err := d.js.ResetConsumer(ctx, streamBox, consumerOf(node)); err != nil {
			d.log.Warn("what a node had not acknowledged comes again later", "after", ackWait, "err", err)
		}
	}
	return answer{Since: c.CachedInfo().Created.UnixNano()}, nil
}
