package tak

import (
	"context"
	"path/filepath"

	"outrider/atak"
	"outrider/atak/feed"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
)

// feeds returns the feeds that the settings configure. A feed connects a group to an outside
// source or consumer of CoT events.
func (d Deps) feeds() (out []*feed.Feed) {
	for _, spec := range d.Settings.Feeds() {
		out = append(out, &feed.Feed{Spec: spec, Dir: filepath.Dir(d.Folder), Pins: d.Folder})
	}
	return out
}

// runFeeds serves the feeds until ctx ends, and restarts them when the connection to a TAK server changes.
func (b *Bridge) runFeeds(ctx context.Context) {
	b.server.load(&b.node)
	for ctx.Err() == nil {
		unchanged, server := b.server.current(ctx)
		b.serveFeeds(unchanged, append(server, b.feeds...))
		<-unchanged.Done()
	}
}

func (b *Bridge) serveFeeds(ctx context.Context, feeds []*feed.Feed) {
	err := b.srv.RunFeeds(ctx, atak.Gates{
		Gateway: b.gatewayCredential,
		Clear: func(id atak.ConversationID) bool {
			in, err := identity.ParseConversation(string(id))
			return err == nil && b.node.Clear(in)
		},
		Tracks: func(id atak.PersonID) bool {
			user, err := identity.ParseUserID(string(id))
			return err == nil && b.node.Policies.Policy(user).NoLocation == ""
		},
		Withholds: b.withholds,
	}, feeds)
	if err != nil {
		b.node.Log.Error("the TAK bridge's feeds do not start", "err", err)
	}
}

// Feeds returns the health of each feed.
func (b *Bridge) Feeds() (out []wire.HealthFeed) {
	if b == nil {
		return nil
	}
	for _, f := range b.feeds {
		out = append(out, wire.HealthFeed{Name: f.Name, Fault: f.Fault()})
	}
	if s := b.server.status(); s != (wire.TAKServer{}) {
		out = append(out, wire.HealthFeed{Name: "tak-server", Fault: s.Fault})
	}
	return out
}
