package border

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/federation"
	"outrider/store"
)

// A bundle (an encrypted message) is addressed only by a tag, which changes with the
// conversation's key. Only the conversation's members know its tags, so the federation gateway
// cannot tell which bundles are for another network. A node that encrypts for another network
// therefore sends the tag to the gateway, in a small bundle called a note. The gateway then
// "serves" that tag: it collects the tag's bundles as a recipient's node would, and forwards
// them.

const (
	// noteEvery is how often the note for a tag in use is repeated.
	noteEvery = time.Hour
	// maxTags is how many tags a gateway serves for one network.
	maxTags = 16384
	// bucketTags stores the served tags. The key is network || tag. The value is the expiry, in
	// seconds of the agent's Elapsed.
	bucketTags = "border-tags"
)

// A note is identified by the tag that it is addressed to, and the tag that it names.
type note struct{ to, tag identity.Tag }

// noteTag returns the tag to which notes for an agreement are addressed.
func noteTag(p federation.Pact) identity.Tag {
	home := p.Ours.Root.ID()
	key := identity.Derive(p.TagKey(), identity.LabelBorderTag, home[:])
	return identity.Tag(key[:8])
}

// Cross implements chat.Partners. It sends a note that asks the gateway to forward the tag's
// bundles to p's network, unless such a note was sent within noteEvery.
func (b *Border) Cross(ctx context.Context, p *chat.Partner, tag identity.Tag) error {
	l := b.currentView().with(p.Abroad.Network)
	if l == nil {
		return chat.ErrAbroad
	}
	n, now := note{noteTag(l.Pact), tag}, b.Now()
	b.mu.Lock()
	last, told := b.noted[n]
	b.mu.Unlock()
	if told && now.Sub(last) < noteEvery {
		return nil
	}
	var key bundle.PurgeKey // a bundle can be purged (deleted from the mesh) only with this key; it is discarded, because another gateway may need the note
	rand.Read(key[:])
	unit, err := bundle.New(bundle.Header{
		Version: bundle.Version, Tag: n.to, Precedence: bundle.Priority, Lifetime: b.maxDelay(), Commitment: key.Commit(n.to), Kind: bundle.KindMessage,
	}, tag[:], 0)
	if err == nil {
		err = b.Agent.Submit(ctx, unit, mesh.SubmitOptions{NoReceipt: true})
	}
	if errors.Is(err, mesh.ErrFull) || errors.Is(err, mesh.ErrStoreFull) {
		return fmt.Errorf("%w: %v", chat.ErrFull, err)
	} else if err != nil {
		return err
	}
	b.Wake()
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.noted, func(_ note, at time.Time) bool { return now.Sub(at) >= noteEvery })
	b.noted[n] = now
	return nil
}

// served holds the tags whose bundles are forwarded to other networks.
type served struct {
	b *Border

	mu    sync.Mutex
	notes map[identity.Tag]identity.NetworkID // the tags at which notes arrive
	tags  map[identity.Tag]serving            // the tags that notes have named
	count map[identity.NetworkID]int          // the number of served tags for each network
}

// A serving holds a served tag's destination network, and its expiry by the agent's Elapsed.
type serving struct {
	to    identity.NetworkID
	until time.Duration
}

func (s serving) key(tag identity.Tag) string { return string(s.to[:]) + string(tag[:]) }

func loadServed(b *Border) (*served, error) {
	s := &served{b: b, notes: map[identity.Tag]identity.NetworkID{}, tags: map[identity.Tag]serving{}, count: map[identity.NetworkID]int{}}
	for kv, err := range b.Store.List(bucketTags, "") {
		if err != nil {
			return nil, fmt.Errorf("read its tags: %w", err)
		}
		if key := []byte(kv.Key); len(key) == 40 && len(kv.Value) == 8 {
			to := identity.NetworkID(key)
			s.tags[identity.Tag(key[32:])] = serving{to, time.Duration(binary.BigEndian.Uint64(kv.Value)) * time.Second}
			s.count[to]++
		}
	}
	b.Watch(slices.Collect(maps.Keys(s.tags)), nil)
	return s, nil
}

// listen watches the note tags of exactly these agreements, and drops served tags that have expired.
func (s *served) listen(ctx context.Context, links []*link) error {
	notes, now := map[identity.Tag]identity.NetworkID{}, s.b.Agent.Elapsed()
	var add, remove []identity.Tag
	var ops []store.Op
	s.mu.Lock()
	for _, l := range links {
		for _, t := range l.notes {
			notes[t] = l.network()
			if s.notes[t].IsZero() {
				add = append(add, t)
			}
		}
	}
	for t := range s.notes {
		if notes[t].IsZero() {
			remove = append(remove, t)
		}
	}
	s.notes = notes
	for t, v := range s.tags {
		if now >= v.until && len(ops) < store.MaxOps {
			remove = append(remove, t)
			ops = append(ops, store.DeleteKV{Bucket: bucketTags, Key: v.key(t)})
			delete(s.tags, t)
			s.count[v.to]--
		}
	}
	s.mu.Unlock()
	if len(add)+len(remove) > 0 {
		s.b.Watch(add, remove)
	}
	if len(ops) == 0 {
		return nil
	}
	return s.b.Store.Commit(ctx, ops...)
}

// networkOf returns the network whose notes are addressed to t, and the network to which
// bundles with tag t are forwarded. Each is zero if there is none.
func (s *served) networkOf(t identity.Tag) (noteNetwork, servedNetwork identity.NetworkID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.notes[t], s.tags[t].to
}

func (s *served) of(network identity.NetworkID) (tags []identity.Tag) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for t, v := range s.tags {
		if v.to == network {
			tags = append(tags, t)
		}
	}
	return tags
}

// take starts serving the tag that a note names. If the limit on tags is reached, the note
// stays unconsumed, so that the agent reports it again when the node next starts.
func (s *served) take(ctx context.Context, to identity.NetworkID, id bundle.ID) (tag identity.Tag, err error) {
	unit, err := s.b.Agent.Load(ctx, id)
	if err != nil {
		return tag, err
	}
	if len(unit.Payload) == len(tag) {
		tag = identity.Tag(unit.Payload)
		v := serving{to, s.b.Agent.Elapsed() + s.b.maxDelay() + 2*noteEvery}
		s.mu.Lock()
		old, known := s.tags[tag]
		full := !known && s.count[to] >= maxTags
		s.mu.Unlock()
		if full || known && old.to != to {
			return tag, fmt.Errorf("a tag is another network's, or one has more than %d", maxTags)
		}
		if err := s.b.Store.Commit(ctx, store.PutKV{Bucket: bucketTags, Key: v.key(tag), Value: binary.BigEndian.AppendUint64(nil, uint64(v.until/time.Second))}); err != nil {
			return tag, err
		}
		s.mu.Lock()
		_, known = s.tags[tag]
		if !known {
			s.count[to]++
		}
		s.tags[tag] = v
		s.mu.Unlock()
		if !known {
			s.b.Watch([]identity.Tag{tag}, nil)
		}
	}
	return tag, s.b.Agent.Consumed(ctx, []bundle.ID{id})
}
