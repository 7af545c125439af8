package uplink

import (
	"context"
	"maps"
	"slices"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/internal/base/sleep"
	"outrider/offline/coresync"
)

const (
	auditEvery   = 30 * time.Minute
	auditPerName = 3 * time.Second // so that lists take about 10 B/s at most
	auditGrace   = 5 * time.Minute // for what is listed to come through the other gateway
)

// An audit fetches the mail that would otherwise stay at the core: what another gateway has
// undertaken to fetch and has not, and what this one fetched and then evicted for lack of space.
type audit struct {
	core    mailboxClient
	node    *mesh.Shell
	has     func(coresync.Name) bool // this gateway has moved it
	take    func(context.Context, coresync.Parcel) error
	theirs  func() []identity.Tag
	allowed func() bool
}

func (c *session) audit() audit {
	d := c.u.node
	return audit{
		core: c.client, node: d.Agent, has: c.store.has, take: c.take,
		theirs:  func() []identity.Tag { _, tags := d.Unit.Plan().Mailboxes(d.Agent.Served()); return tags },
		allowed: func() bool { l := backhaul{c.u}.Link(); return l.Up && !l.Limited },
	}
}

func (a audit) run(ctx context.Context) {
	for listed := 0; ; {
		sleep.For(ctx, max(auditEvery, time.Duration(listed)*auditPerName))
		if ctx.Err() != nil {
			return
		}
		if a.allowed() {
			listed = a.refetch(ctx) + a.checkOthers(ctx)
		}
	}
}

// list returns nothing after an error: the next audit tries again.
func (a audit) list(ctx context.Context, tags []identity.Tag) []coresync.Name {
	if len(tags) == 0 {
		return nil
	}
	names, _ := a.core.List(ctx, coresync.Mailboxes{Tags: tags})
	return names
}

func (a audit) checkOthers(ctx context.Context) (listed int) {
	names := a.list(ctx, a.theirs())
	listed = len(names)
	for before := listed + 1; len(names) > 0 && len(names) < before; { // as long as it works off a backlog
		sleep.For(ctx, auditGrace)
		before = len(names)
		names = slices.DeleteFunc(names, func(n coresync.Name) bool { return a.has(n) || needless(a.node, n) })
	}
	for _, n := range names {
		if p, err := a.core.Fetch(ctx, n); err == nil && a.take(ctx, p) != nil {
			break
		}
	}
	return listed
}

// needless reports whether the node has an item, or has no use or no room for it.
func needless(node *mesh.Shell, n coresync.Name) bool {
	return slices.ContainsFunc(node.Standings([]bundle.ID{n.ID}), func(st mesh.Standing) bool {
		if n.Purge {
			return st.State != mesh.StateHeld
		}
		return st.Settled() || st.Refused()
	})
}

// refetch stores evicted bundles as the node's own, so that they are not evicted again.
func (a audit) refetch(ctx context.Context) (listed int) {
	evicted, tags := map[bundle.ID]bool{}, map[identity.Tag]bool{}
	a.node.Each(mesh.StateRefused, func(id bundle.ID, tag identity.Tag) {
		if a.has(coresync.Name{ID: id}) {
			evicted[id], tags[tag] = true, true
		}
	})
	st := a.node.Status()
	room := st.MaxByte/2 - st.Bytes
	if room <= 0 {
		return 0
	}
	names := a.list(ctx, slices.Collect(maps.Keys(tags)))
	for _, n := range names {
		if n.Purge || !evicted[n.ID] || room <= 0 {
			continue
		}
		if p, err := a.core.Fetch(ctx, n); err == nil && a.node.Submit(ctx, *p.Bundle, mesh.SubmitOptions{}) == nil {
			room -= int64(len(p.Bundle.Payload)) + mesh.RecordCost
		}
	}
	return len(names)
}
