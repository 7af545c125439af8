package mesh

import (
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/routing"
)

// carryLink is the routing state of one link.
type carryLink struct {
	asked       map[uint32]Time         // when the neighbour was asked for its lead, by tag hash
	leads       map[uint32]routing.Lead // its answers
	here        map[ref]bool            // its invitations that were accepted and await their replicas
	invited     map[ref]invitation      // invitations sent to it
	spare       Time                    // until when another path to the neighbour is assumed
	queryTokens bucket
}

// An invitation to carry something is open until it is answered.
type invitation struct {
	until Time // counts as long, and takes the place of one to somebody else
	again Time // not before this; never while it is open
	sent  bool // the bundle was sent again, as the neighbour did not know it
}

// leadTo says how near this node is to the nodes that read a tag: by how much of
// the recent time it was linked to one of them. Who takes everything may be a
// gateway with no reader behind it.
func (rt *router) leadTo(hash uint32) routing.Lead {
	lead, ok := rt.near[hash]
	if !ok {
		lead = rt.findLead(hash)
		rt.near[hash] = lead
	}
	return lead
}

func (rt *router) findLead(hash uint32) (best routing.Lead) {
	for _, p := range rt.links.others() {
		if p.links > 0 {
			continue // it answers a query, unless it is an author that has not asked yet
		}
		if !p.allTags && p.serves(hash) && !rt.writes(p, hash) {
			best = max(best, p.together.Lead(rt.env.now.secs()))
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

func (rt *router) noteAuthor(p *peer, t identity.Tag) {
	if hash := rt.tags.hash(t); p.serves(hash) && len(rt.queries.authors) < maxPaths {
		rt.queries.authors[hash] = author{p, rt.env.now}
	}
}

func (rt *router) forgetAuthor(e *entry) {
	if len(rt.queries.authors) > 0 {
		delete(rt.queries.authors, rt.tags.hash(e.tag))
	}
}

func (rt *router) writes(p *peer, hash uint32) bool { return rt.queries.authors[hash].peer == p }

// askLeads asks neighbours how near they are to the readers of what is carried
// here, for some at a time. Nobody is told of a tag that no copy here waits for.
func (rt *router) askLeads(tags []identity.Tag) {
	for l := range rt.links.ready() {
		if !l.supports(featureRoute) || !l.agrees() {
			continue
		}
		rt.on(l).forget(rt.env.now, leadLife(l.info.Class))
		f := leadsFrame{Ask: true}
		for _, t := range tags {
			hash := rt.tags.hash(t)
			if _, ok := rt.on(l).asked[hash]; ok {
				continue
			}
			if len(f.Items) == maxQueries {
				break
			}
			rt.on(l).asked[hash] = rt.env.now
			f.Items = append(f.Items, leadItem{hash, rt.leadTo(hash)})
		}
		if len(f.Items) > 0 {
			l.send(f)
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
func (rt *router) receivedLeads(l *link, f leadsFrame) {
	ls := rt.on(l)
	if rt.env.cfg.Opsec || !l.agrees() {
		return
	}
	if !f.Ask {
		for _, x := range f.Items {
			_, asked := ls.asked[x.Tag]
			if _, told := ls.leads[x.Tag]; !asked || told {
				rt.env.drop(DropUnexpected)
				continue
			}
			ls.leads[x.Tag] = x.Lead
			rt.spreadSoon()
		}
		return
	}
	if !ls.queryTokens.take(rt.env.now, Rate{Bundles: queryMinute, Bytes: 1}, 0) {
		rt.env.drop(DropQuery)
		return
	}
	var answer leadsFrame
	for _, x := range f.Items {
		if lead := rt.leadTo(x.Tag); lead.Better(x.Lead) {
			answer.Items = append(answer.Items, leadItem{x.Tag, lead})
		}
	}
	if len(answer.Items) > 0 {
		l.send(answer)
	}
}
