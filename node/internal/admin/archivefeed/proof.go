package archivefeed

import (
	"context"
	"maps"
	"slices"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/compliance"
)

// lackingAfter is how long a listed message may be in transit before it is reported as missing.
const lackingAfter = 10 * time.Minute

// prove records that the archive has all messages of a list. Its period is dated by this node's
// clock and the list's age, and ends no later than its node says.
func (rc *receiver) prove(ctx context.Context, a *account, p *peer, l *list, age time.Duration) error {
	if _, valid := rc.d.Roster.Node(p.node); !valid {
		return nil // a captured node can list whatever it likes
	}
	now := rc.d.Now()
	next := p.peerRecord
	next.Runs = l.extend(next.Runs, now.Add(-age).Unix())
	if err := rc.d.Store.Commit(ctx, put(peerKey(a.user, p.node), next)); err != nil {
		return err
	}
	p.peerRecord, p.provenAt = next, now
	return nil
}

// extend adds a list that was made at a time by this node's clock to the runs of its node. If that
// clock is behind, the period would reach back over earlier messages, which may be missing. So
// unless the list is the node's first, the period begins no earlier than the node says.
func (l *list) extend(runs []compliance.Run, made int64) []compliance.Run {
	run := l.run(made)
	if l.First > 0 || len(runs) > 0 {
		run.From = max(run.From, int64(l.Until)-int64(l.Span))
	}
	return joinNewest(maxRuns, runs, run)
}

// Proofs tells an archive user who is logged in for which periods the archiver has written all
// messages of each node. It first opens the copies that are due, so that a short session gets them too.
func (s *Service) Proofs(ctx context.Context, user identity.UserID) ([]compliance.NodeProof, error) {
	rc, inbox := s.receiver, s.d.Inbox(user)
	if inbox == nil {
		return nil, chat.ErrLocked
	}
	_ = rc.tick(ctx, s.d.Agent.Elapsed(), false, nil) // Run repeats it and logs the failure; what is proven stays true
	rc.mu.Lock()
	defer rc.mu.Unlock()
	unwritten, err := inbox.OldestUnwritten()
	if err != nil {
		return nil, err
	}
	proofs := map[identity.NodeID]*compliance.NodeProof{}
	for _, n := range s.d.Roster.Nodes() {
		proofs[n.ID] = &compliance.NodeProof{EarlierRelease: s.runsEarlierRelease(n.Subject)}
	}
	if a := rc.accounts[user]; a != nil {
		a.describe(proofs, s.d.Agent.Elapsed(), unwritten)
	}
	var out []compliance.NodeProof
	for _, id := range slices.SortedFunc(maps.Keys(proofs), identity.NodeID.Compare) {
		p := proofs[id]
		p.ID, p.Name = id.String(), s.d.NameOf(id)
		out = append(out, *p)
	}
	return out, nil
}

// describe adds what is known of each peer. Unwritten is when the oldest entry of the archiver's queue arrived.
func (a *account) describe(proofs map[identity.NodeID]*compliance.NodeProof, now time.Duration, unwritten time.Time) {
	for id, p := range a.peers {
		if unwritten.IsZero() || unwritten.After(p.provenAt) {
			p.written = p.Runs
		}
		if proofs[id] == nil {
			proofs[id] = &compliance.NodeProof{Removed: true}
		}
		proofs[id].Runs, proofs[id].Heard = p.written, len(p.Runs) > 0
		proofs[id].Expired = p.Expired
	}
	for _, w := range a.waiting {
		proof := proofs[w.peer.node]
		if proof == nil {
			continue
		}
		proof.Heard = true
		if now-w.since >= lackingAfter {
			proof.Lacking += w.absent
		}
	}
}

// runsEarlierRelease reports whether the user for whom a node was issued has published keys
// that say so. Of other nodes it is not known.
func (s *Service) runsEarlierRelease(subject []byte) bool {
	if len(subject) != len(identity.UserID{}) {
		return false
	}
	user := identity.UserID(subject)
	devices := s.d.People.Devices(user)
	return len(devices) == 1 && len(devices[0].Prekeys) > 0 && !s.d.People.Understands(user, uint64(content.KindArchiveFeed))
}
