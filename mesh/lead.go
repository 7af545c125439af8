package mesh

import (
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/routing"
)

// carryLink is what a link knows of carrying for others.
type carryLink struct {
	asked   map[uint32]Time         // tags, by hash, whose lead the neighbour was asked for
	leads   map[uint32]routing.Lead // what it told
	here    map[ref]bool            // invitations it made that were accepted, until it gives its replicas
	invited map[ref]invitation      // what it was invited to carry
}

// An invitation to carry something is open until it is answered.
type invitation struct {
	until Time // counts as long, and takes the place of one to somebody else
	again Time // not before this; never while it is open
	sent  bool // the bundle was sent again, as the neighbour did not know it
}

func newCarryLink() carryLink {
	return carryLink{asked: map[uint32]Time{}, leads: map[uint32]routing.Lead{}, invited: map[ref]invitation{}, here: map[ref]bool{}}
}

// shared notes that replicas have just gone over the link and that the neighbour has some:
// to an invitation it would say no.
func (c *carryLink) shared(now Time, at ref) {
	if inv := c.invited[at]; inv.again != never {
		inv.again = now.Add(refusedFor)
		c.invited[at] = inv
	}
}

// routes reports whether the neighbour understands LEADS and CARRY.
func (l *link) routes() bool { return l.remote.Features&featureRoute != 0 }

// routes reports whether both ends do. A stick does not: it takes what it has room
// for, and is gone when nothing moves.
func (m *Machine) routes(l *link) bool { return l.routes() && m.features()&featureRoute != 0 }

// leadTo says how near this node is to the nodes that read a tag: by how much of
// the recent time it was linked to one of them. Who takes everything may be a
// gateway with no reader behind it.
func (m *Machine) leadTo(hash uint32) routing.Lead {
	lead, ok := m.near[hash]
	if !ok {
		lead = m.findLead(hash)
		m.near[hash] = lead
	}
	return lead
}

func (m *Machine) findLead(hash uint32) (best routing.Lead) {
	for _, p := range m.peers[1:] {
		if p.links > 0 {
			continue // it answers a query, unless it is an author that has not asked yet
		}
		if !p.allTags && p.serves(hash) && !m.writes(p, hash) {
			best = max(best, p.together.Lead(m.now.secs()))
		}
	}
	return best
}

// authorLife is how long an author is remembered: by then a lead to it has faded.
const authorLife = 8 * time.Hour

// An author is the neighbour that last asked for the way to a tag which it serves
// itself. Until a purge record comes, mail with that tag is on its way from there.
type author struct {
	peer *peer
	at   Time
}

func (m *Machine) noteAuthor(p *peer, t identity.Tag) {
	if hash := m.tags.hash(m, t); p.serves(hash) && len(m.queries.authors) < maxPaths {
		m.queries.authors[hash] = author{p, m.now}
	}
}

func (m *Machine) forgetAuthor(e *entry) {
	if len(m.queries.authors) > 0 {
		delete(m.queries.authors, m.tags.hash(m, e.tag))
	}
}

func (m *Machine) writes(p *peer, hash uint32) bool { return m.queries.authors[hash].peer == p }

// askLeads asks neighbours how near they are to the readers of what is carried
// here, for some at a time. Nobody is told of a tag that no copy here waits for.
func (m *Machine) askLeads(tags []identity.Tag) {
	for _, l := range m.slots {
		if l == nil || !l.ready || !m.routes(l) || !m.agrees(l) {
			continue
		}
		l.carry.forget(m.now, leadLife(l.info.Class))
		f := leadsFrame{Ask: true}
		for _, t := range tags {
			hash := m.tags.hash(m, t)
			if _, ok := l.carry.asked[hash]; ok {
				continue
			}
			if len(f.Items) == maxQueries {
				break
			}
			l.carry.asked[hash] = m.now
			f.Items = append(f.Items, leadItem{hash, m.leadTo(hash)})
		}
		if len(f.Items) > 0 {
			m.send(l, f)
		}
	}
}

// leadLife is how long a neighbour's lead is believed. On a radio a file needs every
// chance that there is.
func leadLife(c cla.Class) time.Duration {
	if c == cla.Radio {
		return pathLife
	}
	return 2 * pathLife
}

// forget ends what a neighbour told some time ago: it says nothing of a tag to whose
// readers it is no longer nearer.
func (c *carryLink) forget(now Time, life time.Duration) {
	for hash, at := range c.asked {
		if now >= at.Add(life) {
			delete(c.asked, hash)
			delete(c.leads, hash)
		}
	}
}

// receivedLeads answers where this node is nearer, or takes such an answer.
func (m *Machine) receivedLeads(l *link, f leadsFrame) {
	if m.cfg.Opsec || !m.agrees(l) {
		return
	}
	if !f.Ask {
		for _, x := range f.Items {
			_, asked := l.carry.asked[x.Tag]
			if _, told := l.carry.leads[x.Tag]; !asked || told {
				m.drop(DropUnexpected)
				continue
			}
			l.carry.leads[x.Tag] = x.Lead
			m.queries.spreadSoon(m)
		}
		return
	}
	if !l.queryTokens.take(m.now, Rate{Bundles: queryMinute, Bytes: 1}, 0) {
		m.drop(DropQuery)
		return
	}
	var answer leadsFrame
	for _, x := range f.Items {
		if lead := m.leadTo(x.Tag); lead.Better(x.Lead) {
			answer.Items = append(answer.Items, leadItem{x.Tag, lead})
		}
	}
	if len(answer.Items) > 0 {
		m.send(l, answer)
	}
}
