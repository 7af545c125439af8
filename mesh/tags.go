package mesh

import (
	"encoding/binary"

	"outrider/mesh/reconcile"
)

// Neighbours meet again and again, and seldom serve other tags than the last time. So
// STATE has a digest of the tags that a node remembers of its peer, and a peer that
// finds its own in it sends no TAGS.

// tagsDigest stands for what a TAGS with bit 0 tells.
func tagsDigest(salt reconcile.Salt, hashes []uint32, all, archive bool) uint32 {
	b := append(make([]byte, 0, 1+4*len(hashes)), bitIf(all, 2)|bitIf(archive, 4))
	for _, h := range hashes {
		b = binary.BigEndian.AppendUint32(b, h)
	}
	return uint32(salt.Hash(b))
}

// recalls reports whether both ends of a link remember each other's tags.
func (l *link) recalls(m *Machine) bool { return l.remote.Features&m.features()&featureRecall != 0 }

// greetTags tells a new neighbour what is served here. One that was told the same on
// its last link has the word first.
func (l *link) greetTags(m *Machine) {
	if !m.cfg.Opsec && l.peer.toldTags != m.tags.version {
		m.tellTags(l)
	}
}

// recallTags goes by what both ends remember, when the neighbour's STATE has come.
func (l *link) recallTags(m *Machine) {
	p := l.peer
	if l.recalls(m) && m.agrees(l) {
		if l.tagsVersion == 0 && l.remote.KnownTags == tagsDigest(m.cfg.Salt, m.tags.told, m.tags.all, m.tags.archive) {
			l.tagsTold, l.tagsVersion = m.tags.told, m.tags.version
		}
		if p.allTags || len(p.tags) > 0 {
			l.metReader(m)
		}
	}
	if !m.cfg.Opsec {
		m.tellTags(l)
	}
}

// metReader follows when a neighbour is known to serve some tags.
func (l *link) metReader(m *Machine) {
	m.offerReaders(l)
	for _, f := range m.queries.openFor(m.now, l.peer) {
		m.send(l, f)
	}
}
