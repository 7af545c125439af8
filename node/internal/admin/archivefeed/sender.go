package archivefeed

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/internal/base/paths"
)

// Limits of a stream. Beyond them its oldest page is given up, and its period stays unproven.
const (
	maxPages     = 8192
	maxPageBytes = 32 << 20
)

// A page is a list that the archive has not confirmed.
type page struct {
	pageRecord
	id bundle.ID // of the list

	submitted bool                 // the agent was given the list in this run
	requested request              // what the archive asks for, and is not sent yet
	requests  []bundle.PurgeRecord // the receipts of the requests, to be released when they are
	confirmed bool
	nextPush  time.Duration // when to look again for messages to send unasked
}

// A sender lists this node's messages, and sends their copies.
type sender struct {
	d       *Deps
	mailbox *mailbox
	ledger  *ledger

	mu     sync.Mutex // held for a tick or a flush
	routes map[identity.DeviceID]route
}

// A route describes a device of an archive user that takes lists. It is zero for an absent device.
type route struct {
	near    []identity.NodeID // its node, if that is known
	here    bool
	reader  paths.Reader
	prekeys []identity.PrekeyBundle
}

func newSender(d *Deps, m *mailbox) *sender {
	return &sender{d: d, mailbox: m, ledger: &ledger{d: d}, routes: map[identity.DeviceID]route{}}
}

func (sn *sender) tick(ctx context.Context, now time.Duration, changed bool, arrived []mesh.Arrived, confirmed []bundle.ID) error {
	sn.mu.Lock()
	defer sn.mu.Unlock()
	if changed {
		if err := sn.ledger.follow(ctx); err != nil {
			return err
		}
		sn.routes = map[identity.DeviceID]route{}
	}
	failures := sn.ledger.sweepDescriptions(ctx, now)
	for _, s := range sn.ledger.all() {
		failures = cmp.Or(failures, sn.serve(ctx, now, s, arrived, confirmed))
	}
	return failures
}

// flush lists all messages now, and sends every copy that the archive may lack.
func (sn *sender) flush(ctx context.Context, now time.Duration) error {
	sn.mu.Lock()
	defer sn.mu.Unlock()
	for _, s := range sn.ledger.all() {
		r, reachable := sn.route(s)
		if !reachable || r.here || !s.loaded {
			continue
		}
		p := sn.pace(r)
		running := sn.ledger.backlog(s).running
		for due := running && s.expiredUnlisted; due || sn.ledger.backlog(s).count > 0; due = false {
			if err := sn.closePage(ctx, now, s, p); err != nil {
				return err
			}
		}
		for _, pg := range s.pages {
			err := sn.send(ctx, now, s, pg, r, p)
			which := unsent
			if pg.Answered {
				which = withheld
			}
			if err == nil && !pg.confirmed {
				err = sn.sendCopies(ctx, now, s, pg, r, which)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (sn *sender) serve(ctx context.Context, now time.Duration, s *stream, arrived []mesh.Arrived, confirmed []bundle.ID) error {
	if err := sn.load(s); err != nil {
		return err
	}
	failure := sn.takeRequests(ctx, now, s, arrived)
	failure = cmp.Or(failure, sn.closeFinished(ctx, now, s, confirmed))
	failure = cmp.Or(failure, sn.handOver(ctx, now, s))
	r, reachable := sn.route(s)
	p := sn.pace(r)
	for failure == nil && s.listDue(now, sn.ledger.backlog(s), p) && (reachable || sn.ledger.backlog(s).count > 0) {
		failure = sn.closePage(ctx, now, s, p)
	}
	for _, pg := range s.pages {
		if reachable { // a revoked device gets nothing, and its pages expire
			failure = cmp.Or(failure, sn.send(ctx, now, s, pg, r, p))
		}
	}
	if len(s.pages) > 0 || failure != nil {
		return failure
	}
	removed, err := sn.ledger.remove(ctx, s)
	if removed {
		sn.mailbox.watch(nil, []identity.Tag{s.keys.toNode.tag})
	}
	return err
}

// load reads the pages of a stream, once.
func (sn *sender) load(s *stream) error {
	if s.loaded {
		return nil
	}
	var pages []*page
	err := each(sn.d.Store, prefixPage+string(s.device[:]), func(id []byte, r pageRecord) {
		if len(id) == len(bundle.ID{}) {
			pages = append(pages, &page{pageRecord: r, id: bundle.ID(id)})
		}
	})
	if err != nil {
		return err
	}
	slices.SortFunc(pages, func(a, b *page) int { return cmp.Compare(a.At, b.At) })
	for _, pg := range pages {
		sn.track(s, pg)
	}
	s.loaded = true
	s.expiredUnlisted = len(sn.ledger.recordOf(s).Expired) > 0
	sn.mailbox.watch([]identity.Tag{s.keys.toNode.tag}, nil)
	return nil
}

func (sn *sender) track(s *stream, pg *page) {
	s.pages = append(s.pages, pg)
	s.bytes += pg.Bytes
	sn.mailbox.await(pg.id, true)
}

func (sn *sender) route(s *stream) (route, bool) {
	if r, ok := sn.routes[s.device]; ok {
		return r, true
	}
	devices := sn.d.People.Devices(s.user)
	if !hasPrekeys(devices) {
		return route{}, sn.ledger.sendsInAbsence(s)
	}
	i := slices.IndexFunc(devices, func(d chat.Device) bool { return d.ID == s.device })
	if i < 0 || !sn.d.People.Understands(s.user, uint64(content.KindArchiveFeed)) {
		return route{}, false
	}
	if len(devices[i].Prekeys) == 0 {
		return route{}, false // another device has some, so this one is lost, or its prekeys are on their way
	}
	r := route{prekeys: devices[i].Prekeys}
	for _, p := range r.prekeys {
		if at := prekey.RestoredAt(p.Number); at > s.restoredAt {
			s.restoredAt, s.nextList = at, 0 // it may have lost keys, so the next list is not put off
		}
	}
	hosted, _ := sn.d.Hosted() // after an error it is treated as remote, which costs only traffic
	if nodes := sn.d.People.NodesOf(s.user); len(nodes) == len(devices) {
		r.near = nodes
	}
	if len(devices) == 1 && slices.Contains(hosted, s.user) {
		r.here, r.near = true, []identity.NodeID{sn.d.Key.Public().NodeID()}
	}
	r.reader = paths.Reader{User: s.user, Nodes: r.near, PacketRadio: devices[i].PacketRadio}
	if stated := devices[i].Node; !stated.IsZero() {
		r.reader.Nodes = []identity.NodeID{stated}
	}
	sn.routes[s.device] = r
	return r, true
}

func (sn *sender) pace(r route) pace {
	switch path := sn.d.Paths.To(r.reader); {
	case path.PacketPossible:
		return onPacketRadio
	case path.Slow():
		return onThinChannel
	}
	return onLinks
}

func (sn *sender) closePage(ctx context.Context, now time.Duration, s *stream, p pace) error {
	life := sn.d.MaxLife
	if sn.ledger.backlog(s).count == 0 {
		life = min(life, idleLife)
	}
	pg, err := sn.ledger.closePage(ctx, s, p.listed, life)
	if err != nil {
		return err
	}
	sn.track(s, pg)
	s.listed, s.expiredUnlisted = true, false
	if pg.Count > 0 {
		s.nextList = min(max(s.nextList, now)+p.every, now+listBurst*p.every)
	}
	return nil
}

// takeRequests notes which copies the archive asks for.
func (sn *sender) takeRequests(ctx context.Context, now time.Duration, s *stream, arrived []mesh.Arrived) (failure error) {
	for _, a := range arrived {
		if a.Tag != s.keys.toNode.tag {
			continue
		}
		b, n, ok, err := sn.mailbox.read(ctx, s.keys.toNode, a.ID)
		failure = cmp.Or(failure, err)
		if !ok || n.Request == nil {
			continue
		}
		i := slices.IndexFunc(s.pages, func(pg *page) bool { return pg.id == n.Request.List })
		if i < 0 { // confirmed or given up since
			failure = cmp.Or(failure, sn.d.Agent.Purge(ctx, s.keys.toNode.receipt(b)))
			continue
		}
		pg := s.pages[i]
		s.answered(now, pg)
		s.nextList = 0 // messages do not reach the archive by themselves, so the next list is not put off
		pg.Answered, pg.requested = true, *n.Request
		pg.requests = append(pg.requests, s.keys.toNode.receipt(b))
	}
	return failure
}

// closeFinished deletes the pages that are confirmed, have expired, or exceed the limits.
func (sn *sender) closeFinished(ctx context.Context, now time.Duration, s *stream, confirmed []bundle.ID) error {
	for i := 0; i < len(s.pages); {
		pg := s.pages[i]
		life := sn.d.MaxLife
		if pg.Count == 0 {
			life = min(life, idleLife)
		}
		pg.confirmed = pg.confirmed || slices.Contains(confirmed, pg.id)
		switch {
		case pg.confirmed:
			s.answered(now, pg)
		case now-pg.At < life-time.Minute && len(s.pages) <= maxPages && s.bytes <= maxPageBytes:
			i++
			continue
		}
		if err := sn.noteOutcome(ctx, s, pg); err != nil {
			return err
		}
		if err := sn.deletePage(ctx, s, pg); err != nil {
			return err
		}
	}
	return nil
}

func (sn *sender) deletePage(ctx context.Context, s *stream, pg *page) error {
	for _, f := range pg.Files {
		if !pg.confirmed || !sn.mailbox.holds(f.ID) {
			continue
		}
		b, err := sn.d.Agent.Load(ctx, f.ID)
		if err == nil {
			err = sn.d.Agent.Purge(ctx, bundle.NewPurgeRecord(b, f.Key))
		}
		if err != nil && !errors.Is(err, mesh.ErrUnknown) {
			return err
		}
	}
	if err := sn.purgeRequests(ctx, pg); err != nil {
		return err
	}
	var ops []chat.Op
	for i := range pg.Count {
		ops = append(ops, sn.ledger.drops(s, pg.First+uint32(i))...)
	}
	if err := commitAll(ctx, sn.d.Store, append(ops, del(pageKey(s.device, pg.id)))); err != nil {
		return err
	}
	sn.mailbox.await(pg.id, false)
	s.pages = slices.DeleteFunc(s.pages, func(other *page) bool { return other == pg })
	s.bytes -= pg.Bytes
	return nil
}

func (sn *sender) purgeRequests(ctx context.Context, pg *page) error {
	for _, r := range pg.requests {
		if err := sn.d.Agent.Purge(ctx, r); err != nil {
			return err
		}
	}
	pg.requests, pg.requested = nil, request{}
	return nil
}

// send submits a page's list, and the copies that are due.
func (sn *sender) send(ctx context.Context, now time.Duration, s *stream, pg *page, r route, p pace) error {
	if !pg.submitted && sn.d.Agent.Explain(pg.id).State == mesh.StatePurged { // while the node was off
		pg.submitted, pg.confirmed = true, true
	}
	if pg.confirmed {
		return nil
	}
	if !r.here && s.overdue(now, pg, p) {
		s.silent = true
	}
	switch {
	case len(pg.requests) > 0:
		if err := sn.sendCopies(ctx, now, s, pg, r, requested); err != nil {
			return err
		}
		if err := sn.purgeRequests(ctx, pg); err != nil {
			return err
		}
	case s.silent && !pg.Answered && now >= pg.nextPush:
		if err := sn.sendCopies(ctx, now, s, pg, r, purged); err != nil {
			return err
		}
		pg.nextPush = now + max(p.gather, (now-pg.At)/2) // a message that still travels may be purged later
	}
	if pg.submitted {
		return nil
	}
	b, err := bundle.Parse(pg.List)
	if err != nil {
		return err
	}
	b.Hop = b.Hop.Older(max(0, now-pg.At))
	err = sn.mailbox.submit(ctx, b, r.near)
	pg.submitted = err == nil
	return err
}
