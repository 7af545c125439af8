package archivefeed

import (
	"context"
	"slices"

	"outrider/mesh/bundle"
	"outrider/offline/compliance"
)

// A node that gives up copies names their numbers in each list, until the archive confirms one.

// joinNewest joins runs, and keeps the newest of too many.
func joinNewest(limit int, runs []compliance.Run, more ...compliance.Run) []compliance.Run {
	runs = compliance.JoinRuns(slices.Concat(runs, more))
	return runs[max(0, len(runs)-limit):]
}

// listOf returns a page's list, or nil if its record is damaged.
func (s *stream) listOf(pg *page) *list {
	b, err := bundle.Parse(pg.List)
	if err != nil {
		return nil
	}
	n, _ := s.keys.toArchive.open(b)
	return n.List
}

// noteOutcome updates a stream's expired messages for a page that is about to be deleted.
func (sn *sender) noteOutcome(ctx context.Context, s *stream, pg *page) error {
	switch l := s.listOf(pg); {
	case l == nil:
		return nil // the archive still sees that numbers are missing
	case pg.confirmed:
		return sn.ledger.forgetExpired(ctx, s, l.Expired)
	case pg.Count == 0:
		return nil
	default:
		sn.d.Log.Warn("the archive has not confirmed some messages, and their copies are given up", "messages", pg.Count)
		return sn.ledger.addExpired(ctx, s, l.run(int64(l.Until)))
	}
}

func (l *ledger) addExpired(ctx context.Context, s *stream, runs ...compliance.Run) error {
	if len(runs) == 0 {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	r := s.record
	r.Expired = joinNewest(maxExpired, r.Expired, runs...)
	s.expiredUnlisted = true
	return l.write(ctx, s, r)
}

func (l *ledger) forgetExpired(ctx context.Context, s *stream, known []compliance.Run) error {
	if len(known) == 0 {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	r := s.record
	r.Expired = slices.DeleteFunc(slices.Clone(r.Expired), func(run compliance.Run) bool { return slices.Contains(known, run) })
	return l.write(ctx, s, r)
}

// noteExpired stores, at the archive, which messages a node has given up.
func (rc *receiver) noteExpired(ctx context.Context, a *account, p *peer, l *list) error {
	next := p.peerRecord
	next.Expired = joinNewest(maxRuns, p.Expired, l.Expired...)
	if slices.Equal(next.Expired, p.Expired) {
		return nil
	}
	if err := rc.d.Store.Commit(ctx, put(peerKey(a.user, p.node), next)); err != nil {
		return err
	}
	p.peerRecord = next
	return nil
}
