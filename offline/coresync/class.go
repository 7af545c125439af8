package coresync

import (
	"sync"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// A class is an item's place in the order of downloads, the lowest first.
type class uint8

const (
	classFlash class = iota // also revocations and policies
	classEpoch              // keys that FLASH may need, and purge records of FLASH
	classImmediate
	classControl // certificates and prekeys
	classPriority
	classRoutine
	classLast // routine positions that only an archive still needs, and purge records of positions
	classes
)

// passes reports whether a class crosses a link with a minimum precedence. Keys and
// certificates always do: FLASH cannot be written or read without them.
func (c class) passes(minimum bundle.Precedence) bool {
	return minimum <= [classes]bundle.Precedence{
		classFlash: bundle.Flash, classEpoch: bundle.Flash, classImmediate: bundle.Immediate, classControl: bundle.Flash, classPriority: bundle.Priority,
	}[c]
}

// staleAfter is the age at which a live position is no longer worth the link.
const staleAfter = time.Hour

// head returns header and hop part of a bundle or purge record, and zero values for a chunk.
func (it Item) head() (h bundle.Header, hop bundle.Hop) {
	switch {
	case it.Purge != nil:
		return it.Purge.Header, it.Purge.Hop
	case it.Bundle != nil:
		return it.Bundle.Header, it.Bundle.Hop
	}
	return h, hop
}

// class never puts a purge record before its bundle, which an archive must get first.
func (it Item) class() class {
	switch h, _ := it.head(); {
	case it.Purge == nil && (h.Precedence == bundle.Flash || it.urgentControl()):
		return classFlash
	case h.Precedence == bundle.Flash, h.Kind == bundle.KindEpoch:
		return classEpoch
	case h.Kind == bundle.KindControl:
		return classControl
	case h.Precedence == bundle.Immediate:
		return classImmediate
	case h.Precedence == bundle.Priority:
		return classPriority
	case h.Flags&bundle.FlagLive != 0 && (it.Purge != nil || !isPosition(h)):
		return classLast
	}
	return classRoutine
}

func (it Item) urgentControl() bool {
	return it.Urgent && it.Bundle != nil && it.Bundle.Header.Kind == bundle.KindControl
}

// lifeLeft is how much longer the core keeps an item.
func (it Item) lifeLeft() time.Duration {
	h, hop := it.head()
	life := h.Lifetime
	if it.Bundle != nil && isPosition(h) && h.Precedence < bundle.Flash {
		life = min(life, staleAfter)
	}
	return min(life-aged(hop, it.Aged).AgeDuration(), boxAge)
}

// isPosition is true of a live position that no archive needs.
func isPosition(h bundle.Header) bool {
	return h.Kind == bundle.KindMessage && h.Flags&(bundle.FlagLive|bundle.FlagArchive) == bundle.FlagLive
}

// purgeable reports whether a purge record deletes such a bundle at the core. The purge
// keys of control objects are not secret, and an archive may not have read its copy yet.
func purgeable(h bundle.Header) bool {
	return h.Kind != bundle.KindControl && h.Flags&bundle.FlagArchive == 0
}

// A seriesID names the live positions that replace each other (mesh/PROTOCOL.md 3a).
type seriesID struct {
	tag   identity.Tag
	first bundle.PurgeKey
}

func seriesOf(h bundle.Header) (id seriesID, ok bool) {
	return seriesID{h.Tag, h.Serial.Back(1).Key}, isPosition(h) && h.Serial.Number > 0
}

// releasedKey returns the purge key of the position h, if newest releases it.
func releasedKey(newest bundle.Serial, h bundle.Header) (key bundle.PurgeKey, ok bool) {
	key = newest.Back(h.Serial.Number + 1).Key
	return key, newest.Number > h.Serial.Number && key.Commit(h.Tag) == h.Commitment
}

// maxSeries bounds an edge's seriesSeen. Forgetting costs one purge record a series.
const maxSeries = 4096

// seriesSeen has the newest position of each series that is at the core or on its way there.
type seriesSeen struct {
	mu     sync.Mutex
	newest map[seriesID]bundle.Serial
}

// note records a position, and reports whether a later one has replaced it.
func (s *seriesSeen) note(h bundle.Header) (replaced bool) {
	id, ok := seriesOf(h)
	if !ok {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.newest == nil || len(s.newest) >= maxSeries {
		s.newest = map[seriesID]bundle.Serial{}
	}
	if h.Serial.Number > s.newest[id].Number {
		s.newest[id] = h.Serial
	}
	_, replaced = releasedKey(s.newest[id], h)
	return replaced
}
