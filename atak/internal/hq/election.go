package hq

import (
	"maps"
	"slices"
	"strings"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
)

// Gateways coordinate through the server, because the mesh between them may be down. Each
// broadcasts a beacon with its claims to subjects, which are digests of members and of its room.
const (
	typeBeacon     = "t-x-outrider-gateway"
	beaconInterval = 10 * time.Second
	peerTimeout    = 35 * time.Second
	settleTime     = 3 * time.Second // a new claim waits this long for the other gateways' answers
	maxPeers       = 16
	maxNews        = 200 // entries of each kind in one beacon
)

// A claim says that a gateway can represent a subject.
type claim struct {
	near  bool // it has heard from the member lately
	holds bool // it represents the subject
}

type peer struct {
	claims  map[string]claim
	heard   time.Time
	covered time.Time
}

// An election decides which gateway represents each subject. A holder keeps its subject until it
// disconnects, or until only another gateway hears the member. The next one waits for the release,
// because servers differ in where a callsign leads that two connections have announced.
type election struct {
	self     string
	claims   map[string]claim
	claimed  map[string]time.Time // when each claim was first made on this connection
	peers    map[string]peer
	handled  recent    // events that any gateway has forwarded
	news     []string  // entries of handled for the next beacon
	receipts []receipt // for messages that another gateway has sent
	next     time.Time // when the next beacon is due
	decided  time.Time
	covered  time.Time // the earliest of catchUp.covered among the members that it holds
}

func newElection(self string) *election {
	el := &election{self: digest(self)}
	el.reset()
	return el
}

// reset releases all subjects. Call it when the connection to the server begins or ends.
func (el *election) reset() {
	el.claims = map[string]claim{}
	el.claimed = map[string]time.Time{}
	el.peers = map[string]peer{}
	el.next = time.Time{}
}

func (el *election) holds(subject string) bool { return el.claims[subject].holds }

func (el *election) peerHolds(subject string) bool {
	for _, p := range el.peers {
		if p.claims[subject].holds {
			return true
		}
	}
	return false
}

// peerCovered returns the server's time up to which another holder has had a subject's events, or zero.
func (el *election) peerCovered(subject string) time.Time {
	for _, p := range el.peers {
		if p.claims[subject].holds {
			return p.covered
		}
	}
	return time.Time{}
}

// decide updates the claims. The map has the subjects that this gateway can represent, and
// whether each is near.
func (el *election) decide(subjects map[string]bool) {
	el.decided = time.Now()
	maps.DeleteFunc(el.peers, func(_ string, p peer) bool { return time.Since(p.heard) > peerTimeout })
	claims, claimed := map[string]claim{}, map[string]time.Time{}
	for subject, near := range subjects {
		since, known := el.claimed[subject]
		if !known {
			since = time.Now()
		}
		claimed[subject] = since
		claims[subject] = claim{near, time.Since(since) >= settleTime && el.wins(subject, near)}
	}
	if !maps.Equal(claims, el.claims) {
		el.next = time.Time{}
	}
	el.claims, el.claimed = claims, claimed
}

func (el *election) wins(subject string, near bool) bool {
	holds := el.holds(subject)
	for id, p := range el.peers {
		switch other, competes := p.claims[subject]; {
		case !competes:
		case other.holds && !holds, other.near && !near, other == claim{near, holds} && id < el.self:
			return false
		}
	}
	return true
}

// markHandled tells the other gateways that this one has forwarded an event. With forArchive it
// does so even if none is connected, for those that search the server's archive later.
func (el *election) markHandled(key string, forArchive bool) {
	el.handled.add(key)
	if (forArchive || len(el.peers) > 0) && len(el.news) < maxPending {
		el.news = append(el.news, key)
	}
}

// passOn gives the other gateways a receipt for a message that this one does not know.
func (el *election) passOn(r receipt) {
	if len(el.peers) > 0 && len(el.receipts) < maxNews && len(r.id) <= len(digest()) {
		el.receipts = append(el.receipts, r)
	}
}

// beacon returns the next beacon, if one is due.
func (el *election) beacon() (cot.Event, bool) {
	if time.Now().Before(el.next) && len(el.news)+len(el.receipts) == 0 {
		return cot.Event{}, false
	}
	list := func(has func(claim) bool) string {
		return strings.Join(slices.DeleteFunc(slices.Sorted(maps.Keys(el.claims)), func(s string) bool { return !has(el.claims[s]) }), " ")
	}
	n := min(len(el.news), maxNews)
	body := cot.E("__gateway", "id", el.self, "can", list(func(claim) bool { return true }), "near", list(func(c claim) bool { return c.near }),
		"holds", list(func(c claim) bool { return c.holds }), "handled", strings.Join(el.news[:n], " "), "covered", el.covered.UTC().Format(timeLayout))
	for _, r := range el.receipts {
		body = body.With(cot.E("receipt", "id", r.id, "type", r.kind))
	}
	el.news = el.news[n:]
	el.receipts = nil
	el.next = time.Now().Add(beaconInterval)
	return stream.Now("OUTRIDER.gateway."+el.self, typeBeacon, peerTimeout, body), true
}

// hear applies another gateway's beacon, and returns the receipts in it.
func (el *election) hear(e *cot.Event) (receipts []receipt) {
	body := e.Find("__gateway")
	id := body.Attr("id")
	old, known := el.peers[id]
	if id == "" || id == el.self || !known && len(el.peers) >= maxPeers {
		return nil
	}
	list := func(name string) []string {
		all := strings.Fields(body.Attr(name))
		return all[:min(len(all), maxNews)]
	}
	near, holds := list("near"), list("holds")
	claims := map[string]claim{}
	for _, subject := range list("can") {
		claims[subject] = claim{slices.Contains(near, subject), slices.Contains(holds, subject)}
	}
	covered, _ := time.Parse(timeLayout, body.Attr("covered")) // zero covers nothing
	el.peers[id] = peer{claims, time.Now(), covered}
	if !maps.Equal(old.claims, claims) || len(holds) == 0 && el.holdsAny() { // it may have just connected
		el.next = time.Time{}
	}
	for _, key := range list("handled") {
		el.handled.add(strings.Clone(clip(key, len(el.self))))
	}
	for _, r := range body.Children {
		receipts = append(receipts, receipt{r.Attr("id"), r.Attr("type")})
	}
	return receipts
}

func (el *election) holdsAny() bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(el.claims)), el.holds)
}

// A recent is a set that remembers at least its last maxPending keys. The zero value is empty.
type recent struct{ new, old map[string]bool }

func (r *recent) has(key string) bool { return r.new[key] || r.old[key] }

func (r *recent) add(key string) {
	if r.new == nil || len(r.new) >= maxPending {
		r.old, r.new = r.new, map[string]bool{}
	}
	r.new[key] = true
}
