package envelope

import (
	"errors"
	"iter"
)

// A gapTable has what several chains share of their gaps: how many there are,
// which messages were opened and not accepted, and whose records are behind.
type gapTable struct {
	*base
	stale      map[*chains]bool // whose records list closed gaps
	recent     recent
	unaccepted int
	atMost     int // never less than the gaps of all chains
}

// Accept uses opened messages up: they do not open again once the vault is
// committed. The caller has made them durable. Accepting one twice is no
// error; after an error everything can be accepted again.
func (k *Keyring) Accept(messages ...*Opened) error {
	k.lock()
	defer k.mu.Unlock()
	touched := map[*chains]bool{}
	for _, o := range messages {
		e := k.epochs.byID[o.Epoch]
		if e == nil {
			continue // destroyed meanwhile
		}
		c := e.member(int(o.Slot))
		touched[c] = true
		if err := k.gaps.accept(c, position{o.Slot, o.Index}); err != nil {
			return err
		}
	}
	for c := range touched {
		if err := c.store(k.box, k.rec); err != nil {
			return err
		}
		k.gaps.note(c)
	}
	return nil
}

// note remembers a chain whose record is to be written with the next commit.
func (t *gapTable) note(c *chains) {
	if c.recordStale {
		t.stale[c] = true
	}
}

// versions tells what the records are to be brought up to by a commit.
func (t *gapTable) versions() map[*chains]uint64 {
	versions := make(map[*chains]uint64, len(t.stale))
	for c := range t.stale {
		versions[c] = c.version
	}
	return versions
}

// putRecords writes the records of what has been committed.
func (t *gapTable) putRecords(versions map[*chains]uint64) error {
	for c, v := range versions {
		if c.version != v || !c.recordStale {
			continue // changed while committing: next time
		}
		if err := c.putRecord(t.rec); err != nil {
			return err
		}
		delete(t.stale, c)
	}
	return nil
}

// drop forgets the chains of an epoch that is destroyed.
func (t *gapTable) drop(c *chains) {
	delete(t.stale, c)
	for _, r := range []*ratchet{&c.mail, &c.live} {
		for _, g := range r.gaps {
			if g.opened {
				t.unaccepted--
			}
		}
	}
}

func (t *gapTable) accept(c *chains, at position) error {
	g, ok := c.ratchet(at).gaps[at.counter()]
	if !ok || !g.opened {
		return nil
	}
	if err := c.close(t.box, at); err != nil {
		return err
	}
	t.unaccepted--
	t.recent.add(messageID{c.epoch, at}, recentKey{g.key, g.seen})
	return nil
}

// Refuse takes back that messages were opened: they count as never seen, and
// open again later. It is for what may not be shown yet.
func (k *Keyring) Refuse(messages ...*Opened) {
	k.lock()
	defer k.mu.Unlock()
	for _, o := range messages {
		e := k.epochs.byID[o.Epoch]
		if e == nil {
			continue // destroyed meanwhile
		}
		at := position{o.Slot, o.Index}
		if g := e.member(int(o.Slot)).ratchet(at).gaps[at.counter()]; g != nil && g.opened {
			g.opened = false
			k.gaps.unaccepted--
		}
	}
}

// Forget drops the key that memory keeps of an accepted message to recognise
// clones. Call it when a message is burned.
func (k *Keyring) Forget(o *Opened) {
	k.lock()
	defer k.mu.Unlock()
	k.gaps.recent.forget(messageID{o.Epoch, position{o.Slot, o.Index}})
}

// limit gives up the oldest gaps of a ratchet that has too many, and of
// the member with the most while there are too many over all. added is how
// many there are more now.
func (t *gapTable) limit(c *chains, live bool, added int, all iter.Seq[*chains]) error {
	r := c.ratchet(c.at(live, 0))
	old := r.evictable()
	if err := t.giveUp(c, live, old[:max(0, len(old)-MaxGaps)]); err != nil {
		return err
	}
	if t.atMost += added; t.atMost <= MaxGapsTotal {
		return nil // not worth counting
	}
	total, largest := countGaps(all)
	t.atMost = total
	over := total - t.unaccepted - MaxGapsTotal
	if over <= 0 {
		return nil
	}
	mail, liveGaps := largest.mail.evictable(), largest.live.evictable()
	n := min(over, len(liveGaps)) // positions first: newer ones have replaced them
	return errors.Join(t.giveUp(largest, true, liveGaps[:n]), t.giveUp(largest, false, mail[:min(over-n, len(mail))]))
}

// countGaps counts the gaps of all chains and finds the member with the most.
func countGaps(all iter.Seq[*chains]) (total int, largest *chains) {
	for c := range all {
		n := c.gapCount()
		total += n
		if largest == nil || n > largest.gapCount() {
			largest = c
		}
	}
	return total, largest
}

func (t *gapTable) giveUp(c *chains, live bool, counters []uint32) error {
	err := c.giveUp(t.box, live, counters)
	t.note(c)
	return err
}

// IsLive tells whether an index is of the chain for live positions.
func IsLive(index uint32) bool { return index&liveBit != 0 }

// Received returns what was accepted of others in an epoch.
func (k *Keyring) Received(id EpochID) []ChainRanges { return k.ranges(id, (*ratchet).received) }

// Accepted returns what was accepted of some messages.
func (k *Keyring) Accepted(of ChainRanges) (out []Range) {
	k.lock()
	defer k.mu.Unlock()
	e := k.epochs.byID[of.Epoch]
	if e == nil || int(of.Slot) >= len(e.roster) || e.member(int(of.Slot)).load(k.box) != nil {
		return nil
	}
	for _, have := range e.member(int(of.Slot)).ranges((*ratchet).received) {
		for _, r := range of.Ranges {
			if both := (Range{From: max(r.From, have.From), To: min(r.To, have.To)}); both.From <= both.To {
				out = append(out, both)
			}
		}
	}
	return out
}

// Missing returns what was given up in an epoch: ask its sender for it.
func (k *Keyring) Missing(id EpochID) []ChainRanges {
	return k.ranges(id, func(r *ratchet) []Range { return r.lost })
}

func (k *Keyring) ranges(id EpochID, of func(*ratchet) []Range) (out []ChainRanges) {
	k.lock()
	defer k.mu.Unlock()
	e := k.epochs.byID[id]
	if e == nil {
		return nil
	}
	for slot := range e.roster {
		c := e.member(slot)
		if slot == e.slot || c.load(k.box) != nil {
			continue
		}
		if rs := c.ranges(of); len(rs) > 0 {
			out = append(out, ChainRanges{Epoch: id, Slot: uint16(slot), Ranges: rs})
		}
	}
	return out
}

// ranges gives counters of both ratchets as indexes.
func (c *chains) ranges(of func(*ratchet) []Range) (rs []Range) {
	c.each(func(r *ratchet, live bool) error {
		for _, x := range of(r) {
			rs = append(rs, Range{From: c.at(live, x.From).index, To: c.at(live, x.To).index})
		}
		return nil
	})
	return rs
}
