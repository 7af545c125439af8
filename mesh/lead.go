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
	accepted    map[ref]bool            // its invitations that were accepted and await their replicas
	invited     map[ref]invitation      // invitations sent to it
	spare       Time                    // until when another path to the neighbour is assumed
	queryTokens bucket
}

// An invitation asks a neighbour to carry a bundle. It is open until answered.
type invitation struct {
	until Time // until then it counts against the number of open invitations
	again Time // earliest time of the next one; Never while open
	sent  bool // the bundle was sent again, as the neighbour did not know it
}

// leadTo rates this node as a carrier for a tag, by its recent time in contact with a node
// that serves it. Nodes that take everything do not count: they may be gateways without a
// recipient.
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
		if !p.allTags && p.serves(hash) && !rt.isAuthor(p, hash) {
			best = max(best, p.together.Lead(rt.env.now.secs()))
		}
	}
	return best
}

// authorLife is how long an author is remembered: by then a lead to it has faded.
const authorLife = 8 * time.Hour

// An author is the neighbour that last queried a tag which it serves itself. Until a purge
// record arrives, it counts as the sender and not as a recipient.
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

func (rt *router) isAuthor(p *peer, hash uint32) bool { return rt.queries.authors[hash].peer == p }

// askLeads asks neighbours for their leads, a batch at a time. It reveals only tags for which
// a replica waits here.
func (rt *router) askLeads(tags []identity.Tag) {
	for l := range rt.links.ready() {
		if !l.supports(featureRoute) || !l.sameGeneration() {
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

// leadLife returns how long a neighbour's lead is trusted. It is shorter on a radio, where a
// file cannot afford to miss a carrier.
func leadLife(c cla.Class) time.Duration {
	if c == cla.Radio {
		return pathLife
	}
	return 2 * pathLife
}

// forget expires old leads. A neighbour does not report that it has stopped being the better
// carrier.
func (c *carryLink) forget(now Time, life time.Duration) {
	for hash, at := range c.asked {
		if now >= at.Add(life) {
			delete(c.asked, hash)
			delete(c.leads, hash)
		}
	}
}

// receivedLeads answers with the tags for which this node is the better carrier, or records
// such an answer.
func (rt *router) receivedLeads(l *link, f leadsFrame) {
	ls := rt.on(l)
	if rt.env.config.Opsec || !l.sameGeneration() {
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
			rt.spraySoon()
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
