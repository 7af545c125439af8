package router

import (
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

// leadTo rates this node as a carrier for a tag, by its recent time in contact with a node
// that serves it. Nodes that take everything do not count: they may be gateways without a recipient.
func (rt *Router) leadTo(hash uint32) routing.Lead {
	lead, ok := rt.near[hash]
	if !ok {
		lead = rt.findLead(hash)
		rt.near[hash] = lead
	}
	return lead
}

func (rt *Router) findLead(hash uint32) (best routing.Lead) {
	for _, p := range rt.links.Others() {
		if p.Links > 0 {
			continue // it answers a query, unless it is an author that has not asked yet
		}
		if !p.AllTags && p.Serves(hash) && !rt.isAuthor(p, hash) {
			best = max(best, p.Together.Lead(rt.env.Now.Secs()))
		}
	}
	return best
}

// authorLife is how long an author is remembered: by then a lead to it has faded.
const authorLife = 8 * time.Hour

// An author is the neighbour that last queried a tag which it serves itself. Until a purge
// record arrives, it counts as the sender and not as a recipient.
type author struct {
	peer *link.Peer
	at   step.Time
}

func (rt *Router) noteAuthor(p *link.Peer, t identity.Tag) {
	if hash := rt.tags.Hash(t); p.Serves(hash) && len(rt.queries.authors) < maxPaths {
		rt.queries.authors[hash] = author{p, rt.env.Now}
	}
}

func (rt *Router) forgetAuthor(e *index.Entry) {
	if len(rt.queries.authors) > 0 {
		delete(rt.queries.authors, rt.tags.Hash(e.Tag))
	}
}

func (rt *Router) isAuthor(p *link.Peer, hash uint32) bool { return rt.queries.authors[hash].peer == p }

// askLeads asks neighbours for their leads, a batch at a time. It reveals only tags for which
// a replica waits here.
func (rt *Router) askLeads(tags []identity.Tag) {
	for l := range rt.links.Ready() {
		if !l.Supports(frame.FeatureRoute) || !l.SameGeneration() {
			continue
		}
		rt.on(l).forget(rt.env.Now, leadLife(l.Info.Class))
		f := frame.Leads{Ask: true}
		for _, t := range tags {
			hash := rt.tags.Hash(t)
			if _, ok := rt.on(l).asked[hash]; ok {
				continue
			}
			if len(f.Items) == maxQueries {
				break
			}
			rt.on(l).asked[hash] = rt.env.Now
			f.Items = append(f.Items, frame.LeadItem{Tag: hash, Lead: rt.leadTo(hash)})
		}
		if len(f.Items) > 0 {
			l.Send(f)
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

// forget expires old leads. A neighbour does not report that it has stopped being the better carrier.
func (c *linkState) forget(now step.Time, life time.Duration) {
	for hash, at := range c.asked {
		if now >= at.Add(life) {
			delete(c.asked, hash)
			delete(c.leads, hash)
		}
	}
}

// receivedLeads answers with the tags for which this node is the better carrier, or records
// such an answer.
func (rt *Router) receivedLeads(l *link.Link, f frame.Leads) {
	ls := rt.on(l)
	if rt.env.Config.Opsec || !l.SameGeneration() {
		return
	}
	if !f.Ask {
		for _, x := range f.Items {
			_, asked := ls.asked[x.Tag]
			if _, told := ls.leads[x.Tag]; !asked || told {
				rt.env.Drop(step.DropUnexpected)
				continue
			}
			ls.leads[x.Tag] = x.Lead
			rt.spraySoon()
		}
		return
	}
	if !ls.queryTokens.Take(rt.env.Now, step.Rate{Bundles: queriesPerMinute, Bytes: 1}, 0) {
		rt.env.Drop(step.DropQuery)
		return
	}
	var answer frame.Leads
	for _, x := range f.Items {
		if lead := rt.leadTo(x.Tag); lead.Better(x.Lead) {
			answer.Items = append(answer.Items, frame.LeadItem{Tag: x.Tag, Lead: lead})
		}
	}
	if len(answer.Items) > 0 {
		l.Send(answer)
	}
}

// ForgetLeads discards a link's leads, whose tag hashes a new generation invalidates.
func (rt *Router) ForgetLeads(l *link.Link) {
	clear(rt.on(l).asked)
	clear(rt.on(l).leads)
}
