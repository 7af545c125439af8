package archivefeed

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/compliance"
)

const (
	maxPeers = 8192 // nodes of one archive user
	maxRuns  = 32   // of one node; the audit log keeps the earlier ones
	// settle is how long an incomplete list waits for messages that travel beside it, before they are requested.
	settle = 4 * time.Second
	// maxPause is the longest time between two looks at a waiting note.
	maxPause = 2 * time.Minute
)

// A receiver answers the lists for the archive users of this node.
type receiver struct {
	d       *Deps
	mailbox *mailbox

	mu       sync.Mutex
	accounts map[identity.UserID]*account // nil until they are loaded
}

// An account is one archive user of this node, present or former.
type account struct {
	user  identity.UserID
	peers map[identity.NodeID]*peer
	byTag map[identity.Tag]*peer

	inbox   Inbox              // nil while the user is locked; the rest is then empty
	userKey identity.PublicKey // the inbox's, at the last tick
	waiting map[bundle.ID]*waitingNote
	skipped bool // notes did not fit into waiting
	arrival uint64
	swept   time.Duration
}

// A peer is a node that may send lists.
type peer struct {
	peerRecord
	node     identity.NodeID
	keys     *pair // nil while the user is locked
	userKeys *pair // of the stream to the user's key; nil while the session lacks that key

	provenAt time.Time        // when Runs last grew, or the node started
	written  []compliance.Run // Runs, as far as the archiver has written their messages
}

// deriveKeys computes the missing keys and their tags. It fails only if the user is locked, or
// the node's key is no point.
func (p *peer) deriveKeys(a *account) {
	if p.keys == nil {
		if shared, err := a.inbox.SharedSecret(p.node); err == nil {
			p.keys = new(newPair(shared, p.node, a.inbox.Device()))
			p.Tag = p.keys.toArchive.tag
		}
	}
	if p.userKeys == nil && a.userKey != (identity.PublicKey{}) {
		if shared, err := a.inbox.UserSecret(p.node); err == nil {
			p.userKeys = new(newPair(shared, p.node, a.userKey))
			p.UserTag = p.userKeys.toArchive.tag
		}
	}
}

// keysOf returns the keys for one of the peer's tags, or nil.
func (p *peer) keysOf(tag identity.Tag) *pair {
	if tag == p.UserTag {
		return p.userKeys
	}
	return p.keys
}

// A waitingNote is a list with absent messages, or copies that cannot be opened yet. The agent holds its bundle.
type waitingNote struct {
	id      bundle.ID
	peer    *peer
	keys    *pair
	arrival uint64 // orders them
	since   time.Duration
	due     time.Duration

	list     bool
	absent   int           // messages of the list, at the last look
	asked    lastRequest   // for the list
	unopened []chat.CopyID // of the copies, at the last look
}

func newReceiver(d *Deps, m *mailbox) *receiver { return &receiver{d: d, mailbox: m} }

func (rc *receiver) tick(ctx context.Context, now time.Duration, changed bool, arrived []mesh.Arrived) error {
	rc.mu.Lock()
	defer rc.mu.Unlock()
	if err := rc.load(); err != nil {
		return err
	}
	for _, r := range rc.d.Named.Readers() {
		if rc.d.Inbox(r.User) != nil {
			rc.account(r.User)
		}
	}
	var failure error
	for user, a := range rc.accounts {
		failure = cmp.Or(failure, rc.follow(ctx, now, a, changed))
		if a.inbox != nil {
			a.take(now, arrived)
			failure = cmp.Or(failure, rc.answerDue(ctx, now, a))
		}
		if len(a.peers) == 0 {
			delete(rc.accounts, user)
		}
	}
	return failure
}

func (rc *receiver) account(user identity.UserID) *account {
	if rc.accounts[user] == nil {
		rc.accounts[user] = &account{user: user, peers: map[identity.NodeID]*peer{}, byTag: map[identity.Tag]*peer{}}
	}
	return rc.accounts[user]
}

// load reads the peers, once, and watches their tags.
func (rc *receiver) load() error {
	if rc.accounts != nil {
		return nil
	}
	rc.accounts = map[identity.UserID]*account{}
	var tags []identity.Tag
	const userSize = len(identity.UserID{})
	err := each(rc.d.Store, prefixPeer, func(key []byte, r peerRecord) {
		if len(key) != userSize+len(identity.NodeID{}) {
			return
		}
		a, p := rc.account(identity.UserID(key)), &peer{peerRecord: r, node: identity.NodeID(key[userSize:]), provenAt: rc.d.Now()}
		a.peers[p.node] = p
		for _, tag := range p.tags() {
			a.byTag[tag] = p
			tags = append(tags, tag)
		}
	})
	if err != nil {
		rc.accounts = nil
		return err
	}
	rc.mailbox.watch(tags, nil)
	return nil
}

// follow takes in a login, a logout, and changes of the roster and the policies.
func (rc *receiver) follow(ctx context.Context, now time.Duration, a *account, changed bool) error {
	inbox := rc.d.Inbox(a.user)
	loggedIn := inbox != nil && inbox != a.inbox
	if inbox != a.inbox {
		a.inbox, a.waiting = inbox, map[bundle.ID]*waitingNote{}
		for _, p := range a.peers {
			p.keys, p.userKeys = nil, nil
		}
	}
	if inbox == nil {
		return nil
	}
	if key := inbox.UserKey(); key != a.userKey { // a further login has brought it
		a.userKey, loggedIn = key, true
	}
	again := loggedIn || a.skipped && len(a.waiting) < maxArrived/2
	var err error
	if loggedIn || changed || now-a.swept >= 24*time.Hour {
		a.swept = now
		err = rc.updatePeers(ctx, now, a)
	}
	if again {
		a.skipped = false
		a.take(now, rc.held(a))
		rc.mailbox.watch(slices.Collect(maps.Keys(a.byTag)), nil) // delivers those that held leaves out
	}
	return err
}

// held lists the notes for an account that the agent holds, except those that have just come directly.
func (rc *receiver) held(a *account) (notes []mesh.Arrived) {
	rc.d.Agent.Each(mesh.StateHeld, func(id bundle.ID, tag identity.Tag) {
		if a.byTag[tag] != nil {
			notes = append(notes, mesh.Arrived{ID: id, Tag: tag})
		}
	})
	return notes
}

// updatePeers has a peer with keys for each node of the roster. A node that has left it stays
// for as long as its copies can be in transit.
func (rc *receiver) updatePeers(ctx context.Context, now time.Duration, a *account) error {
	valid := map[identity.NodeID]bool{}
	if slices.ContainsFunc(rc.d.Named.Readers(), func(r chat.ArchiveReader) bool { return r.User == a.user }) {
		for _, n := range rc.d.Roster.Nodes() {
			valid[n.ID] = true
			if a.peers[n.ID] == nil && len(a.peers) < maxPeers {
				a.peers[n.ID] = &peer{node: n.ID}
			}
		}
	}
	var ops []chat.Op
	var add, remove []identity.Tag
	for id, p := range a.peers {
		before, gone := p.tags(), p.Gone
		p.deriveKeys(a)
		after := p.tags()
		if valid[id] {
			p.Gone = 0
		} else {
			p.Gone = cmp.Or(p.Gone, now)
		}
		switch {
		case p.Gone > 0 && now-p.Gone > 2*rc.d.MaxLife:
			delete(a.peers, id)
			ops = append(ops, del(peerKey(a.user, id)))
			after = nil
		case p.Gone != gone || !slices.Equal(before, after):
			ops = append(ops, put(peerKey(a.user, id), p.peerRecord))
		}
		for _, tag := range before {
			if !slices.Contains(after, tag) {
				delete(a.byTag, tag)
				remove = append(remove, tag)
			}
		}
		for _, tag := range after {
			if !slices.Contains(before, tag) {
				a.byTag[tag] = p
				add = append(add, tag)
			}
		}
	}
	rc.mailbox.watch(add, remove)
	return commitAll(ctx, rc.d.Store, ops)
}

// take adds the notes that have arrived for the account to those that wait.
func (a *account) take(now time.Duration, arrived []mesh.Arrived) {
	for _, ev := range arrived {
		p := a.byTag[ev.Tag]
		switch {
		case p == nil || p.keysOf(ev.Tag) == nil || a.waiting[ev.ID] != nil:
		case len(a.waiting) >= maxArrived:
			a.skipped = true
		default:
			a.arrival++
			a.waiting[ev.ID] = &waitingNote{id: ev.ID, peer: p, keys: p.keysOf(ev.Tag), arrival: a.arrival, since: now, due: now}
		}
	}
}

// answerDue looks at the notes that are due, and then at the lists of the nodes whose copies were opened or are new.
func (rc *receiver) answerDue(ctx context.Context, now time.Duration, a *account) (failure error) {
	opened := map[*peer]bool{}
	for _, due := range []func(*waitingNote) bool{
		func(w *waitingNote) bool { return w.due <= now },
		func(w *waitingNote) bool { return w.list && opened[w.peer] },
	} {
		notes := slices.DeleteFunc(slices.Collect(maps.Values(a.waiting)), func(w *waitingNote) bool { return !due(w) })
		slices.SortFunc(notes, func(v, w *waitingNote) int { return cmp.Compare(v.arrival, w.arrival) })
		for _, w := range notes {
			done, err := rc.answer(ctx, now, a, w)
			failure = cmp.Or(failure, err)
			w.due = now + min(max(settle, (now-w.since)/2), maxPause)
			if done && err == nil {
				delete(a.waiting, w.id)
			}
			if news := done || w.since == now; news && !w.list {
				opened[w.peer] = true
			}
		}
	}
	return failure
}

// answer handles one note, and reports whether nothing is left to do for it.
func (rc *receiver) answer(ctx context.Context, now time.Duration, a *account, w *waitingNote) (done bool, err error) {
	from := w.keys.toArchive
	b, n, ok, err := rc.mailbox.read(ctx, from, w.id)
	switch {
	case !ok:
		return true, err
	case n.List != nil:
		w.list = true
		done, err = rc.checkList(ctx, now, a, w, b, n.List)
	case n.Copies != nil:
		done, err = w.openCopies(ctx, a.inbox, b, keyedCopies{Copies: n.Copies})
	case n.Keyed != nil:
		done, err = w.openCopies(ctx, a.inbox, b, *n.Keyed)
	case n.Sealed != nil:
		done, err = w.openSealed(ctx, a.inbox, b, n.Sealed)
	default:
		return true, nil // of a later release, which will find it again
	}
	if !done || err != nil {
		return false, err
	}
	return true, rc.d.Agent.Purge(ctx, from.receipt(b))
}
